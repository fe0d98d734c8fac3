// node test/bookkeeper/pulsar-main.ts [MESSAGES]
// Publishes through an Apache Pulsar broker on three Daybook bookies, which are killed in turn. Then restarts everything
// and reads the messages back. Needs Maven and Java 17; downloads Pulsar unless PULSAR_HOME is set.

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { ZooKeeperServer } from '@daybook/metadata/local-zookeeper';
import { freePort } from '@daybook/runtime/testing';
import { ChildProgram, isHealthy, pause, temporaryFolder, until } from '../chaos/processes.ts';
import { referencePulsarHome } from '../cluster/pulsar-home.ts';
import { javaOptions } from './apache.ts';
import { BookieProcesses, compile, runJava } from './clients/programs.ts';

const count = process.argv[2] ?? '1000000';
const folder = temporaryFolder();

const classes = compile(join(folder.path, 'classes'), join(referencePulsarHome(), 'lib/*'), ['Messages.java']);
const opens = [
  'java.base/sun.net',
  'java.base/jdk.internal.platform',
  'java.management/sun.management',
  'jdk.management/com.sun.management.internal',
];
const java = [...javaOptions, ...opens.map((name) => `--add-opens=${name}=ALL-UNNAMED`), '-Xmx1g', '-XX:TieredStopAtLevel=1', '-cp', classes];
const zooKeeper = await ZooKeeperServer.start();
const bookies = new BookieProcesses(folder.path);
const settings = {
  clusterName: 'local',
  metadataStoreUrl: `zk:${zooKeeper.address}`,
  metadataStoreSessionTimeoutMillis: 15_000,
  bookkeeperMetadataServiceUri: `zk+hierarchical://${zooKeeper.address}/daybook/ledgers`,
  bindAddress: '127.0.0.1',
  advertisedAddress: '127.0.0.1',
  webServicePort: await freePort(),
  brokerServicePort: await freePort(),
  // Two of three, so that each kill forces an ensemble change and every acknowledgement counts.
  managedLedgerDefaultEnsembleSize: 2,
  managedLedgerDefaultWriteQuorum: 2,
  managedLedgerDefaultAckQuorum: 2,
};
const webUrl = `http://127.0.0.1:${settings.webServicePort}`;
const brokerUrl = `pulsar://127.0.0.1:${settings.brokerServicePort}`;
let broker: ChildProgram | undefined;

async function startBroker(): Promise<void> {
  const file = join(folder.path, 'broker.conf');
  const lines = Object.entries(settings).map(([name, value]) => `${name}=${value}\n`);
  writeFileSync(file, lines.join(''));
  broker = new ChildProgram('java', [...java, 'org.apache.pulsar.PulsarBrokerStarter', '--broker-conf', file]);
  await until('Pulsar is healthy', 300_000, async () => {
    if (broker?.isRunning !== true) throw new Error(`Pulsar did not start: ${broker?.output}`);
    await pause(1000);
    return isHealthy(webUrl);
  });
}

async function restartBookie(index: number): Promise<void> {
  await bookies.running[index]?.kill9();
  await pause(2000);
  await bookies.start(index);
}

async function succeeds(running: Promise<ChildProgram>): Promise<void> {
  const { output, exitCode } = await running;
  if (exitCode !== 0) throw new Error(`${output}\nThe broker's log:\n${broker?.output}`);
  for (const line of output.match(/^\d+ of .*/gm) ?? []) console.log(line);
}

try {
  for (let i = 0; i < 3; i++) await bookies.add(`${zooKeeper.address}/daybook`);
  const stores = ['-md', settings.metadataStoreUrl, '-cms', settings.metadataStoreUrl];
  const services = ['--existing-bk-metadata-service-uri', settings.bookkeeperMetadataServiceUri, '-uw', webUrl, '-ub', brokerUrl];
  await succeeds(runJava([...java, 'org.apache.pulsar.PulsarClusterMetadataSetup', '-c', 'local', ...stores, ...services]));
  await startBroker();
  let isProducing = true;
  const producer = runJava([...java, 'Messages', brokerUrl, 'produce', count], 1_800_000).finally(() => {
    isProducing = false;
  });
  await pause(15_000);
  for (let kills = 0; isProducing; await pause(8000)) {
    await restartBookie(kills++ % 3);
    console.log(`${kills} kills`);
  }
  await succeeds(producer);
  // The next broker has no cache and must recover the open ledgers. It waits until the old session has expired.
  await broker?.kill9();
  await Promise.all([...[0, 1, 2].map(restartBookie), pause(settings.metadataStoreSessionTimeoutMillis + 3000)]);
  await startBroker();
  await succeeds(runJava([...java, 'Messages', brokerUrl, 'verify', count], 600_000));
} finally {
  await broker?.kill9();
  await bookies.end();
  await zooKeeper.stop();
  folder.remove();
}
