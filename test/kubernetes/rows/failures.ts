import { match } from 'node:assert/strict';
import { bookie, lines, seconds, type World } from '../world.ts';

/** An empty disk under a known name: filled up where it is, and not counted as ready before. */
export async function loseVolume(world: World): Promise<string> {
  const name = bookie(1);
  const [ledgers, before]: [number[], number[]] = [[], []];
  // After a scale-down, the newest ledgers are empty.
  for (const ledger of (await world.dataLedgersOf(name)).reverse()) {
    const count = await world.copiesOn(name, ledger);
    if (!count) continue;
    before.push(count);
    if (ledgers.push(ledger) === 3) break;
  }
  if (ledgers.length === 0) throw new Error(`${name} has no entries to lose`);
  const beganMs = performance.now();
  await world.cluster.deleteClaims([name]);
  await world.cluster.deletePod(name);
  await world.until('the bookie is back', 180_000, async () => (await world.isRolledOut()) && (await world.areWritable(3)));
  const backAfter = seconds(beganMs);
  await world.whole();
  const after = await Promise.all(ledgers.map((ledger) => world.copiesOn(name, ledger)));
  if (after.every((count) => count === undefined)) throw new Error(`ledgers ${ledgers} were all deleted, so nothing was compared`);
  if (after.some((count, index) => count !== undefined && count < (before[index] ?? 0)))
    throw new Error(`of ledgers ${ledgers} it had ${before} entries, and has ${after}`);
  return `trusted again after ${backAfter}, with all ${after.join(', ')} entries of ledgers ${ledgers.join(', ')}`;
}

/** As when two nodes are drained: the second bookie may go when the first is back. */
export async function evictions(world: World): Promise<string> {
  const { cluster } = world;
  if (!(await cluster.evict(bookie(4)))) throw new Error('the first eviction is refused');
  if (await cluster.evict(bookie(3))) throw new Error('two may go at once');
  const beganMs = performance.now();
  await world.until('the second may go', 120_000, () => cluster.evict(bookie(3)));
  const allowedAfter = seconds(beganMs);
  if (!(await cluster.pods('bookie')).find(({ name }) => name === bookie(4))?.isReady) throw new Error('the second went before the first was back');
  await world.until('both are back', 120_000, () => world.isRolledOut());
  await world.whole();
  return `the second went ${allowedAfter} after the first`;
}

/** The volumes of ZooKeeper and bookies live and die together: bookies do not take disks of another cluster for their own. */
export async function forgottenMetadata(world: World): Promise<string> {
  const { cluster } = world;
  await world.finish();
  await world.uninstall();
  await cluster.deleteClaims(['daybook-zookeeper-0']);
  await cluster.install(world.values);
  const refusal = await world.until('bookies refuse, and advise keeping their disks', 120_000, async () => {
    return lines(await cluster.log(bookie(0))).findLast((line) => line.includes('Keep all volumes'));
  });
  await world.clear();
  return `it said: ${refusal.slice(-300)}`;
}

/** Nobody leaves on a guess: without an answer a bookie ends as for a restart, and what it had is copied when it stays away. */
export async function unansweredQuestion(world: World): Promise<string> {
  const { cluster } = world;
  await cluster.kubectl('delete', 'rolebinding', 'daybook-bookie');
  await cluster.deletePod(bookie(2));
  await world.until(
    'the bookie that could not ask shows it',
    180_000,
    async () => (await world.metric(bookie(2), 8000, 'daybook_bookie_scale_known')) === 0,
  );
  await cluster.scale('bookie', 4);
  match(await cluster.kubectl('logs', '--follow', bookie(4)), /cannot determine whether/);
  await world.until('the bookie exits without draining', 60_000, async () => (await cluster.pods('bookie')).length === 4);
  await world.until('what it had is copied', 180_000, async () => (await world.ledgersOf(bookie(4))).length === 0);
  await world.whole();
  return 'it warned and exited, and its ledgers were re-replicated';
}

/** Every process refuses metadata with another cluster id, and resumes when the original is back. */
export async function foreignMetadata(world: World): Promise<string> {
  const { cluster, load } = world;
  const { instanceId } = JSON.parse(await world.daybook('shell', 'whatisinstanceid', '--json')) as { instanceId: string };
  const credentials = (await cluster.exec(bookie(0), ['printenv', 'DAYBOOK_METADATA_CREDENTIALS'])).trim();
  const client = ['sh', '-c', `printf '%s\\n' "$@" | java -cp 'lib/*:/usr/share/java/*' org.apache.zookeeper.ZooKeeperMain`, 'sh'];
  const setId = (id: string): Promise<string> =>
    cluster.exec('daybook-zookeeper-0', [...client, `addauth digest ${credentials}`, `set /daybook/ledgers/INSTANCEID ${id}`, 'quit']);
  await setId('another');
  await cluster.deletePod('daybook-zookeeper-0');
  for (const role of ['bookie', 'broker', 'autorecovery'] as const) {
    for (const { name } of await cluster.pods(role)) {
      await world.until(`${name} refuses`, 180_000, async () => (await cluster.log(name)).includes('the cluster id in ZooKeeper is another'));
    }
  }
  await world.until('nothing is acknowledged any more', 30_000, async () => load.writer.countSince(performance.now() - 10_000) === 0);
  await setId(instanceId);
  await world.recovered(3);
  return 'all refused, publishing stopped, and it resumed with the original id';
}

/** A node is gone and its volume cannot move yet: nothing is copied before the delay, and in the end every copy is there. */
export async function lostNode(world: World): Promise<string> {
  const { cluster } = world;
  const [worker] = await cluster.pods('autorecovery');
  const copiedBytes = (): Promise<number> => world.metric(worker?.name ?? '', 8001, 'replication_worker_NUM_BYTES_REPLICATED');
  const bytesBefore = await copiedBytes();
  // The quota keeps the pod from being recreated.
  await cluster.kubectl('create', 'quota', 'no-pods', '--hard=pods=0');
  const beganMs = performance.now();
  await cluster.signal(bookie(2), 'KILL');
  await cluster.deletePod(bookie(2));
  // The writer has the few entries that were in flight repaired at once. Stored data is far larger.
  await world.until('stored data is copied', 120_000, async () => (await copiedBytes()) - bytesBefore > 500_000);
  if (performance.now() - beganMs < 30_000) throw new Error(`data was copied after ${seconds(beganMs)}, before the delay was over`);
  const copiedAfter = seconds(beganMs);
  await cluster.kubectl('delete', 'quota', 'no-pods');
  await world.until('the bookie is back', 240_000, async () => {
    // Each refused pod doubles the controller's backoff. A change to the StatefulSet ends it; deleting the quota does not.
    await cluster.kubectl('annotate', '--overwrite', 'statefulset', 'daybook-bookie', `retry=${performance.now()}`);
    return world.isRolledOut();
  });
  await world.whole();
  return `copying began after ${copiedAfter}, with a delay of 30 s`;
}
