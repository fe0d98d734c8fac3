import { metadataErrors } from '@daybook/metadata';
import { parseTopicName, type TopicName, topicUrlPath } from '@daybook/proto';
import type { SessionScope } from '../../contract/broker.js';
import { Refused, statusOf } from '../../front-end/error-mapping.js';
import { textOfDone } from '../../front-end/forward.js';
import { liveTopics } from '../../front-end/lookups.js';
import { directoryErrors } from '../../policies/errors.js';
import { type Answer, noContent } from '../answer.js';
import type { Call } from '../call.js';
import { forPartition } from './each-partition.js';
import { onOwner, type RouteContext } from './route-context.js';

/** Connected clients can create topics while a namespace is being emptied. */
const roundsMax = 3;

/** Refuses `?force=true` unless the broker setting allows it. */
export async function checkForceAllowed({ broker }: RouteContext, kind: 'Namespace' | 'Tenant'): Promise<void> {
  if (await broker.settings.isEnabled(`forceDelete${kind}Allowed`)) return;
  throw new Refused(405, `Broker doesn't allow forced deletion of ${kind.toLowerCase()}s: enable the setting forceDelete${kind}Allowed`);
}

/** Deletes a tenant with all its namespaces. */
export function forceDeleteTenant(context: RouteContext, call: Call, tenant: string): Promise<void> {
  const { broker } = context;
  return broker.inOneSession(async (scope) => {
    const namespaces = await broker.directory.namespaces(tenant);
    if (namespaces.length > 0) await checkForceAllowed(context, 'Namespace');
    for (const namespaceName of namespaces) await deleteNamespace(context, call, namespaceName, scope);
    checkSession(scope);
    await broker.directory.deleteTenant(tenant);
  });
}

/** Deletes a namespace with all its topics. After a failure, the remaining topics are intact and the call can be repeated. */
export function forceDeleteNamespace(context: RouteContext, call: Call, namespaceName: string): Promise<void> {
  return context.broker.inOneSession((scope) => deleteNamespace(context, call, namespaceName, scope));
}

async function deleteNamespace(context: RouteContext, call: Call, namespaceName: string, scope: SessionScope): Promise<void> {
  const { directory, partitionedTopics, topics } = context.broker;
  for (let round = 1; ; round++) {
    for (const domain of ['persistent', 'non-persistent'] as const)
      for (const full of await partitionedTopics.list(namespaceName, domain))
        await forceDeletePartitioned(context, call, parseTopicName(full), scope);
    for (const full of [...(await topics.list(namespaceName)), ...(await liveTopics(context, call, namespaceName))])
      await forceDeleteTopic(context, call, parseTopicName(full), scope);
    checkSession(scope);
    try {
      return await directory.deleteNamespace(namespaceName);
    } catch (error) {
      if (round === roundsMax || !directoryErrors.NAMESPACE_NOT_EMPTY.is(error)) throw error;
    }
  }
}

/** Deletes a plain topic or a partition at its broker, even if it is in use. */
export function forceDeleteTopic(context: RouteContext, call: Call, name: TopicName, scope: SessionScope): Promise<void> {
  return deleteAtOwner(context, call, { name, below: '', scope }, () => context.broker.topics.delete(name, { force: true }, call.caller));
}

function forceDeletePartitioned(context: RouteContext, call: Call, name: TopicName, scope: SessionScope): Promise<void> {
  return deleteAtOwner(context, call, { name, below: '/partitions', scope }, () =>
    context.broker.partitionedTopics.delete(name, { force: true }, (partition) => forceDeleteTopic(context, call, partition, scope), call.caller),
  );
}

async function deleteAtOwner(
  context: RouteContext,
  call: Call,
  { name, below, scope }: { name: TopicName; below: string; scope: SessionScope },
  deleteHere: () => Promise<void>,
): Promise<void> {
  const url = `/admin/v2/${topicUrlPath(name)}${below}?force=true`;
  const onward = { ...forPartition(call, name), method: 'DELETE', url, body: Buffer.alloc(0) };
  const act = (): Promise<Answer> => deleteHere().then(() => noContent);
  try {
    await textOfDone(await onOwner(context, onward, name, act, () => checkSession(scope)));
  } catch (error) {
    // It was never used, or is already deleted.
    if (statusOf(error) !== 404) throw error;
  }
}

/** In a later session, another broker may have finished the deletion, and the name may be in use again. */
function checkSession({ session }: SessionScope): void {
  if (session === 'lost') throw metadataErrors.UNAVAILABLE('the session was lost');
}
