// node test/bookkeeper/bench-main.ts [SECONDS] [ROUNDS] [db|sorted]
// Apache's Java client appends (E3 Qw3 Qa2) to three of Apache's bookies and three of Daybook's, in alternating turns.
// It needs Linux, Maven and a JDK. For a trial, WARM_UP_SECONDS shortens the warm-ups.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { freePort } from '@daybook/runtime/testing';
import { TurnWorker } from '../bench/turn-worker.ts';
import { WarmUps } from '../bench/warm-up.ts';
import { Cluster } from '../cluster/cluster.ts';
import type { Member } from '../cluster/member.ts';
import { apacheBookie, apacheShell, classPath, compileClients, javaOptions } from './apache.ts';

const [seconds = 4, rounds = 3] = process.argv.slice(2).map(Number);
/** Pulsar configures DbLedgerStorage. SortedLedgerStorage is the default of BookKeeper's own code. */
const settings = process.argv[4] === 'sorted' ? { ledgerStorageClass: 'org.apache.bookkeeper.bookie.SortedLedgerStorage' } : {};
const inFlight = 1000;
const classes = compileClients(classPath(), ['Appends.java']);
const noLeakDetection = '-Dio.netty.leakDetectionLevel=disabled';
/** As in the start script of Apache's distribution. */
const jvm = ['-Xms1g', '-Xmx1g', '-XX:MaxDirectMemorySize=2g', '-XX:+UseG1GC', '-XX:MaxGCPauseMillis=10', noLeakDetection];
const cluster = new Cluster();
const ours: Member[] = [];
const theirs: Member[] = [];

interface Side {
  name: string;
  bookies: readonly { pid: number | undefined }[];
  client: TurnWorker;
}

const sides: Side[] = [];

function addSide(name: string, path: string, bookies: Side['bookies']): void {
  const program = ['-cp', classes, 'Appends', `zk+hierarchical://${cluster.zooKeeper.address}${path}/ledgers`];
  sides.push({ name, bookies, client: new TurnWorker('java', ['-Xms256m', '-Xmx1g', noLeakDetection, ...javaOptions, ...program]) });
}

/** The mean CPU time of the processes. */
function cpuUs(processes: Side['bookies']): number {
  const ticks = processes.flatMap(({ pid }) => readFileSync(`/proc/${pid}/stat`, 'utf8').replace(/.*\) /, '').split(' ').slice(11, 13));
  return (ticks.reduce((sum, each) => sum + Number(each), 0) * 10_000) / processes.length;
}

async function turn({ name, bookies, client }: Side, bytes: number, attempt = 1): Promise<{ perSecond: number; bookieUs: number }> {
  const groups = [bookies, [client]];
  const before = groups.map(cpuUs);
  const { perSecond, entries, errors, p99Ms } = await client.ask(`${bytes} ${inFlight} ${seconds}`);
  if (errors !== 0) {
    // Apache's bookies occasionally fail adds when the machine is saturated.
    console.log(`  ${name}, ${bytes} B: ${errors} adds failed`);
    if (name === 'Daybook' || attempt === 3) throw new Error(`adds fail on ${name}`);
    return turn({ name, bookies, client }, bytes, attempt + 1);
  }
  const [bookieUs, clientUs] = groups.map((group, i) => ((cpuUs(group) - (before[i] ?? 0)) / Number(entries)).toFixed(1));
  console.log(`  ${name}, ${bytes} B: ${perSecond}/s, p99 ${p99Ms} ms; CPU per entry: each bookie ${bookieUs} µs, client ${clientUs} µs`);
  return { perSecond: Number(perSecond), bookieUs: Number(bookieUs) };
}

try {
  await cluster.startZooKeeper();
  for (let i = 0; i < 3; i++) {
    const options = { zooKeeper: cluster.zooKeeper.address, directory: join(cluster.folder, `apache-${i}`), port: await freePort(), jvm, settings };
    if (i === 0) await apacheShell(options, 'initnewcluster');
    theirs.push(cluster.add(apacheBookie(options)));
    ours.push(await cluster.addBookie());
  }
  await cluster.startAll(cluster.bookies);
  addSide('Apache', '', theirs);
  addSide('Daybook', '/daybook', ours);
  const warmUps = new WarmUps(Number(process.env.WARM_UP_SECONDS ?? Number.POSITIVE_INFINITY));
  for (const bytes of [100, 1024]) {
    console.log('warm-up');
    for (const side of sides) await warmUps.warm(side, async () => (await turn(side, bytes)).bookieUs);
    console.log('measurement');
    const rates = sides.map((): number[] => []);
    for (let round = 0; round < rounds; round++) for (const [i, side] of sides.entries()) rates[i]?.push((await turn(side, bytes)).perSecond);
    const [apache = 0, daybook = 0] = rates.map((each) => each.sort((a, b) => a - b)[rounds >> 1]);
    console.log(`${bytes} B, medians: Apache ${apache}/s, Daybook ${daybook}/s, ratio ${(daybook / apache).toFixed(2)}`);
  }
  console.log(`These were measured ${warmUps.text}.`);
  for (const { name, bookies } of sides) {
    const peaksKib = bookies.map(({ pid }) => Number(/VmHWM:\s+(\d+)/.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))?.[1]));
    console.log(`${name}: peak memory of a bookie ${Math.round(Math.max(...peaksKib) / 1024)} MiB`);
  }
} finally {
  await Promise.all(sides.map(({ client }) => client.kill9()));
  await cluster.end();
}
