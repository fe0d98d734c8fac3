import { parseTopicName, topicUrlPath } from '@daybook/proto';
import { bytesText } from '@daybook/runtime/internal';
import type { Action } from '../../common/contract/diagnosis.ts';
import type { Excess, Reason } from '../../common/contract/explanation.ts';
import type { Rule } from '../../common/contract/gate.ts';
import { type QuotaName, type QuotaValues, quotaUnits } from '../../common/contract/quotas.ts';
import type { Obstacle } from '../../features/subscriptions/base/explain.ts';
import { counted } from './findings.ts';
import type { Viewer } from './viewer.ts';

/* The REST calls that remedies offer. Each function returns none if the viewer may not make the call. */

interface Target {
  readonly topic: string;
  readonly subscription?: string | undefined;
}

/** The action's path is relative to the target. */
function on(viewer: Viewer, rule: Rule, { topic, subscription }: Target, action: Action): Action[] {
  const name = parseTopicName(topic);
  const below = subscription === undefined ? '' : `/subscription/${encodeURIComponent(subscription)}`;
  return viewer.may(rule, name, subscription) ? [{ ...action, path: `/admin/v2/${topicUrlPath(name)}${below}${action.path}` }] : [];
}

export function clearBacklog(viewer: Viewer, target: Target): Action[] {
  const effect = `Subscription ${target.subscription} skips all its unacknowledged messages, and its consumers never receive them.`;
  return on(viewer, 'consumer', target, { label: 'Clear backlog', method: 'POST', path: '/skip_all', destructive: true, effect });
}

export function deleteSubscription(viewer: Viewer, target: Target): Action[] {
  const effect = `Subscription ${target.subscription} and its backlog are deleted. The topic no longer keeps messages for it.`;
  return on(viewer, 'consumer', target, { label: 'Delete subscription', method: 'DELETE', path: '', destructive: true, effect });
}

/** The reasons that end when the consumers leave. */
export const heldByConsumers: readonly string[] = [
  'all-delivered',
  'no-permits',
  'workers-busy',
  'not-reading',
  'key-waits',
] satisfies Obstacle['kind'][];

function releaseMessages(viewer: Viewer, { topic, subscription }: Target): Action[] {
  const redelivered = 'Unacknowledged messages are delivered again, and none is lost. A worker that reconnects keeps the jobs that it is running.';
  const closes = `The connections of the consumers of ${subscription} are closed, with all else that uses them. Clients may reconnect. ${redelivered}`;
  const disconnect: Action = { label: 'Disconnect consumers', method: 'DELETE', path: '/connections', destructive: true, effect: closes };
  const unloads = `The topic is unloaded, which pauses its clients briefly. ${redelivered}`;
  return viewer.isSuperuser
    ? on(viewer, 'superuser', { topic, subscription }, disconnect)
    : on(viewer, 'topic admin', { topic }, { label: 'Redeliver messages', method: 'PUT', path: '/unload', destructive: true, effect: unloads });
}

/** Actions against one reason why a subscription waits. `partition` is where it occurs. */
export function against(viewer: Viewer, { topic, subscription, partition }: Target & { partition: string }, reason: Reason): Action[] {
  switch (reason.code as Obstacle['kind']) {
    case 'storage':
    case 'undeliverable': {
      const effect = `Subscription ${subscription} skips message ${reason.position}, and its consumers never receive it.`;
      const path = `/skip/${reason.position}`;
      return on(
        viewer,
        'consumer',
        { topic: partition, subscription },
        { label: 'Skip the message', method: 'POST', path, destructive: true, effect },
      );
    }
    case 'consumer-unacked-limit':
    case 'subscription-unacked-limit': {
      const body = Math.min(2 * Number(reason.unackedMax), 2 ** 31 - 1);
      const holder = reason.code === 'consumer-unacked-limit' ? 'Consumer' : 'Subscription';
      const effect = `Each ${holder.toLowerCase()} of the topic may hold ${counted(body, 'unacknowledged message')} instead of ${Number(reason.unackedMax).toLocaleString('en')}.`;
      const path = `/maxUnackedMessagesOn${holder}`;
      return on(
        viewer,
        'topic admin',
        { topic },
        { label: `Double the ${holder.toLowerCase()} limit`, method: 'POST', path, body, destructive: false, effect },
      );
    }
    default:
      return heldByConsumers.includes(reason.code) ? releaseMessages(viewer, { topic, subscription }) : [];
  }
}

/** `target` is a partition with a replicator's cursor. */
export function skipReplicating(viewer: Viewer, target: Target, cluster: string, position: string): Action[] {
  const effect = `Entry ${position} is never replicated to cluster ${cluster}. It stays in this cluster.`;
  return on(viewer, 'topic admin', target, { label: 'Skip the entry', method: 'POST', path: `/skip/${position}`, destructive: true, effect });
}

export function againstDeadLetters(viewer: Viewer, topic: string): Action[] {
  const moves = 'The dead letters move back to their original topic, where the subscription that failed receives them again.';
  const discards = 'Every message of the dead-letter topic is deleted.';
  return [
    ...on(viewer, 'topic admin', { topic }, { label: 'Redrive', method: 'POST', path: '/redrive', destructive: true, effect: moves }),
    ...on(viewer, 'topic admin', { topic }, { label: 'Discard', method: 'DELETE', path: '/truncate', destructive: true, effect: discards }),
  ];
}

/** `ceiling` is the topic's retention, which the quota must stay below. */
export function raiseBacklogQuota(viewer: Viewer, topic: string, { type, action: policy, limit, used }: Excess, ceiling: number): Action[] {
  const raised = Math.min(2 * Math.max(limit, used, 1), ceiling - 1);
  if (raised <= Math.max(limit, used)) return [];
  const isSize = type === 'destination_storage';
  const [from, to] = [limit, raised].map((value) => (isSize ? bytesText(value) : counted(value, 'second')));
  return on(
    viewer,
    'topic admin',
    { topic },
    {
      label: 'Raise the quota',
      method: 'POST',
      path: `/backlogQuota?backlogQuotaType=${type}`,
      body: { limitSize: isSize ? raised : -1, limitTime: isSize ? -1 : raised, policy },
      destructive: false,
      effect: `The topic's backlog quota rises from ${from} to ${to}, as a policy of the topic.`,
    },
  );
}

export function raiseTenantQuota(viewer: Viewer, tenant: string, quotas: QuotaValues, { quota, used }: { quota: QuotaName; used: number }): Action[] {
  const raised = 2 * used;
  const isSize = quota === 'maxStoredBytes';
  const [from, to] = [quotas[quota] ?? 0, raised].map((value) => (isSize ? bytesText(value) : value.toLocaleString('en')));
  const effect = `The quota ${quota} of tenant ${tenant} rises from ${from} to ${to}${isSize ? '' : ` ${quotaUnits[quota]}`}.`;
  const path = `/admin/v2/tenants/${encodeURIComponent(tenant)}/quotas`;
  return viewer.isSuperuser
    ? [{ label: 'Raise the quota', method: 'PUT', path, body: { ...quotas, [quota]: raised }, destructive: false, effect }]
    : [];
}

export function abortTransaction(viewer: Viewer, id: string): Action[] {
  const effect = `The messages of transaction ${id} are discarded, the messages that it acknowledged are redelivered, and its commit fails.`;
  const path = `/admin/v3/transactions/abortTransaction/${id.replace(':', '/')}`;
  return viewer.isSuperuser ? [{ label: 'Abort transaction', method: 'POST', path, destructive: true, effect }] : [];
}
