import { parseTopicName } from '@daybook/proto';
import { errorCode, forEachOf } from '@daybook/runtime';
import { directoryErrors } from '../../cluster/policies/errors.ts';
import type { DeletePartition } from '../../common/contract/broker.ts';
import { type Requester, resultsOf, type TopicRef } from '../../common/contract/calls.ts';
import { topicErrors } from '../../common/contract/errors.ts';
import { coordinatorsTopic, transactionErrors } from '../../common/contract/transactions.ts';
import type { AdminParts } from './admin-parts.ts';

/* Each deletion reads the incarnation of its target once, so that no later step reaches a target that has been recreated. */

/** A creation may be under way when the mark is set, and a broker of the previous release ignores the mark. */
const roundsMax = 5;
/** Concurrent deletions share their metadata requests. */
const deletedAtOnceMax = 64;

/** At the owner of the topic's name. */
export function deletePartitionedHere(parts: AdminParts, { name, incarnation }: TopicRef, force: boolean, requester: Requester): Promise<void> {
  return parts.broker.partitionedTopics.delete(name, { force, incarnation }, partitionDeleter(parts, requester), requester.caller);
}

export function partitionDeleter(parts: AdminParts, requester: Requester): DeletePartition {
  return (name, incarnation) => forceDelete(parts, { name, incarnation }, 'delete', requester);
}

export async function emptyAndDeleteTenant(parts: AdminParts, tenant: string, tenantId: string, requester: Requester): Promise<void> {
  const { directory } = parts.broker;
  if (!(await directory.markForDeletion(tenant, tenantId, parts.clock.wallMs()))) throw directoryErrors.TENANT_NOT_FOUND(tenant);
  for (let round = 1; ; round++) {
    const marked = new Map<string, string>();
    for (const namespaceName of await directory.namespaces(tenant)) {
      const incarnation = await directory.incarnationOf(namespaceName);
      if ((await directory.incarnationOf(tenant)) !== tenantId) throw directoryErrors.TENANT_NOT_FOUND(tenant);
      if (incarnation !== undefined && (await directory.markForDeletion(namespaceName, incarnation, parts.clock.wallMs())))
        marked.set(namespaceName, incarnation);
    }
    for (const [namespaceName, incarnation] of marked) {
      await emptyAndDeleteNamespace(parts, namespaceName, incarnation, requester).catch((error: unknown) => {
        // Another request has deleted it.
        if (!directoryErrors.NAMESPACE_NOT_FOUND.is(error)) throw error;
      });
    }
    try {
      return await directory.deleteTenant(tenant, tenantId);
    } catch (error) {
      if (round === roundsMax || !directoryErrors.TENANT_NOT_EMPTY.is(error)) throw error;
    }
  }
}

/** A deletion that has begun is never abandoned, so this refuses one that could not end. */
export async function checkDeletable({ broker }: AdminParts, name: string): Promise<void> {
  const hasCoordinators = [coordinatorsTopic.tenant, coordinatorsTopic.namespaceName].includes(name);
  if (hasCoordinators && (await broker.partitionedTopics.find(coordinatorsTopic)) !== undefined) throw transactionErrors.COORDINATOR_TOPIC();
}

export async function liveTopics({ broker }: AdminParts, namespaceName: string, requester: Requester): Promise<string[]> {
  return resultsOf(await broker.cluster.everywhere(requester).call('liveTopics', { namespaceName }))
    .flat()
    .sort();
}

export async function emptyAndDeleteNamespace(parts: AdminParts, namespaceName: string, incarnation: string, requester: Requester): Promise<void> {
  const { directory, partitionedTopics, topics } = parts.broker;
  if (!(await directory.markForDeletion(namespaceName, incarnation, parts.clock.wallMs()))) throw directoryErrors.NAMESPACE_NOT_FOUND();
  // The topic's incarnation was read before the namespace's, so it belongs to this namespace.
  const remove = async (topic: TopicRef, call: 'delete' | 'deletePartitioned'): Promise<void> => {
    if ((await directory.incarnationOf(namespaceName)) !== incarnation) throw directoryErrors.NAMESPACE_NOT_FOUND();
    await forceDelete(parts, topic, call, requester);
  };
  for (let round = 1; ; round++) {
    for (const domain of ['persistent', 'non-persistent'] as const)
      for (const { name, topic } of await partitionedTopics.recordsIn(namespaceName, domain))
        await remove({ name, incarnation: topic.incarnation }, 'deletePartitioned');
    const names = [...(await topics.list(namespaceName)), ...(await liveTopics(parts, namespaceName, requester))];
    await forEachOf(names, deletedAtOnceMax, (full) => topics.refTo(parseTopicName(full)).then((topic) => remove(topic, 'delete'), unlessMissing));
    try {
      return await directory.deleteNamespace(namespaceName, incarnation);
    } catch (error) {
      if (round === roundsMax || !directoryErrors.NAMESPACE_NOT_EMPTY.is(error)) throw error;
    }
  }
}

function forceDelete({ broker }: AdminParts, topic: TopicRef, call: 'delete' | 'deletePartitioned', requester: Requester): Promise<void> {
  return broker.cluster.at(topic, requester).call('topic', call, { force: true }).catch(unlessMissing);
}

export function unlessMissing(error: unknown): void {
  if (errorCode(error) !== topicErrors.NOT_FOUND.code) throw error;
}
