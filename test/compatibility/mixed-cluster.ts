import { withoutZooKeeper } from '@daybook/runtime/testing';
import { Cluster } from '../cluster/cluster.ts';
import type { Member } from '../cluster/member.ts';
import { until } from '../cluster/processes.ts';
import { missingHistory } from './releases.ts';

function get({ url }: Member, path: string): Promise<Response> {
  return fetch(url + path, { signal: AbortSignal.timeout(10_000) });
}

async function isReady(member: Member): Promise<boolean> {
  return (await get(member, '/readyz').catch(() => undefined))?.ok === true;
}

export async function untilFeatureLevel(member: Member, level: number): Promise<void> {
  const line = `\ndaybook_cluster_feature_level ${level}\n`;
  await until(`feature level ${level}`, 30_000, async () => (await (await get(member, '/metrics')).text()).includes(line));
}

export function clusterTestOptions(release: string): { timeout: number; skip: string | false } {
  return { timeout: 400_000, skip: withoutZooKeeper || missingHistory(release) };
}

/** Adds three bookies with autorecovery and two brokers, with flags that every release understands. */
export async function planMembers(cluster: Cluster, metadata: string): Promise<void> {
  const flags = ['--host', '127.0.0.1'];
  for (const name of ['bookie-1', 'bookie-2', 'bookie-3']) {
    await cluster.addBookie({ name, metadata, isReady, flags: [...flags, '--bookie-id', name], settings: { autoRecoveryDaemonEnabled: true } });
  }
  while (cluster.brokers.length < 2) await cluster.addBroker({ metadata, isReady, flags });
}

/** Starts ZooKeeper and a whole cluster from the checkout at `root`. */
export async function startCluster(t: { teardown(task: () => Promise<void>): void }, root: string): Promise<Cluster> {
  const cluster = new Cluster();
  t.teardown(() => cluster.end());
  await cluster.startZooKeeper();
  await planMembers(cluster, cluster.metadata);
  for (const members of [cluster.bookies, cluster.brokers]) await Promise.all(members.map((member) => member.start(root)));
  return cluster;
}
