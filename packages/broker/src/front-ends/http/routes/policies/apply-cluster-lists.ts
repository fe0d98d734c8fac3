import type { TopicName } from '@daybook/proto';
import { replicationErrors } from '../../../../features/replication/errors.ts';
import type { Call } from '../../call.ts';
import type { RouteContext } from '../base/route-context.ts';

const confirmationWaitMaxMs = 20_000;

/** Call after a change of replication clusters. Once it resolves, no broker accepts a message that a new replicator would miss. */
export async function applyClusterLists(context: RouteContext, call: Call, topic?: TopicName): Promise<void> {
  const { cluster, directory } = context.broker;
  if ((await directory.clusters()).length < 2) return;
  const brokers = cluster.everywhere(call, { timeoutMs: confirmationWaitMaxMs });
  for (const outcome of await brokers.call('applyClusters', { namespaceName: call.namespaceName(), topic: topic?.full }))
    if ('error' in outcome) throw replicationErrors.UNCONFIRMED(outcome.brokerId, (outcome.error as Error).message);
}
