import { deepEqual, doesNotMatch, match, ok, rejects } from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { pause } from '../../cluster/processes.ts';
import { commitOf, releases, scratchFolder } from '../../compatibility/releases.ts';
import { chart, release } from '../cluster.ts';
import { seconds, testValues, type World } from '../world.ts';

/** Far more than the writer's messages of the moment in which a bookie goes away, far less than one ledger with data. */
const missedBytesMax = 200_000;

/** `helm upgrade` changes every pod: only what a bookie missed while it was away is copied, and whoever publishes hardly notices. */
export async function upgrade(world: World): Promise<string> {
  const { cluster, load } = world;
  const counter = (pod: string): Promise<number> => world.metric(pod, 8001, 'replication_worker_NUM_BYTES_REPLICATED');
  const before = new Map<string, number>();
  for (const { name } of await cluster.pods('autorecovery')) before.set(name, await counter(name));
  let copiedBytes = 0;
  const beganMs = performance.now();
  await world.upgradeAll();
  await world.until('every pod is a new one', 400_000, async () => {
    for (const { name } of await cluster.pods('autorecovery')) {
      copiedBytes = Math.max(copiedBytes, (await counter(name)) - (before.get(name) ?? 0));
    }
    return await world.isRolledOut();
  });
  const doneAfter = seconds(beganMs);
  await world.whole();
  if (copiedBytes > missedBytesMax) throw new Error(`${copiedBytes} bytes were copied`);
  const { ms, begunAt } = load.writer.longestGap(beganMs);
  return `done after ${doneAfter}, longest pause of the writer ${ms.toFixed(0)} ms (at ${begunAt}), ${copiedBytes} bytes copied`;
}

/** The last word wins, whoever said it: `kubectl scale`, or a changed value. */
export async function lastWord(world: World): Promise<string> {
  const { cluster } = world;
  const counts = (): Promise<number[]> => Promise.all([cluster.replicas('bookie'), cluster.replicas('broker')]);
  // Helm 3 comes last, because Helm 4 stops applying on the server once Helm 3 has upgraded a release.
  for (const helm of ['helm', 'helm3']) {
    await Promise.all([cluster.scale('bookie', 5), cluster.scale('broker', 3)]);
    await cluster.upgrade({ 'broker.service.annotations.by': helm }, helm);
    deepEqual(await counts(), [5, 3], `${helm} keeps scaled counts`);
    await cluster.upgrade({ 'bookie.replicas': 4, 'broker.replicas': 2 }, helm);
    deepEqual(await counts(), [4, 2], `${helm} applies changed values`);
    await cluster.upgrade({ 'broker.autoscaling.enabled': 'true', 'broker.autoscaling.minReplicas': 3, 'broker.replicas': 1 }, helm);
    ok((await cluster.replicas('broker')) >= 2, `${helm} keeps the brokers when autoscaling begins`);
    await world.until('the autoscaler adds a broker', 90_000, async () => (await cluster.replicas('broker')) >= 3);
    await cluster.upgrade({ 'bookie.replicas': 3 }, helm);
    ok((await cluster.replicas('broker')) >= 3, `${helm} keeps the autoscaler's count`);
    await cluster.install(world.values, { helm });
    deepEqual(await counts(), [3, 1], `${helm} applies the value when autoscaling ends`);
  }
  await world.serving(3);
  await world.whole();
  await world.clear();
  return 'the latest choice won with Helm 4 and 3, and beside an autoscaler';
}

/** An unconfirmed change is refused, and the documented procedure keeps all metadata. */
export async function growZooKeeper(world: World): Promise<string> {
  const { cluster } = world;
  await rejects(cluster.upgrade({ 'zookeeper.replicas': 3 }), /Grow ZooKeeper/);
  await cluster.upgrade({ 'zookeeper.replicas': 3, 'zookeeper.grow': 'true' });
  // Long enough for two empty servers to elect a leader, if they could.
  await pause(40_000);
  deepEqual(
    (await cluster.pods('zookeeper')).map(({ isReady }) => isReady),
    [true, false, false],
  );
  await cluster.deletePod('daybook-zookeeper-0');
  await world.recovered(3);
  await rejects(cluster.upgrade({ 'zookeeper.replicas': 1 }), /from 3 to 1/);
  // Only the new servers can supply the metadata now.
  await cluster.deleteClaims(['daybook-zookeeper-0']);
  await cluster.kubectl('delete', 'pod', 'daybook-zookeeper-0');
  await world.recovered(3);
  await world.clear();
  return 'all messages survived the growth, and then the loss of the first volume';
}

/** A stale DNS record stops publishing for about 20 s. The limit leaves room for a busy machine. */
export async function restartBookies(world: World): Promise<string> {
  const beganMs = performance.now();
  await world.cluster.kubectl('rollout', 'restart', 'statefulset/daybook-bookie');
  await world.serving(3);
  await world.whole();
  const { ms, begunAt } = world.load.writer.longestGap(beganMs);
  const result = `longest pause of the writer ${ms.toFixed(0)} ms (at ${begunAt})`;
  ok(ms < 10_000, result);
  return result;
}

async function lostSessions({ cluster }: World): Promise<number> {
  const logs = await Promise.all((await cluster.pods('broker')).map(({ name }) => cluster.log(name)));
  return logs.join('').split('the metadata session is lost').length - 1;
}

/** Every server gets a new address, and clients must always know one that works. */
export async function restartEnsemble(world: World): Promise<string> {
  const { cluster } = world;
  await cluster.install({ ...testValues, 'zookeeper.replicas': 3 });
  await world.serving(3);
  await world.whole();
  const lostBefore = await lostSessions(world);
  const beganMs = performance.now();
  await cluster.kubectl('rollout', 'restart', 'statefulset/daybook-zookeeper');
  await world.serving(3);
  const doneAfter = seconds(beganMs);
  await world.load.store({ ledgers: 1, megabytes: 1 });
  await world.whole();
  ok((await lostSessions(world)) === lostBefore, `a broker lost its metadata session in a restart of ${doneAfter}`);
  const gapMs = world.load.writer.longestGapMs(beganMs);
  await world.clear();
  return `the broker kept its session; done after ${doneAfter}, longest pause of the writer ${gapMs.toFixed(0)} ms`;
}

/** A single server restarts its session timeouts when it comes up, so its clients must find it before a DNS cache expires. */
export async function restartZooKeeper(world: World): Promise<string> {
  const { cluster } = world;
  const lostBefore = await lostSessions(world);
  const beganMs = performance.now();
  await cluster.kubectl('delete', 'pod', 'daybook-zookeeper-0');
  await world.until('the broker creates ledgers again', 120_000, () => world.load.store({ ledgers: 1, megabytes: 1 }).then(() => true));
  const backAfter = seconds(beganMs);
  await world.serving(3);
  await world.whole();
  ok((await lostSessions(world)) === lostBefore, 'a broker lost its metadata session');
  return `the broker kept its session, and created a ledger after ${backAfter}`;
}

/** Needs the image `daybook:commit-COMMIT`. */
async function installRelease(world: World, commit: string): Promise<void> {
  const { cluster } = world;
  const folder = scratchFolder();
  execFileSync('tar', ['-xC', folder], { input: execFileSync('git', ['archive', commit, 'deploy']) });
  await cluster.install({ ...testValues, 'image.tag': `commit-${commit}` }, { from: `${folder}/${chart}` });
  await Promise.all([cluster.scale('bookie', 4), cluster.scale('broker', 2)]);
  await world.serving(4);
  await world.load.store({ ledgers: 4, megabytes: 2 });
}

/** The documented steps for a release that cannot run beside this one. Keys and messages survive. */
export async function fromOlderRelease(world: World): Promise<string> {
  await installRelease(world, commitOf('0.3.0'));
  await world.uninstall();
  const beganMs = performance.now();
  await world.cluster.install(testValues);
  await world.recovered(4);
  const backAfter = seconds(beganMs);
  await world.clear();
  return `all there again after ${backAfter}`;
}

/** Counts, keys and messages survive. The latest release reads what this version has stored, and no publish fails in either direction. */
export async function upgradeAndRollBack(world: World): Promise<string> {
  const { cluster } = world;
  const previous = commitOf(releases.at(-1) as string);
  await installRelease(world, previous);
  const upgradeBeganMs = performance.now();
  await cluster.upgrade({ 'image.tag': '' });
  doesNotMatch(await cluster.kubectl('get', 'statefulsets,deployments', '--output=wide'), new RegExp(previous));
  deepEqual([await cluster.replicas('bookie'), await cluster.replicas('broker')], [4, 2]);
  await world.serving(4);
  await world.whole();
  const upgradeGapMs = world.load.writer.longestGapMs(upgradeBeganMs);
  await world.load.store({ ledgers: 4, megabytes: 2 });
  const beganMs = performance.now();
  await cluster.helm(['rollback', release, '--force-conflicts']);
  match(await cluster.kubectl('get', 'statefulset', 'daybook-bookie', '--output=wide'), new RegExp(previous));
  await world.serving(await cluster.replicas('bookie'));
  await world.whole();
  const rollbackGapMs = world.load.writer.longestGapMs(beganMs);
  await world.clear();
  return `longest pause of the writer ${upgradeGapMs.toFixed(0)} ms in the upgrade, ${rollbackGapMs.toFixed(0)} ms in the rollback`;
}

/** The documented steps for a release that runs without credentials. No publish fails. */
export async function protectRunningRelease(world: World): Promise<string> {
  const { cluster } = world;
  await world.clear();
  await cluster.install({ ...testValues, 'clusterAuth.mode': 'disabled' });
  await world.serving(3);
  const beganMs = performance.now();
  await rejects(cluster.upgrade({ 'clusterAuth.mode': 'enforced' }), /would lock out the pod/);
  await cluster.upgrade({ 'clusterAuth.mode': 'auto' });
  await world.serving(3);
  deepEqual((await world.protections()).bookies, false);
  await world.until('the members have closed the metadata', 60_000, async () => (await world.protections()).metadata);
  await rejects(cluster.upgrade({ 'clusterAuth.mode': 'disabled' }), /clusterAuth.mode=permissive first/);
  const oldPods = '--selector=app.kubernetes.io/component in (broker,bookie,autorecovery),!daybook/credentials';
  await world.until('the last old pod is gone', 120_000, async () => (await cluster.kubectl('get', 'pods', oldPods, '--output=name')).trim() === '');
  await cluster.upgrade({ 'clusterAuth.mode': 'auto' });
  await cluster.kubectl('wait', 'jobs', '--all', '--for=condition=Complete', '--timeout=180s');
  await world.serving(3);
  await world.whole();
  deepEqual(await world.protections(), { bookies: true, metadata: true });
  const gapMs = world.load.writer.longestGapMs(beganMs);
  await world.clear();
  return `longest pause of the writer ${gapMs.toFixed(0)} ms`;
}

/** Clients that come while brokers are replaced find one that answers. */
export async function brokerUpdate(world: World): Promise<string> {
  const { cluster, load } = world;
  const beganMs = performance.now();
  const before = load.writer.disconnects.length;
  let connections = 0;
  const headers = { connection: 'close', authorization: `Bearer ${await world.token()}` };
  await cluster.install({ ...world.values, 'broker.config.managedLedgerMaxEntriesPerLedger': 49_000 + Math.round(Math.random() * 900) });
  const isOver = world
    .until('all brokers are new', 180_000, () => world.isRolledOut())
    .finally(() => {
      connections *= -1;
    });
  while (connections >= 0) {
    const answer = await fetch(`${cluster.url}/admin/v2/brokers/health`, { headers });
    await answer.text();
    connections++;
    await pause(50);
  }
  await isOver;
  // Told to go elsewhere, or to come again in a moment.
  const rough = load.writer.disconnects.slice(before).filter((reason) => !/^1001|response: 503/.test(reason));
  if (rough.length > 0) throw new Error(`connections were broken: ${rough}`);
  await world.whole();
  return `${-connections} new connections, none refused; longest pause of the writer ${load.writer.longestGapMs(beganMs).toFixed(0)} ms`;
}
