import { type TopicName, topicUrlPath } from '@daybook/proto';
import type { Clock } from '@daybook/runtime';
import type { StoredDirectory } from '../../../cluster/policies/directory.ts';
import type { MigrationTarget } from '../../../common/contract/cluster-migration.ts';
import { callRemoteAdmin, refusalIn } from './remote-admin.ts';

export interface RemoteSubscription {
  readonly target: MigrationTarget;
  readonly topic: TopicName;
  readonly subscription: string;
  readonly stop: AbortSignal;
}

const earliest = { ledgerId: -1, entryId: -1, partitionIndex: -1 };

/** Creates a subscription in the cluster that clients migrate to. A cluster record with the same REST address supplies the credentials. */
export async function createRemoteSubscription(
  clock: Clock,
  directory: Pick<StoredDirectory, 'clusters' | 'cluster'>,
  { target, topic, subscription, stop }: RemoteSubscription,
): Promise<void> {
  const records = await Promise.all((await directory.clusters()).map((cluster) => directory.cluster(cluster)));
  const fields = ['serviceUrl', 'serviceUrlTls'] as const;
  const record = records.find((one) => fields.some((field) => target[field] !== undefined && one?.[field] === target[field]));
  const path = `${topicUrlPath(topic)}/subscription/${encodeURIComponent(subscription)}`;
  const response = await callRemoteAdmin(clock, 'to migrate to', record ?? target, { method: 'PUT', path, body: earliest, stop });
  if (response.status >= 300 && response.status !== 409) throw refusalIn(response, 'create it');
}
