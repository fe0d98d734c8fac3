import { topicPath } from '@daybook/client';
import type { BookieMember } from '@daybook/metadata';
import { cliErrors } from '../../common/errors.ts';
import { bytesText, durationText, tableText } from '../../terminal/output.ts';
import { explanationText } from './explanation-text.ts';
import { jsonArgument } from './json-argument.ts';
import { pastTimeForms, pastTimeMs } from './past-time.ts';

/** One REST call as a sub-command: its words, its arguments, and what they become. */
export interface AdminCall {
  name: string;
  arguments: readonly string[];
  description: string;
  method: 'GET' | 'PUT' | 'POST' | 'DELETE';
  path(...values: string[]): string;
  body?(...values: string[]): unknown;
  /** Its value, or an empty string, follows the arguments of {@link body}. */
  option?: { flags: string; description: string };
  hasForce?: boolean;
  /** It discards the unconsumed messages of the topic or subscription that its arguments name. */
  discards?: boolean;
  /** The path below the topic that does the same for a partitioned topic. */
  partitioned?: string;
  /** Folds the partitions in a response into their topics. */
  merged?(response: unknown): unknown;
  /** For people, in place of JSON. */
  text?(answer: unknown): string;
  /** What the group does when no command of it is named. */
  isDefault?: boolean;
}

const encode = encodeURIComponent;
export const topic = (name: string): string => topicPath(name);
export const namespace = (name: string): string => {
  const parts = name.split('/');
  if (parts.length !== 2 || parts.some((part) => part === '')) throw cliErrors.USAGE(`"${name}" is not a namespace: expected TENANT/NAMESPACE`);
  return parts.map(encode).join('/');
};

const clusterPath = (cluster = ''): string => `clusters/${encode(cluster)}`;

/** The commands that show and replace one list of clusters. */
function clusterListCalls(name: string, argument: string, what: string, path: (target: string) => string, showQuery = ''): AdminCall[] {
  return [
    { name, arguments: [argument], description: `list ${what}`, method: 'GET', path: (target = '') => path(target) + showQuery },
    {
      name: `set-${name}`,
      arguments: [argument, '<clusters>'],
      description: `replace ${what}, comma-separated and including this one`,
      method: 'POST',
      path: (target = '') => path(target),
      body: (_target, clusters) => list(clusters),
    },
  ];
}

const quotasPath = (tenant = ''): string => `tenants/${encode(tenant)}/quotas`;

export const groups: Readonly<Record<string, { description: string; calls: readonly AdminCall[] }>> = {
  clusters: {
    description: 'Manage the clusters of geo-replication (docs/geo-replication.md).',
    calls: [
      { name: 'list', arguments: [], description: 'list clusters', method: 'GET', path: () => 'clusters' },
      { name: 'get', arguments: ['<cluster>'], description: 'show a cluster, without its secrets', method: 'GET', path: clusterPath },
      { name: 'delete', arguments: ['<cluster>'], description: 'delete a cluster that no tenant may use', method: 'DELETE', path: clusterPath },
    ],
  },
  tenants: {
    description: 'Manage tenants.',
    calls: [
      { name: 'list', arguments: [], description: 'list tenants', method: 'GET', path: () => 'tenants' },
      { name: 'get', arguments: ['<tenant>'], description: 'show a tenant', method: 'GET', path: (t) => `tenants/${encode(t ?? '')}` },
      {
        name: 'create',
        arguments: ['<tenant>', '<clusters>'],
        description: 'create a tenant with its allowed clusters, comma-separated',
        method: 'PUT',
        path: (t) => `tenants/${encode(t ?? '')}`,
        option: { flags: '-r, --admin-roles <roles>', description: 'the roles that administer the tenant, comma-separated' },
        body: (_t, clusters, roles) => ({ adminRoles: list(roles), allowedClusters: list(clusters) }),
      },
      { name: 'delete', arguments: ['<tenant>'], description: 'delete an empty tenant', method: 'DELETE', path: (t) => `tenants/${encode(t ?? '')}` },
      { name: 'quotas', arguments: ['<tenant>'], description: 'show the quotas of a tenant', method: 'GET', path: quotasPath },
      {
        name: 'set-quotas',
        arguments: ['<tenant>', '<quotas>'],
        description: 'replace all quotas of a tenant: JSON such as {"maxTopics":100}, or file:PATH',
        method: 'PUT',
        path: quotasPath,
        body: (_t, quotas) => jsonArgument(quotas ?? '', 'the quotas'),
      },
      { name: 'remove-quotas', arguments: ['<tenant>'], description: 'remove all quotas of a tenant', method: 'DELETE', path: quotasPath },
      {
        name: 'usage',
        arguments: ['<tenant>'],
        description: 'show what a tenant uses of each quota',
        method: 'GET',
        path: (t) => `tenants/${encode(t ?? '')}/usage`,
        text: usageText,
      },
    ],
  },
  namespaces: {
    description: 'Manage namespaces.',
    calls: [
      {
        name: 'list',
        arguments: ['<tenant>'],
        description: 'list namespaces of a tenant',
        method: 'GET',
        path: (t) => `namespaces/${encode(t ?? '')}`,
      },
      {
        name: 'get',
        arguments: ['<namespace>'],
        description: 'show the policies of a namespace',
        method: 'GET',
        path: (n) => `namespaces/${namespace(n ?? '')}`,
      },
      {
        name: 'create',
        arguments: ['<namespace>'],
        description: 'create TENANT/NAMESPACE',
        method: 'PUT',
        path: (n) => `namespaces/${namespace(n ?? '')}`,
        option: { flags: '--clusters <clusters>', description: 'the clusters to replicate it to, comma-separated and including this one' },
        body: (_n, clusters) => (clusters ? { replication_clusters: list(clusters) } : undefined),
      },
      ...clusterListCalls(
        'clusters',
        '<namespace>',
        'the clusters that a namespace is replicated to',
        (n) => `namespaces/${namespace(n)}/replication`,
      ),
      ...clusterListCalls(
        'allowed-clusters',
        '<namespace>',
        'the clusters that its lists may name',
        (n) => `namespaces/${namespace(n)}/allowedClusters`,
      ),
      {
        name: 'delete',
        arguments: ['<namespace>'],
        description: 'delete an empty namespace',
        method: 'DELETE',
        path: (n) => `namespaces/${namespace(n ?? '')}`,
      },
    ],
  },
  topics: {
    description: 'Manage topics.',
    calls: [
      {
        name: 'list',
        arguments: ['<namespace>'],
        description: 'list the topics of TENANT/NAMESPACE',
        method: 'GET',
        path: (n) => `persistent/${namespace(n ?? '')}`,
        merged: (names) => [...new Set((names as string[]).map((name) => name.replace(/-partition-\d+$/, '')))],
      },
      { name: 'create', arguments: ['<topic>'], description: 'create a topic', method: 'PUT', path: (t) => topic(t ?? '') },
      {
        name: 'delete',
        arguments: ['<topic>'],
        description: 'delete a topic with all its partitions',
        method: 'DELETE',
        path: (t) => topic(t ?? ''),
        partitioned: 'partitions',
        hasForce: true,
        discards: true,
      },
      {
        name: 'stats',
        arguments: ['<topic>'],
        description: 'print rates, backlog, producers and consumers as JSON',
        method: 'GET',
        path: (t) => `${topic(t ?? '')}/stats`,
        partitioned: 'partitioned-stats',
      },
      {
        name: 'internal-stats',
        arguments: ['<topic>'],
        description: 'print ledgers and cursors as JSON',
        method: 'GET',
        path: (t) => `${topic(t ?? '')}/internalStats`,
        partitioned: 'partitioned-internalStats',
      },
      {
        name: 'show',
        arguments: ['<topic>'],
        description: 'summarize producers and subscriptions',
        method: 'GET',
        path: (t) => `${topic(t ?? '')}/stats`,
        partitioned: 'partitioned-stats',
        text: topicText,
      },
      {
        name: 'create-partitioned',
        arguments: ['<topic>', '<partitions>'],
        description: 'create a partitioned topic',
        method: 'PUT',
        path: (t) => `${topic(t ?? '')}/partitions`,
        body: (_t, partitions) => partitionCount(partitions),
      },
      {
        name: 'grow',
        arguments: ['<topic>', '<partitions>'],
        description: 'increase the number of partitions to this total',
        method: 'POST',
        path: (t) => `${topic(t ?? '')}/partitions`,
        body: (_t, partitions) => partitionCount(partitions),
      },
      ...clusterListCalls('clusters', '<topic>', 'the clusters that a topic is replicated to', (t) => `${topic(t)}/replication`, '?applied=true'),
      {
        name: 'remove-clusters',
        arguments: ['<topic>'],
        description: "replicate a topic to its namespace's clusters again",
        method: 'DELETE',
        path: (t) => `${topic(t ?? '')}/replication`,
      },
      {
        name: 'terminate',
        arguments: ['<topic>'],
        description: 'permanently stop accepting messages',
        method: 'POST',
        path: (t) => `${topic(t ?? '')}/terminate`,
        partitioned: 'terminate/partitions',
      },
      {
        name: 'compact',
        arguments: ['<topic>'],
        description: 'start compaction, which keeps the latest message of each key',
        method: 'PUT',
        path: (t) => `${topic(t ?? '')}/compaction`,
      },
      {
        name: 'unload',
        arguments: ['<topic>'],
        description: 'unload a topic; clients reconnect automatically',
        method: 'PUT',
        path: (t) => `${topic(t ?? '')}/unload`,
      },
    ],
  },
  subscriptions: {
    description: 'Manage subscriptions.',
    calls: [
      { name: 'list', arguments: ['<topic>'], description: 'list subscriptions', method: 'GET', path: (t) => `${topic(t ?? '')}/subscriptions` },
      {
        name: 'show',
        arguments: ['<topic>'],
        description: 'show backlog, consumers and what blocks delivery',
        method: 'GET',
        path: (t) => `${topic(t ?? '')}/stats`,
        partitioned: 'partitioned-stats',
        text: (stats) => subscriptionsText(stats as TopicStats),
        isDefault: true,
      },
      {
        name: 'create',
        arguments: ['<topic>', '<subscription>', '[position]'],
        description:
          "create a subscription at `latest`, `earliest` or a message id; by default at `latest`, or with the waiting messages if it is the topic's first",
        method: 'PUT',
        path: (t, s) => `${topic(t ?? '')}/subscription/${encode(s ?? '')}`,
        body: (_t, _s, position) => (position !== undefined && /^(earliest|latest)$/i.test(position) ? position.toLowerCase() : position),
      },
      {
        name: 'replay',
        arguments: ['<topic>', '<subscription>', '<time>'],
        description: `deliver the stored messages since a time again, and keep the backlog: ${pastTimeForms}`,
        method: 'POST',
        path: (t, s, time) => `${topic(t ?? '')}/subscription/${encode(s ?? '')}/replay?timestamp=${pastTimeMs(time ?? '')}`,
      },
      {
        name: 'clear-backlog',
        arguments: ['<topic>', '<subscription>'],
        description: 'acknowledge all messages of a subscription without delivering them',
        method: 'POST',
        path: (t, s) => `${topic(t ?? '')}/subscription/${encode(s ?? '')}/skip_all`,
        discards: true,
      },
      {
        name: 'set-replicated',
        arguments: ['<topic>', '<subscription>', '<true|false>'],
        description: "keep a subscription's position in step in all clusters of its topic, or stop that",
        method: 'POST',
        path: (t, s) => `${topic(t ?? '')}/subscription/${encode(s ?? '')}/replicatedSubscriptionStatus`,
        body: (_t, _s, value) => (value === 'true' || value === 'false' ? value === 'true' : value),
      },
      {
        name: 'delete',
        arguments: ['<topic>', '<subscription>'],
        description: 'delete a subscription',
        method: 'DELETE',
        path: (t, s) => `${topic(t ?? '')}/subscription/${encode(s ?? '')}`,
        hasForce: true,
        discards: true,
      },
    ],
  },
  explain: {
    description: 'Diagnose a stalled topic, subscription or ledger.',
    calls: [
      {
        name: 'topic',
        arguments: ['<topic>'],
        description: 'show what blocks producers and subscriptions',
        method: 'GET',
        path: (t) => `${topic(t ?? '')}/explain`,
        text: explanationText,
      },
      {
        name: 'subscription',
        arguments: ['<topic>', '<subscription>'],
        description: 'show why a subscription receives no messages',
        method: 'GET',
        path: (t, s) => `${topic(t ?? '')}/subscription/${encode(s ?? '')}/explain`,
        text: explanationText,
      },
      {
        name: 'ledger',
        arguments: ['<ledger>'],
        description: 'show whether a ledger is readable and writable, and which bookies are down',
        method: 'GET',
        path: (l) => `ledgers/${encode(l ?? '')}/explain`,
        text: explanationText,
      },
    ],
  },
  brokers: {
    description: 'Inspect brokers.',
    calls: [
      { name: 'list', arguments: [], description: 'list active brokers', method: 'GET', path: () => 'brokers' },
      { name: 'health', arguments: [], description: 'publish and read back a message; prints ok', method: 'GET', path: () => 'brokers/health' },
    ],
  },
  bookies: {
    description: 'Inspect and rebalance bookies.',
    calls: [
      {
        name: 'members',
        arguments: [],
        description: 'list all bookies with their state and decommissioning progress',
        method: 'GET',
        path: () => 'bookies/members',
        text: (members) => membersText(members as readonly BookieMember[]),
        isDefault: true,
      },
      { name: 'list', arguments: [], description: 'list available bookies', method: 'GET', path: () => 'bookies/all' },
    ],
  },
};

export function list(text = ''): string[] {
  return text
    .split(',')
    .map((item) => item.trim())
    .filter((item) => item !== '');
}

function partitionCount(text = ''): number {
  if (!/^\d+$/.test(text.trim())) throw cliErrors.USAGE(`the number of partitions must be a whole number, not "${text}"`);
  return Number(text);
}

function membersText(members: readonly BookieMember[]): string {
  const rows = members.map(({ bookieId, state, address, ledgersLeft, remainingMs, heldUpBy }) => ({
    bookie: bookieId,
    state,
    address,
    'ledgers left': ledgersLeft,
    'time to go': remainingMs === undefined ? undefined : durationText(remainingMs),
    'held up by': heldUpBy,
  }));
  return tableText(rows, 'no bookie has joined the cluster yet');
}

function usageText(answer: unknown): string {
  const rows = Object.entries(answer as Record<string, { used: number; limit: number }>).map(([quota, { used, limit }]) => {
    const text = quota.endsWith('Bytes') ? bytesText : String;
    // The average can be far below a rate that is delaying clients now, or above one that was just set.
    if (quota.includes('Rate')) return { quota, used: `${text(used)}/s (1 min average)`, limit: limit === 0 ? 'none' : `${text(limit)}/s` };
    return { quota, used: text(used), limit: limit === 0 ? 'none' : text(limit), reached: limit > 0 && used >= limit ? 'yes' : 'no' };
  });
  return tableText(rows, 'no quotas');
}

interface TopicStats {
  readonly msgRateIn: number;
  readonly msgRateOut: number;
  readonly storageSize: number;
  readonly offloadedStorageSize: number;
  readonly publishers: readonly { readonly producerName: string; readonly address: string; readonly msgRateIn: number }[];
  readonly subscriptions: Readonly<
    Record<
      string,
      { type: string; msgBacklog: number; backlogMessages?: number; unackedMessages: number; consumers: readonly unknown[]; reason?: string }
    >
  >;
}

function subscriptionsText({ subscriptions }: TopicStats): string {
  const rows = Object.entries(subscriptions).map(
    ([subscription, { type, msgBacklog, backlogMessages = msgBacklog, unackedMessages, consumers, reason }]) => ({
      subscription,
      type,
      backlog: backlogMessages,
      unacknowledged: unackedMessages,
      consumers: consumers.length,
      'waits for': reason,
    }),
  );
  return tableText(rows, 'no subscriptions');
}

function topicText(answer: unknown): string {
  const stats = answer as TopicStats;
  const offloaded = stats.offloadedStorageSize > 0 ? ` (${bytesText(stats.offloadedStorageSize)} offloaded)` : '';
  const rates = `${stats.msgRateIn.toFixed(1)} messages/s in, ${stats.msgRateOut.toFixed(1)} out, ${bytesText(stats.storageSize)} stored${offloaded}`;
  const producers = stats.publishers.map(({ producerName, address, msgRateIn }) => ({
    producer: producerName,
    address,
    'messages/s': msgRateIn.toFixed(1),
  }));
  return [rates, tableText(producers, 'no producer is connected'), subscriptionsText(stats)].join('\n\n');
}
