import { deepEqual, match, ok } from 'node:assert/strict';
import { pause } from '../../cluster/processes.ts';
import type { Values } from '../cluster.ts';
import { Broken, bookie, seconds, testValues, type World } from '../world.ts';
import { Application, doctor, ownerNode, untilSpread, without, zonedValues } from '../zones.ts';

const volumeBytes = 1024 ** 3;
const payloadBytes = 100_000;

/** Small volumes that enforce their size, times that are shortened to match, and no retention of consumed messages. */
const values: Values = {
  ...testValues,
  ...zonedValues,
  'bookie.persistence.storageClass': 'sized',
  'bookie.persistence.size': '1Gi',
  'bookie.resources.limits.memory': '2Gi',
  'bookie.autoscaling.enabled': 'true',
  'bookie.autoscaling.maxReplicas': 6,
  'bookie.autoscaling.lookaheadSeconds': 120,
  'bookie.autoscaling.downDelaySeconds': 60,
  'bookie.config.gcWaitTime': 10_000,
  'bookie.config.minorCompactionInterval': 30,
  'bookie.config.journalMaxSizeMB': 16,
  'bookie.config.logSizeLimit': 32 * 1024 ** 2,
  'broker.config.defaultRetentionTimeInMinutes': 0,
  'broker.config.defaultRetentionSizeInMB': 0,
  'broker.config.managedLedgerMinLedgerRolloverTimeMinutes': 0,
  'broker.config.managedLedgerMaxSizePerLedgerMbytes': 64,
};

/** A backlog that three bookies could not hold takes the cluster to six, a zone fails meanwhile, and consuming it takes the cluster back to three. */
export async function followBacklog(world: World): Promise<string> {
  const { cluster } = world;
  await cluster.install(values);
  await world.serving(3);
  const application = await Application.connect(world, 'backlog');
  let fullest = 0;
  const until = (what: string, timeoutMs: number, probe: () => Promise<boolean>): Promise<boolean> =>
    world.until(what, timeoutMs, async () => {
      const { bookies } = await world.rest<{ bookies: { state: string; totalBytes?: number; freeBytes?: number }[] }>('bookies/storage');
      fullest = Math.max(fullest, ...bookies.map(({ totalBytes = 1, freeBytes = 1 }) => 1 - freeBytes / totalBytes));
      if (fullest >= 0.95 || application.errors.length > 0) throw new Broken(application.errors[0] ?? `a disk is full: ${JSON.stringify(bookies)}`);
      return probe();
    });
  try {
    application.publish({ count: 4, payloadBytes });
    await until('six bookies are writable', 400_000, () => world.areWritable(6));
    const scaledAt = `${Math.round(100 * fullest)}%`;
    match(await world.daybook('doctor').catch(({ stdout }) => stdout), /Full: +in \d+ .*ago, 3 to 6: disks in zone-/s);

    await cluster.upgrade({});
    deepEqual(await cluster.replicas('bookie'), 6, 'an upgrade keeps the count');

    const node = await ownerNode(world, 'backlog');
    const pauseMs = await without(world, { node, how: 'cut' }, async () => {
      const beganMs = performance.now();
      await until('the zone has been cut off for a minute', 120_000, async () => performance.now() - beganMs > 60_000);
      return application.longestPauseMs(beganMs);
    });
    await until('the backlog exceeds one volume', 600_000, async () => application.published.length * payloadBytes > 0.95 * volumeBytes);
    await application.stop();
    await consume(world, application);

    const drainedMs = performance.now();
    await until('three bookies are left', 600_000, async () => (await cluster.pods('bookie')).length === 3);
    const downAfter = seconds(drainedMs);
    const members = await world.members();
    deepEqual(
      [3, 4, 5].map((ordinal) => members.get(bookie(ordinal))?.state),
      ['left', 'left', 'left'],
    );
    await world.recovered(3);
    await untilSpread(world);
    await pause(20_000);
    // Zones free their space at different times, so the way down may have several steps.
    const counts = (await doctor(world)).scaling?.decisions.map(({ to }) => to).reverse() ?? [];
    match(counts.join(' '), /^6( 5)?( 4)? 3$/);
    const [pod] = await cluster.pods('autorecovery');
    deepEqual(await world.metric(pod?.name ?? '', 8001, 'daybook_bookies_desired'), 3);
    ok(pauseMs < 20_000, `publishing paused for ${pauseMs} ms`);
    await world.clear();
    const megabytes = Math.round((application.published.length * payloadBytes) / 1e6);
    return `six bookies at ${scaledAt}, fullest disk ${Math.round(100 * fullest)}%, pause ${(pauseMs / 1000).toFixed(1)} s, ${megabytes} MB read back, counts ${counts.join(', ')}, the last ${downAfter} later`;
  } finally {
    await application.close();
  }
}

/** Acknowledges the whole backlog, and fails if an acknowledged message is missing from it. */
async function consume(world: World, { client, published }: Application): Promise<void> {
  const missing = new Set(published.map(({ number }) => number));
  const consumer = client.consumer('backlog', 'keeper');
  while (missing.size > 0) {
    const message = await consumer.receive({ timeoutMs: 60_000 });
    if (message === undefined) throw new Error(`${missing.size} acknowledged messages were not delivered`);
    missing.delete(Number(message.text));
    message.ack();
  }
  await world.until(
    'the backlog is empty',
    60_000,
    async () => (await world.rest<{ backlogSize: number }>('persistent/public/default/backlog/stats')).backlogSize === 0,
  );
  await consumer.close();
}

/** One upgrade grows the volumes without a restart, keeps a count that was set outside Helm, and gives later bookies the new size. */
export async function growVolumes(world: World): Promise<string> {
  const { cluster } = world;
  await cluster.install({ ...testValues, 'bookie.persistence.storageClass': 'sized', 'bookie.persistence.size': '512Mi' });
  await cluster.scale('bookie', 4);
  await world.serving(4);
  const podIds = () => cluster.kubectl('get', 'pods', '--selector=app.kubernetes.io/name=daybook', '--output=jsonpath={.items[*].metadata.uid}');
  const before = await podIds();
  await cluster.upgrade({ 'bookie.persistence.size': '1Gi', 'zookeeper.persistence.size': '3Gi' });
  const haveGrown = (count: number) =>
    world.until(`${count} bookies have 1 GiB`, 120_000, async () => {
      const { bookies } = await world.rest<{ bookies: { totalBytes?: number }[] }>('bookies/storage');
      return bookies.filter(({ totalBytes }) => totalBytes === volumeBytes).length === count;
    });
  await haveGrown(4);
  await world.serving(4);
  deepEqual(await podIds(), before);
  deepEqual(await cluster.kubectl('get', 'pvc', 'data-daybook-zookeeper-0', '--output=jsonpath={.status.capacity.storage}'), '3Gi');
  await cluster.scale('bookie', 5);
  await haveGrown(5);
  match(await cluster.upgrade({ 'bookie.persistence.size': '1000Mi' }).then(() => 'accepted', String), /Volumes cannot shrink/);
  await world.whole();
  await world.clear();
  return 'four bookies and ZooKeeper grew without a restart, and a fifth started with the new size';
}
