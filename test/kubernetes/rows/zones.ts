import { deepEqual, equal, match, ok } from 'node:assert/strict';
import { pause } from '../../cluster/processes.ts';
import { bookie, seconds, type World } from '../world.ts';
import { Application, doctor, ownerNode, untilSpread, without, zooKeeperLeaderNode } from '../zones.ts';

const pauseMsMax = 20_000;
const pauseText = (ms: number): string => `${(ms / 1000).toFixed(1)} s`;

/** Bookies and brokers know their zones without a permission on nodes, and a drained node costs no message. */
export async function drainNode(world: World): Promise<string> {
  const { cluster } = world;
  const zones = new Map((await cluster.nodes()).map(({ name, zone }) => [name, zone]));
  const { bookies } = await world.rest<{ bookies: { bookieId: string; zone?: string }[] }>('bookies/storage');
  for (const { name, node } of await cluster.pods('bookie')) equal(bookies.find(({ bookieId }) => bookieId === name)?.zone, zones.get(node), name);
  equal(await cluster.kubectl('get', 'clusterrolebindings', '--selector=app.kubernetes.io/name=daybook', '--output=name'), '');
  const localShare = await readsLocally(world);

  const application = await Application.connect(world, 'drain');
  try {
    application.publish();
    const node = await ownerNode(world, 'drain');
    const beganMs = performance.now();
    try {
      await cluster.kubectl('drain', node, '--delete-emptydir-data', '--timeout=240s');
      await pause(10_000);
    } finally {
      await cluster.kubectl('uncordon', node);
    }
    await world.serving(3);
    const pauseMs = application.longestPauseMs(beganMs);
    await application.verify();
    await world.whole();
    await untilSpread(world);
    ok(pauseMs < pauseMsMax, `publishing paused for ${pauseText(pauseMs)}`);
    return `${localShare} of a backlog came from the broker's zone; the drain paused publishing for ${pauseText(pauseMs)}`;
  } finally {
    await application.close();
  }
}

async function readsLocally(world: World): Promise<string> {
  const application = await Application.connect(world, 'local');
  try {
    application.publish({ count: 10, payloadBytes: 100_000 });
    await world.until('20 MB are stored', 60_000, async () => application.published.length >= 200);
    await application.stop();
    // This empties the broker's cache.
    await application.client.admin.call('PUT', '/admin/v2/persistent/public/default/local/unload');
    const node = await ownerNode(world, 'local');
    const pods = await world.cluster.pods('bookie');
    const readBytes = () => Promise.all(pods.map(({ name }) => world.metric(name, 8000, 'daybook_bookie_read_bytes_total')));
    const before = await readBytes();
    await application.verify();
    const read = (await readBytes()).map((bytes, index) => bytes - (before[index] ?? 0));
    const share = (read[pods.findIndex((pod) => pod.node === node)] ?? 0) / read.reduce((sum, bytes) => sum + bytes);
    ok(share > 0.8, `the owner is on ${node}, and the bookies on ${pods.map((pod) => pod.node)} read ${read} bytes`);
    return `${Math.round(100 * share)}%`;
  } finally {
    await application.close();
  }
}

/** The worst case: the zone has ZooKeeper's leader, the topic's owner and two of six bookies. The client is connected there or elsewhere. */
export function loseZone(how: 'kill' | 'cut', client: 'there' | 'elsewhere'): (world: World) => Promise<string> {
  return async (world) => {
    await untilSpread(world);
    // A long outage in the row before has moved a broker to another zone.
    if (new Set((await world.cluster.pods('broker')).map(({ node }) => node)).size < 3) {
      await world.cluster.kubectl('rollout', 'restart', 'deployment/daybook-broker');
      await world.recovered(6);
    }
    const node = await zooKeeperLeaderNode(world);
    const other = (await world.cluster.nodes()).find(({ name }) => name !== node)?.name;
    const application = await Application.connect(world, await topicOn(world, node), client === 'there' ? node : other);
    try {
      application.publish();
      await world.until('publishing has begun', 30_000, async () => application.published.length > 20);
      let beganMs = 0;
      const pauseMs = await without(world, { node, how }, async () => {
        beganMs = performance.now();
        await world.until('the two other zones hold three replicas of every ledger', 240_000, async () => {
          const lost = (await world.cluster.pods('bookie')).filter((pod) => pod.node === node).map(({ name }) => name);
          const isPublishing = (application.published.at(-1)?.atMs ?? 0) > beganMs + 1_000;
          return isPublishing && (await world.records()).every(({ bookies }) => !bookies.some((name) => lost.includes(name)));
        });
        return application.longestPauseMs(beganMs);
      });
      const backMs = performance.now();
      const summary = await world.until('doctor reports the ledgers that share a zone', 180_000, async () => {
        return (await doctor(world)).problems.find(({ kind }) => kind === 'shared-zone')?.summary;
      });
      match(summary, /share a zone/);
      await world.recovered(6);
      await untilSpread(world);
      const spreadAfter = seconds(backMs);
      await world.until('doctor finds no shared zone', 120_000, async () =>
        (await doctor(world)).problems.every(({ kind }) => kind !== 'shared-zone'),
      );
      await application.verify();
      deepEqual(await world.load.losses(), []);
      ok(pauseMs < pauseMsMax, `publishing paused for ${pauseText(pauseMs)}: ${application.eventsSince(beganMs)}`);
      return `publishing paused for ${pauseText(pauseMs)}; "${summary}"; spread again ${spreadAfter} after the zone's return`;
    } finally {
      await application.close();
    }
  };
}

/** Each of these pods would stay `Pending` if the lost zone counted as an empty one. */
export async function scheduleWithoutZone(world: World): Promise<string> {
  const { cluster } = world;
  const node = 'node3';
  const living = async (role: 'bookie' | 'broker') => (await cluster.pods(role)).filter(({ isTerminating }) => !isTerminating);
  const idOf = (pod: string) => cluster.kubectl('get', 'pod', pod, '--output=jsonpath={.metadata.uid}');
  const untilScheduled = (pod: string, oldId = '') =>
    world.until(`${pod} is scheduled`, 120_000, async () => {
      return (await idOf(pod)) !== oldId && (await living('bookie')).some((one) => one.name === pod && one.node !== '');
    });
  await zooKeeperLeaderNode(world);
  await without(world, { node, how: 'cut' }, async () => {
    await world.until('the node is tainted', 120_000, async () => {
      return (await cluster.kubectl('get', 'node', node, '--output=jsonpath={.spec.taints[*].effect}')).includes('NoSchedule');
    });
    // Kubernetes would do this after five minutes.
    for (const role of ['bookie', 'broker'] as const) for (const pod of await living(role)) if (pod.node === node) await cluster.deletePod(pod.name);
    await cluster.scale('bookie', 4);
    await untilScheduled(bookie(3));
    await world.until('three brokers are ready in two zones', 180_000, async () => {
      return (await living('broker')).filter((pod) => pod.isReady && pod.node !== node).length === 3;
    });
    await world.until('the new bookie is writable', 180_000, async () => (await world.members()).get(bookie(3))?.state === 'writable');
    // Its zone has two bookies now, and its volume keeps it there.
    const oldId = await idOf(bookie(3));
    await cluster.deletePod(bookie(3));
    await untilScheduled(bookie(3), oldId);
  });
  await world.recovered(4);
  await cluster.kubectl('rollout', 'restart', 'deployment/daybook-broker');
  await world.recovered(4);
  deepEqual((await living('broker')).map((pod) => pod.node).sort(), ['node1', 'node2', 'node3']);
  return 'a new bookie, a recreated bookie and a new broker ran without the zone, and the next rollout left a broker in every zone';
}

/** A new topic that the broker on this node serves. Hashing may give that broker none of the few bundles, so they are all sent there. */
async function topicOn(world: World, node: string): Promise<string> {
  const { address } = (await world.cluster.pods('broker')).find((pod) => pod.node === node) ?? {};
  const brokerId = (await world.rest<string[]>('brokers')).find((id) => id.startsWith(`${address}:`));
  const topic = `zone-${Math.round(performance.now())}`;
  await world.rest(`persistent/public/default/${topic}`, 'PUT');
  // A bundle may split meanwhile.
  await world.until(`the broker on ${node} serves ${topic}`, 60_000, async () => {
    const { boundaries } = await world.rest<{ boundaries: string[] }>('namespaces/public/default/bundles');
    for (const [index, end] of boundaries.slice(1).entries())
      await world.rest(`namespaces/public/default/${boundaries[index]}_${end}/unload?destinationBroker=${brokerId}`, 'PUT');
    return (await ownerNode(world, topic)) === node;
  });
  return topic;
}
