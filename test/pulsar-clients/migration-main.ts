// node test/pulsar-clients/migration-main.ts [RETAINED_MESSAGES] [--stalled]
// Migrates a real Pulsar with live Java clients to Daybook. The command is killed while it copies.
// From 100,000 messages it is also killed during the cut-over. Below that, some seeds of migration-seeds.ts follow.
// With --stalled, Daybook has two brokers, and the link to Pulsar stalls for 30 s during the copy and again under the mark.
// It needs Maven and a JDK, and downloads Pulsar unless PULSAR_HOME is set.

import { spawnSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { decodePage } from '@daybook/broker/backup';
import { type Server, startCluster, startDaybook, startPulsar } from '../bench/servers.ts';
import { ChildProgram, DaybookProcess, temporaryFolder, until } from '../cluster/processes.ts';
import { Cluster } from './migration/cluster.ts';
import { Link } from './migration/link.ts';
import { pulsarSettings, runSeeds } from './migration/seeded-migration.ts';
import { toolchains } from './toolchains.ts';

const retainedCount = Number(process.argv[2] ?? 20_000);
const isLong = retainedCount >= 100_000;
const isStalled = process.argv.includes('--stalled');
const stallMs = 30_000;
const shortSeeds = [12, 13, 14];
const limitMs = 180_000 + retainedCount;
const topics = 'persistent/shop/live';
const results: boolean[] = [];

function check(isOk: boolean, text: string): void {
  results.push(isOk);
  console.log(`${isOk ? 'ok' : 'FAILED'} ${text}`);
}

function call<T>(server: Server, method: string, path: string, body?: unknown): Promise<T> {
  return new Cluster(server).call(method, path, body);
}

/** Stalls the link once, after the first such request. */
function stallAfter(link: Link, pattern: RegExp): void {
  link.hook = (request, when) => {
    if (!isStalled || when === 'before' || !pattern.test(request)) return;
    console.log(`The link stalls after ${request}`);
    link.hook = () => {};
    link.stall(stallMs);
  };
}

/** Of an unfinished copy. */
async function hasEntries(daybook: Server, topic: string): Promise<boolean> {
  const { created } = await call<{ created: string }>(daybook, 'GET', `backup/${topics}/${topic}/start`);
  const query = new URLSearchParams({ created, after: '-1:-1', upTo: `${2 ** 32}:0`, isCompacted: 'false' });
  const response = await fetch(`${daybook.httpUrl}/admin/v2/backup/${topics}/${topic}/entries?${query}`);
  return decodePage(Buffer.from(await response.arrayBuffer())).entries.length > 0;
}

function printed(program: ChildProgram, pattern: RegExp): Promise<number> {
  return until(`${pattern} is printed`, limitMs, () => {
    if (!program.isRunning && !pattern.test(program.output)) throw new Error(`it ended without printing ${pattern}:\n${program.output}`);
    return pattern.test(program.output);
  });
}

/** Resolves to the program's output once it has ended, with the time of each line. */
async function timedOutput(program: ChildProgram): Promise<string> {
  const lines: string[] = [];
  await until('the command ends', limitMs, () => {
    const time = new Date().toTimeString().slice(0, 8);
    for (const line of program.output.split('\n').slice(lines.length, -1)) lines.push(`${time} ${line}`);
    return !program.isRunning;
  }).catch(({ message }: Error) => lines.push(message));
  return lines.join('\n');
}

/** The steps of the cut-over and Pulsar's complaints, each at its first occurrence. */
function cutOverLog({ folder }: Server): string {
  const lines = readFileSync(join(folder, 'pulsar-standalone.log'), 'utf8').split('\n');
  const markIndex = lines.findIndex((line) => line.includes('updated migration on namespace'));
  const seen = new Set<string>();
  const shown = lines.slice(markIndex < 0 ? -1000 : markIndex).flatMap((line) => {
    const [, time, level, text = ''] = /T([\d:,]+)\S* \[.*?] (\w+) +\S+ - (.*)/.exec(line) ?? [];
    const isStep = /updated migration|Terminating|Successfully unloaded|redirect migrated|Cleared backlog/.test(text);
    const kind = text.replace(/daybook-migrate-[\w-]+|[:=]\d+/g, '');
    return isStep || (level !== 'INFO' && !seen.has(kind) && seen.add(kind) && time) ? `${time} ${level} ${text.slice(0, 200)}` : [];
  });
  return shown.slice(-150).join('\n');
}

/** Pulsar's own frames of any deadlocked threads. Its log does not show a deadlock. */
function deadlockReport(pulsar: Server): string {
  const { stdout, status } = spawnSync('jstack', [String(pulsar.process.pid)], { encoding: 'utf8', timeout: 30_000, maxBuffer: 2 ** 26 });
  if (status !== 0) return 'No thread dump of Pulsar is available';
  const [, report] = stdout.split('Java stack information for the threads listed above');
  if (report === undefined) return "Pulsar's thread dump shows no deadlock";
  return `Pulsar is deadlocked: ${report.match(/^".*|(?<=at org\.apache\.pulsar\.\S+\()\w+\.java:\d+/gm)?.join(' ')}`;
}

async function define(pulsar: Server): Promise<void> {
  // The standalone is healthy before it has created its cluster.
  await until('the cluster exists', 60_000, async () => (await call<string[]>(pulsar, 'GET', 'clusters')).includes('standalone'));
  await call(pulsar, 'PUT', 'tenants/shop', { adminRoles: ['owner'], allowedClusters: ['standalone'] });
  await call(pulsar, 'PUT', 'namespaces/shop/live', { retention_policies: { retentionTimeInMinutes: -1, retentionSizeInMB: -1 } });
  await call(pulsar, 'PUT', `${topics}/orders/partitions`, 2);
  for (const topic of ['prices', 'jobs']) await call(pulsar, 'PUT', `${topics}/${topic}`, { team: topic });
  await call(pulsar, 'POST', `${topics}/jobs/deduplicationEnabled`, true);
  // Pulsar decodes this route twice, so the schema is stored where a client would register it.
  await call(pulsar, 'PUT', `${topics}/a%2Bb`);
  await call(pulsar, 'POST', 'schemas/shop/live/a%252Bb/schema', { type: 'STRING', schema: '', properties: {} });
  await call(pulsar, 'POST', `${topics}/prices/retention`, { retentionTimeInMinutes: 0, retentionSizeInMB: 0 });
}

/** Afterwards, only the compacted view has the prices. */
async function compactAndTrim(pulsar: Server): Promise<void> {
  await call(pulsar, 'PUT', `${topics}/prices/compaction`);
  await until(
    'the compaction ends',
    60_000,
    async () => (await call<{ status: string }>(pulsar, 'GET', `${topics}/prices/compaction`)).status === 'SUCCESS',
  );
  await call(pulsar, 'PUT', `${topics}/prices/unload`);
  await until('the ledger is trimmed', 60_000, async () => {
    await call(pulsar, 'POST', `${topics}/prices/trim`);
    return (await call<{ numberOfEntries: number }>(pulsar, 'GET', `${topics}/prices/internalStats`)).numberOfEntries === 0;
  });
}

/** The result is undefined if Pulsar responds with 500, as it can while it deletes one of the topic's cursors. */
function internalInfo(pulsar: Server, topic: string): Promise<{ terminatedPosition?: object; cursors?: object } | undefined> {
  return call<object>(pulsar, 'GET', `${topics}/${topic}/internal-info`).catch((error: Error) =>
    error.message.includes(': 500 ') ? undefined : Promise.reject(error),
  );
}

/** Pulsar terminates a topic, and then disconnects and redirects its producers, including the command's. */
async function untilProducersRedirected(pulsar: Server): Promise<void> {
  for (const topic of ['orders-partition-0', 'orders-partition-1', 'ticks'])
    await until(`${topic} redirects its producers`, 60_000, async () => {
      const info = await internalInfo(pulsar, topic);
      const { publishers } = await call<{ publishers: unknown[] }>(pulsar, 'GET', `${topics}/${topic}/stats`);
      return info?.terminatedPosition !== undefined && publishers.length === 0;
    });
}

const folder = temporaryFolder();
const [java = '', ...javaWords] = toolchains.java('Migration');
const settings = [...pulsarSettings, 'transactionCoordinatorEnabled=true'];
// A short run ends before the optimising compiler pays off.
if (!isLong) process.env.PULSAR_EXTRA_OPTS = '-XX:TieredStopAtLevel=1';
Object.assign(process.env, { PULSAR_ROUTING_APPENDER_DEFAULT: 'RollingFile', PULSAR_LOG_IMMEDIATE_FLUSH: 'true' });
const [pulsar, daybook] = await Promise.all([startPulsar(settings), isStalled ? startCluster(2, []) : startDaybook()]);
const link = await Link.to(pulsar);
const from = isStalled ? ['--from', link.httpUrl, '--from-service-url', link.serviceUrl] : ['--from', pulsar.httpUrl];
const migrate = (...words: string[]): ChildProgram => new DaybookProcess(['migrate', ...from, '--url', daybook.httpUrl, ...words]);
let clients: ChildProgram | undefined;
try {
  await define(pulsar);
  clients = new ChildProgram(java, [...javaWords, pulsar.serviceUrl, daybook.serviceUrl, String(retainedCount), folder.path, isStalled ? '0' : '30']);
  await printed(clients, /^loaded/m);
  await compactAndTrim(pulsar);
  await call(pulsar, 'POST', `${topics}/ended/terminate`);

  // The later runs take these options from the record.
  const first = migrate('--tenant', 'shop', '--service-url', daybook.serviceUrl);
  await until('the copy has begun', limitMs, async () => {
    if (!first.isRunning) throw new Error(first.output);
    return hasEntries(daybook, 'orders-partition-0').catch(() => false);
  });
  await first.kill9();

  stallAfter(link, /orders-partition-0\/internal-info/);
  const second = migrate();
  const copyMs = await printed(second, /^Following/m);
  console.log(`${second.output}\nThe second run copied and verified in ${(copyMs / 1000).toFixed(1)} s.`);
  await call(pulsar, 'PUT', `${topics}/late/partitions`, 1);
  await call(pulsar, 'PUT', `${topics}/late/subscription/new`);
  await until('a new topic is found', limitMs, () =>
    call(daybook, 'GET', `backup/${topics}/late-partition-0/load`).then(
      () => true,
      () => false,
    ),
  );
  await second.kill9();
  await call(pulsar, 'POST', `${topics}/late/partitions`, 2);

  if (isLong && !isStalled) {
    // Pulsar refuses to load a topic of a marked namespace, and deletes the drained subscriptions of the others.
    const third = migrate('--cut-over');
    await until('the namespace is marked', limitMs, async () => {
      if (!third.isRunning) throw new Error(third.output);
      return (await call<{ migrated: boolean }>(pulsar, 'GET', 'namespaces/shop/live')).migrated;
    });
    // The kill releases the producers, and Pulsar fails one for good if it reconnects while its topic is being terminated.
    // A suspended command makes no progress either, but keeps its hold.
    third.pause();
    await untilProducersRedirected(pulsar).finally(() => third.kill9());
    await call(pulsar, 'PUT', `${topics}/jobs/unload`);
    await until('a drained subscription is deleted', limitMs, async () => {
      const info = await internalInfo(pulsar, 'late-partition-1');
      return info !== undefined && !('new' in (info.cursors ?? {}));
    });
  }

  stallAfter(link, /migration true$/);
  const fourth = migrate('--cut-over');
  const startMs = performance.now();
  const output = await timedOutput(fourth);
  const cutOverMs = performance.now() - startMs;
  check(
    fourth.exitCode === 0,
    `the cut-over ${isLong && !isStalled ? 'continues after a kill' : 'ends'}, in ${(cutOverMs / 1000).toFixed(1)} s:\n${output.replace(/^.*everything\.\n/s, '')}`,
  );
  if (fourth.exitCode !== 0) throw new Error('the cut-over did not complete');
  writeFileSync(join(folder.path, 'moved'), '');
  const late = await call<object>(daybook, 'GET', `${topics}/late-partition-1/subscriptions`);
  const copied = [late, await call(daybook, 'GET', `${topics}/jobs/properties`), await call(daybook, 'GET', `${topics}/jobs/deduplicationEnabled`)];
  check(JSON.stringify(copied) === '[["new"],{"team":"jobs"},true]', `subscriptions, properties and policies: ${JSON.stringify(copied)}`);
  const { type } = await call<{ type: string }>(daybook, 'GET', 'schemas/shop/live/a%2Bb/schema');
  check(type === 'STRING', 'a topic with a plus sign in its name keeps its schema');
  const running = clients;
  await until('the clients end', limitMs, () => !running.isRunning);
  for (const [, word, text = ''] of clients.output.matchAll(/^(ok|FAILED) (.*)/gm)) check(word === 'ok', text);
  check(clients.exitCode === 0, `the clients ran to their end${clients.exitCode === 0 ? '' : `:\n${clients.output}`}`);
  if (!isLong) results.push(...(await runSeeds({ pulsar, daybook }, shortSeeds, shortSeeds.length)));
} catch (error) {
  check(false, `${(error as Error).stack}\n${clients?.output}`);
} finally {
  if (results.includes(false)) console.log(`${deadlockReport(pulsar)}\nPulsar's log:\n${cutOverLog(pulsar)}`);
  link.close();
  await Promise.all([clients?.kill9(), pulsar.stop(), daybook.stop()]);
  folder.remove();
}
const failedCount = results.filter((isOk) => !isOk).length;
console.log(`${results.length - failedCount} passed, ${failedCount} failed`);
process.exit(failedCount === 0 ? 0 : 1);
