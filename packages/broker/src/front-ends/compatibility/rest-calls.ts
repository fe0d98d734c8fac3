import { parseTopicName, topicUrlPath } from '@daybook/proto';
import type { Action, BrokerCalls, NamespacePart, TopicCalls } from '../../common/contract/admin-calls.js';
import type { BodyOf, CallRequest, Requester } from '../../common/contract/calls.js';
import { topicErrors } from '../../common/contract/errors.js';
import type { Caller } from '../../common/contract/topic.js';
import type { TopicStats } from '../../common/contract/topic-stats.js';
import { statusOf } from '../shared/error-mapping.js';
import { type ForwardedCall, type Forwarder, forwardedHeader, textOfDone, unlessOwnerDead } from '../shared/forward.js';

/* Below feature level 5, the services `topic` and `broker` use the REST routes that every release has. */

type Send = <T>(method: string, path: string, body?: unknown) => Promise<T>;
type ByRest<Calls> = { [N in keyof Calls]: (body: BodyOf<Calls[N]>) => Promise<unknown> };

/** For a request that a front end has authorized. An older broker authorizes its part again. */
export function requesterOf(
  { forwarder }: { forwarder: Forwarder },
  { headers: given, identity, caller }: Pick<ForwardedCall, 'headers' | 'identity'> & { caller?: Caller },
): Requester {
  const { [forwardedHeader]: through, 'content-encoding': _encoding, ...headers } = given;
  const callOlder = (brokerId: string, { service, name, body, topic }: CallRequest): Promise<unknown> => {
    const base = service === 'topic' ? `/admin/v2/${topicUrlPath(parseTopicName(topic))}` : '/admin/v2';
    const send: Send = async (method, path, json) => {
      const bytes = Buffer.from(json === undefined ? '' : JSON.stringify(json));
      const request = { method, url: base + path, headers: { ...headers, 'content-type': 'application/json' }, body: bytes, identity };
      return JSON.parse((await textOfDone(await forwarder.rest(request, brokerId).catch(unlessOwnerDead))) || 'null');
    };
    return ((service === 'topic' ? topicCalls(send) : brokerCalls(send))[name as never] as (body: unknown) => Promise<unknown>)(body);
  };
  return { caller, callOlder, isForwarded: through !== undefined };
}

function topicCalls(send: Send): ByRest<Omit<TopicCalls, 'storedSends' | 'prepareDeletion'>> {
  return {
    async check({ action }) {
      if (action.kind !== 'unsubscribe' || action.isForced) return null;
      const { subscriptions } = await send<TopicStats>('GET', '/stats');
      if (new Map(Object.entries(subscriptions)).get(action.subscription)?.consumers.length) throw topicErrors.SUBSCRIPTION_IN_USE();
      return null;
    },
    apply: ({ action }) => applyByRest(send, action),
    async connectionsCount() {
      const { publishers, subscriptions, replication } = await send<TopicStats>('GET', '/stats');
      const inbound = Object.values(replication).filter(({ inboundConnection }) => inboundConnection !== undefined);
      return [...publishers, ...inbound, ...Object.values(subscriptions).flatMap(({ consumers }) => consumers)].length;
    },
    isUsedBy: async () => null,
    recordUse: async () => undefined,
    // Release 0.2.0 cannot tell.
    lastSequenceIds: () => send('GET', '/internal/sequenceIds').catch((error: unknown) => (statusOf(error) === 405 ? {} : Promise.reject(error))),
    delete: ({ force }) => send('DELETE', `?force=${force}`),
    deletePartitioned: ({ force }) => send('DELETE', `/partitions?force=${force}`),
  };
}

function applyByRest(send: Send, action: Action): Promise<unknown> {
  const name = 'subscription' in action ? action.subscription : undefined;
  const path = name === undefined ? '/all_subscription' : `/subscription/${encodeURIComponent(name)}`;
  switch (action.kind) {
    case 'subscribe': {
      const { initial, isReplicated, properties } = action;
      const named = { earliest: { ledgerId: -1, entryId: -1 }, latest: {} };
      const start =
        typeof initial === 'string'
          ? named[initial]
          : { ...initial.position, batchIndexes: undefined, batchIndex: initial.position.batchIndexes?.[0], excluded: !initial.isInclusive };
      return send(
        'PUT',
        `${path}?replicated=${isReplicated}`,
        properties || typeof initial === 'object' ? { ...start, properties: properties && Object.fromEntries(properties) } : initial,
      );
    }
    case 'annotate':
      return action.properties === undefined
        ? send('POST', `${path}/replicatedSubscriptionStatus`, action.isReplicated)
        : send('PUT', `${path}/properties`, Object.fromEntries(action.properties));
    case 'unsubscribe':
      return send('DELETE', `${path}?force=${action.isForced}`);
    case 'seek':
      return send('POST', `${path}/resetcursor/${BigInt(action.publishTimeMs)}`);
    case 'skip':
      return send('POST', `${path}/skip_all`);
    case 'expire':
      return send('POST', `${path}/expireMessages/${action.ageSeconds}`);
    case 'truncate':
      return send('DELETE', '/truncate');
    case 'terminate':
      return send('POST', '/terminate');
  }
}

function brokerCalls(send: Send): ByRest<BrokerCalls> {
  const pathOf = ({ namespaceName, bundle }: NamespacePart): string => `/namespaces/${namespaceName}${bundle === undefined ? '' : `/${bundle}`}`;
  const below = (subscription: string | undefined): string => (subscription === undefined ? '' : `/${encodeURIComponent(subscription)}`);
  return {
    liveTopics: ({ namespaceName }) => send('GET', `/non-persistent/${namespaceName}`),
    refreshPolicies: ({ topic }) => send('POST', `/${topicUrlPath(parseTopicName(topic))}/internal/refreshPolicies`),
    applyClusters: ({ topic, ...part }) =>
      send('POST', `${pathOf(part)}/internal/applyClusters${topic === undefined ? '' : `?topic=${encodeURIComponent(parseTopicName(topic).local)}`}`),
    usage: ({ tenant }) => send('GET', `/tenants/${encodeURIComponent(tenant)}/internal/usage`),
    unload: (part) => send('PUT', `${pathOf(part)}/unload`),
    clearBacklog: (part) => send('POST', `${pathOf(part)}/clearBacklog${below(part.subscription)}`),
    unsubscribe: async (part) => (part.isCheck ? null : send('POST', `${pathOf(part)}/unsubscribe${below(part.subscription)}`)),
  };
}
