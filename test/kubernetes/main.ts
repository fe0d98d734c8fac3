import { parseArgs } from 'node:util';
import { Cluster } from './cluster.ts';
import { rows } from './rows.ts';
import { World } from './world.ts';

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    context: { type: 'string' },
    suffix: { type: 'string', default: '' },
    megabytes: { type: 'string', default: '0' },
    'keep-logs': { type: 'boolean' },
    'print-nodes': { type: 'boolean' },
  },
});
const hasZones = (number: number | undefined): boolean => rows.get(number ?? 0)?.hasZones === true;
const needsLocal = (number: number): boolean => hasZones(number) || rows.get(number)?.hasSizedVolumes === true;
const isLocal = (values.context ?? 'local') === 'local';
const wanted = positionals.length > 0 ? positionals.map(Number) : [...rows.keys()].filter((number) => isLocal || !needsLocal(number));
const unknown = wanted.filter((number) => !rows.has(number));
if (unknown.length > 0) throw new Error(`there are no rows ${unknown}, but ${[...rows.keys()]}`);
if (!isLocal && wanted.some(needsLocal)) throw new Error(`the rows ${wanted.filter(needsLocal)} need the local cluster`);
if (values['print-nodes']) {
  console.log(wanted.some(hasZones) ? '3' : '1');
  process.exit(0);
}

const { context } = values;
if (context === undefined) throw new Error('--context is required');
const namespace = `daybook-test${values.suffix}`;
const cluster = await Cluster.start(context, namespace);
const world = new World(cluster, Number(values.megabytes));
const counts = { passed: 0, failed: 0 };

async function play(number: number): Promise<void> {
  const { title, bookies, values: settings, play } = rows.get(number) as NonNullable<ReturnType<typeof rows.get>>;
  const name = `row ${number}, ${title}`;
  const beganMs = performance.now();
  try {
    if (bookies === undefined) await world.clear();
    else await world.settle(bookies, settings);
    const settledMs = performance.now();
    const saw = await play(world);
    counts.passed++;
    const seconds = [performance.now() - settledMs, settledMs - beganMs].map((ms) => (ms / 1_000).toFixed(0));
    console.log(`ok     ${name} (${seconds[0]} s, ${seconds[1]} s to get there): ${saw}`);
  } catch (error) {
    counts.failed++;
    console.log(`FAILED ${name}`, error);
    await explain();
  }
}

/** What an operator would look at first. */
async function explain(): Promise<void> {
  for (const role of ['zookeeper', 'bookie', 'broker', 'autorecovery'] as const) {
    for (const pod of await cluster.pods(role).catch(() => [])) {
      const state = pod.isTerminating ? 'terminating' : pod.isReady ? 'ready' : 'not ready';
      console.log(`  ${pod.name}: ${state}, ${pod.restarts} restarts. Last lines:`);
      const log = await cluster.log(pod.name).catch(String);
      for (const line of log.trimEnd().split('\n').slice(-5)) console.log(`    ${line.slice(0, 400)}`);
    }
  }
}

process.once('SIGTERM', () => process.exit(1));
for (const [index, number] of wanted.entries()) {
  const failedBefore = counts.failed;
  // The number of ZooKeeper servers cannot change within a release.
  if (index > 0 && hasZones(number) !== hasZones(wanted[index - 1])) await world.clear();
  await play(number);
  if (counts.failed === failedBefore) continue;
  if (values['keep-logs'] || index === wanted.length - 1) break;
  // The next row must not inherit the damage.
  await world.finish().catch((error: unknown) => console.log('After the failure:', error));
  await world.discard();
}
try {
  await world.finish();
  counts.passed++;
} catch (error) {
  counts.failed++;
  console.log('FAILED', error);
}
if (counts.failed === 0 && !values['keep-logs']) await cluster.close();
else console.log(`The namespace ${namespace} was not deleted.`);
console.log(`${counts.passed} passed, ${counts.failed} failed`);
process.exit(counts.failed === 0 ? 0 : 1);
