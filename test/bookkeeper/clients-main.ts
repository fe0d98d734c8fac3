// node test/bookkeeper/clients-main.ts [ledgers] [security] [legacy]
// Runs programs on Apache BookKeeper's client against Daybook's bookies. It needs Maven and a JDK.
import { join } from 'node:path';
import { Authority } from '@daybook/broker/front-end/testing';
import { freePort } from '@daybook/runtime/testing';
import { Cluster } from '../cluster/cluster.ts';
import { runJava } from '../cluster/java.ts';
import { LocalCluster } from '../cluster/local-cluster.ts';
import type { Member } from '../cluster/member.ts';
import { apacheShell, bookKeeperArtifacts, bookKeeperVersion, classPath, compileClients, javaOptions } from './apache.ts';

const libraries = classPath([...bookKeeperArtifacts, `org.apache.distributedlog:distributedlog-core:${bookKeeperVersion}`]);
const sources = ['Checks.java', 'Ledgers.java', 'Logs.java', 'Protected.java', '../../../examples/bookkeeper/DaybookSecret.java'];
const programs = compileClients(libraries, sources);
/** ZooKeeper, which all parts share, and the bookies of the smaller parts. */
const shared = new Cluster();
await shared.startZooKeeper();
const { zooKeeper } = shared;
const cleanups: (() => unknown)[] = [() => shared.end()];
/** Off by default, because only the end of a program's output is kept. */
const level = process.env.JAVA_LOG_LEVEL ?? 'OFF';
const logging = [
  `-Dorg.slf4j.simpleLogger.defaultLogLevel=${level}`,
  `-Dlog4j2.simplelogLevel=${level}`,
  '-Dlog4j2.loggerContextFactory=org.apache.logging.log4j.simple.SimpleLoggerContextFactory',
];
const total = { passed: 0, failed: 0 };

function report(name: string, passed: number, failed: number, output: string): void {
  console.log(`${name}: ${passed} of ${passed + failed}${failed === 0 ? '' : `\n${output}`}`);
  total.passed += passed;
  total.failed += failed;
}

function expect(name: string, output: string, pattern: RegExp): void {
  report(name, Number(pattern.test(output)), Number(!pattern.test(output)), output);
}

async function run(classes: string, main: string, ...words: string[]): Promise<string> {
  const { output, exitCode } = await runJava([...javaOptions, ...logging, '-cp', classes, main, ...words]);
  const passed = output.match(/^PASS /gm)?.length ?? 0;
  report(main, passed, output.match(/^FAIL /gm)?.length ?? Number(exitCode !== 0 || passed === 0), output);
  return output;
}

async function daybook(...words: string[]): Promise<string> {
  return (await shared.run(['daybook', ...words, '--metadata', shared.metadata])).output;
}

async function ledgers(): Promise<void> {
  const address = `${zooKeeper.address}/daybook`;
  const cluster = new LocalCluster({ log: console.log, flags: ['--brokers', '1', '--metadata', `zk://${address}`] });
  cleanups.push(() => cluster.end());
  await cluster.start();
  const [output] = await Promise.all([run(programs, 'Ledgers', address), run(programs, 'Logs', zooKeeper.address)]);
  const theirs = /^LEDGER (\d+)/m.exec(output)?.[1] ?? '';
  expect("Daybook reads Apache's ledger", await daybook('ledger', 'read', theirs, '--password', 'password'), /entry 9;entry 9;/);
  const ours = /^ledger (\d+)/m.exec(await daybook('ledger', 'append', '--close', '-m', 'over gRPC'))?.[1] ?? '';
  const shell = (...words: string[]): Promise<string> =>
    apacheShell({ zooKeeper: address, directory: join(shared.folder, 'shell'), port: 0 }, ...words).catch(String);
  expect('shell simpletest', await shell('simpletest', '-e', '3', '-w', '3', '-a', '2', '-n', '100'), /100 entries written/);
  expect('shell readledger', await shell('readledger', '-l', ours, '-m'), /over gRPC/);
}

async function security(): Promise<void> {
  const authority = new Authority({ teardown: (remove) => cleanups.push(remove) });
  for (const name of ['bookie', 'client']) authority.sign(name);
  const secret = 'the secret of this cluster';
  const files = { Certificate: 'bookie.pem', Key: 'bookie.key', TrustCerts: 'ca.pem' };
  const tls = Object.entries(files).flatMap(([name, file]) => ['--set', `bookkeeperTLS${name}FilePath=${authority.file(file)}`]);
  const check = async (path: string, flags: string[], ...words: string[]): Promise<void> => {
    await shared.startAll([shared.addBookie({ metadata: `zk://${zooKeeper.address}${path}`, settings: { clusterSecret: secret }, flags })]);
    await run(programs, 'Protected', zooKeeper.address + path, secret, ...words);
  };
  await Promise.all([check('/secret', []), check('/tls', tls, authority.file('.'))]);
}

/** Clients before 4.12 take a bookie's id for its address. */
async function legacy(): Promise<void> {
  const old = classPath(['org.apache.bookkeeper:bookkeeper-server:4.2.3', 'org.apache.zookeeper:zookeeper:3.9.3']);
  const address = `${zooKeeper.address}/legacy`;
  const addBookie = async (): Promise<Member> => {
    const port = await freePort();
    return shared.addBookie({ metadata: `zk://${address}`, port, flags: ['--bookie-id', `127.0.0.1:${port}`] });
  };
  await shared.startAll([addBookie(), addBookie(), addBookie()]);
  await run(compileClients(old, ['Checks.java', 'OldClient.java']), 'OldClient', address);
}

try {
  const wanted = process.argv.slice(2);
  for (const part of [ledgers, security, legacy]) if (wanted.length === 0 || wanted.includes(part.name)) await part();
} finally {
  for (const cleanup of cleanups.reverse()) await cleanup();
}
console.log(`${total.passed} passed, ${total.failed} failed`);
process.exitCode = total.failed === 0 ? 0 : 1;
