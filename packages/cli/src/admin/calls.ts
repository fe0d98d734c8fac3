import { topicPath } from '@daybook/client';
import type { BookieMember } from '@daybook/metadata';
import { cliErrors } from '../errors.js';
import type { Admin } from '../partitions.js';
import { bytesText, durationText, tableText } from '../shell/output.js';
import { explanationText } from './explanation-text.js';

/** One REST call as a sub-command: its words, its arguments, and what they become. */
export interface AdminCall {
  name: string;
  arguments: readonly string[];
  description: string;
  method: 'GET' | 'PUT' | 'POST' | 'DELETE';
  path(...values: string[]): string;
  body?(...values: string[]): unknown;
  hasForce?: boolean;
  /** The path below the topic that does the same for a partitioned topic. */
  partitioned?: string;
  /** Folds the partitions in a response into their topics. */
  merged?(response: unknown): unknown;
  /** Throws if the call would succeed without doing anything. */
  check?(admin: Admin, ...values: string[]): Promise<void>;
  /** For people, in place of JSON. */
  text?(answer: unknown): string;
  /** What the group does when no command of it is named. */
  isDefault?: boolean;
}

const encode = encodeURIComponent;
export const topic = (name: string): string => topicPath(name);
export const namespace = (name: string): string => {
  const parts = name.split('/');
  if (parts.length !== 2 || parts.some((part) => part === '')) throw cliErrors.USAGE(`"${name}" is not a namespace: write TENANT/NAMESPACE`);
  return parts.map(encode).join('/');
};

export const groups: Readonly<Record<string, { description: string; calls: readonly AdminCall[] }>> = {
  clusters: {
    description: 'clusters this one knows of',
    calls: [
      { name: 'list', arguments: [], description: 'names of all clusters', method: 'GET', path: () => 'clusters' },
      { name: 'get', arguments: ['<cluster>'], description: 'addresses of a cluster', method: 'GET', path: (c) => `clusters/${encode(c ?? '')}` },
    ],
  },
  tenants: {
    description: 'tenants',
    calls: [
      { name: 'list', arguments: [], description: 'names of all tenants', method: 'GET', path: () => 'tenants' },
      { name: 'get', arguments: ['<tenant>'], description: 'its settings', method: 'GET', path: (t) => `tenants/${encode(t ?? '')}` },
      {
        name: 'create',
        arguments: ['<tenant>', '<clusters>'],
        description: 'make a tenant; clusters it may use, comma-separated',
        method: 'PUT',
        path: (t) => `tenants/${encode(t ?? '')}`,
        body: (_t, clusters) => ({ adminRoles: [], allowedClusters: list(clusters) }),
      },
      { name: 'delete', arguments: ['<tenant>'], description: 'remove an empty tenant', method: 'DELETE', path: (t) => `tenants/${encode(t ?? '')}` },
    ],
  },
  namespaces: {
    description: 'namespaces of a tenant',
    calls: [
      { name: 'list', arguments: ['<tenant>'], description: 'namespaces of a tenant', method: 'GET', path: (t) => `namespaces/${encode(t ?? '')}` },
      { name: 'get', arguments: ['<namespace>'], description: 'its policies', method: 'GET', path: (n) => `namespaces/${namespace(n ?? '')}` },
      {
        name: 'create',
        arguments: ['<namespace>'],
        description: 'make TENANT/NAMESPACE',
        method: 'PUT',
        path: (n) => `namespaces/${namespace(n ?? '')}`,
      },
      {
        name: 'delete',
        arguments: ['<namespace>'],
        description: 'remove an empty one',
        method: 'DELETE',
        path: (n) => `namespaces/${namespace(n ?? '')}`,
      },
    ],
  },
  permissions: {
    description: 'who may do what in a namespace',
    calls: [
      {
        name: 'list',
        arguments: ['<namespace>'],
        description: 'what each role may do',
        method: 'GET',
        path: (n) => `namespaces/${namespace(n ?? '')}/permissions`,
      },
      {
        name: 'grant',
        arguments: ['<namespace>', '<role>', '<actions>'],
        description: 'say what a role may do, comma-separated: produce,consume',
        method: 'POST',
        path: (n, role) => `namespaces/${namespace(n ?? '')}/permissions/${encode(role ?? '')}`,
        body: (_n, _role, actions) => list(actions),
      },
      {
        name: 'revoke',
        arguments: ['<namespace>', '<role>'],
        description: 'revoke all namespace permissions of a role',
        check: checkGranted,
        method: 'DELETE',
        path: (n, role) => `namespaces/${namespace(n ?? '')}/permissions/${encode(role ?? '')}`,
      },
    ],
  },
  topics: {
    description: 'topics',
    calls: [
      {
        name: 'list',
        arguments: ['<namespace>'],
        description: 'topics of TENANT/NAMESPACE',
        method: 'GET',
        path: (n) => `persistent/${namespace(n ?? '')}`,
        merged: (names) => [...new Set((names as string[]).map((name) => name.replace(/-partition-\d+$/, '')))],
      },
      { name: 'create', arguments: ['<topic>'], description: 'make a topic', method: 'PUT', path: (t) => topic(t ?? '') },
      {
        name: 'delete',
        arguments: ['<topic>'],
        description: 'remove a topic',
        method: 'DELETE',
        path: (t) => topic(t ?? ''),
        partitioned: 'partitions',
        hasForce: true,
      },
      {
        name: 'stats',
        arguments: ['<topic>'],
        description: 'rates, backlog, producers, consumers',
        method: 'GET',
        path: (t) => `${topic(t ?? '')}/stats`,
        partitioned: 'partitioned-stats',
      },
      {
        name: 'internal-stats',
        arguments: ['<topic>'],
        description: 'ledgers and cursors',
        method: 'GET',
        path: (t) => `${topic(t ?? '')}/internalStats`,
        partitioned: 'partitioned-internalStats',
      },
      {
        name: 'show',
        arguments: ['<topic>'],
        description: 'its producers, subscriptions and what they wait for, in short',
        method: 'GET',
        path: (t) => `${topic(t ?? '')}/stats`,
        partitioned: 'partitioned-stats',
        text: topicText,
      },
      {
        name: 'create-partitioned',
        arguments: ['<topic>', '<partitions>'],
        description: 'make a topic that is divided into so many',
        method: 'PUT',
        path: (t) => `${topic(t ?? '')}/partitions`,
        body: (_t, partitions) => partitionCount(partitions),
      },
      {
        name: 'grow',
        arguments: ['<topic>', '<partitions>'],
        description: 'divide it into more',
        method: 'POST',
        path: (t) => `${topic(t ?? '')}/partitions`,
        body: (_t, partitions) => partitionCount(partitions),
      },
      {
        name: 'terminate',
        arguments: ['<topic>'],
        description: 'take no more messages, for good',
        method: 'POST',
        path: (t) => `${topic(t ?? '')}/terminate`,
        partitioned: 'terminate/partitions',
      },
      {
        name: 'compact',
        arguments: ['<topic>'],
        description: 'keep the last message of each key beside it',
        method: 'PUT',
        path: (t) => `${topic(t ?? '')}/compaction`,
      },
      {
        name: 'unload',
        arguments: ['<topic>'],
        description: 'let go of it, so that it is loaded anew',
        method: 'PUT',
        path: (t) => `${topic(t ?? '')}/unload`,
      },
    ],
  },
  subscriptions: {
    description: 'subscriptions of a topic',
    calls: [
      { name: 'list', arguments: ['<topic>'], description: 'names', method: 'GET', path: (t) => `${topic(t ?? '')}/subscriptions` },
      {
        name: 'show',
        arguments: ['<topic>'],
        description: 'backlog, consumers, and what each waits for',
        method: 'GET',
        path: (t) => `${topic(t ?? '')}/stats`,
        partitioned: 'partitioned-stats',
        text: (stats) => subscriptionsText(stats as TopicStats),
        isDefault: true,
      },
      {
        name: 'create',
        arguments: ['<topic>', '<subscription>', '[position]'],
        description: 'make one at `latest` (default) or `earliest`',
        method: 'PUT',
        path: (t, s) => `${topic(t ?? '')}/subscription/${encode(s ?? '')}`,
        body: (_t, _s, position) => position?.toLowerCase() ?? 'latest',
      },
      {
        name: 'delete',
        arguments: ['<topic>', '<subscription>'],
        description: 'remove one',
        method: 'DELETE',
        path: (t, s) => `${topic(t ?? '')}/subscription/${encode(s ?? '')}`,
        hasForce: true,
      },
      {
        name: 'skip',
        arguments: ['<topic>', '<subscription>', '<messages>'],
        description: 'go on without messages, also unreadable ones: how many of the first unacknowledged, or LEDGER:ENTRY for that one',
        method: 'POST',
        path: (t, s, m) => `${topic(t ?? '')}/subscription/${encode(s ?? '')}/skip/${encode(m ?? '')}`,
      },
    ],
  },
  explain: {
    description: 'why nothing moves, and what to do about it',
    calls: [
      {
        ...{ name: 'topic', arguments: ['<topic>'], description: 'what holds up its producers and its subscriptions' },
        ...{ method: 'GET', path: (t) => `${topic(t ?? '')}/explain`, text: explanationText },
      },
      {
        ...{ name: 'subscription', arguments: ['<topic>', '<subscription>'], description: 'why it gets no messages' },
        ...{ method: 'GET', path: (t, s) => `${topic(t ?? '')}/subscription/${encode(s ?? '')}/explain`, text: explanationText },
      },
      {
        ...{ name: 'ledger', arguments: ['<ledger>'], description: 'whether it can be read and written, and which bookies are missing' },
        ...{ method: 'GET', path: (l) => `ledgers/${encode(l ?? '')}/explain`, text: explanationText },
      },
    ],
  },
  brokers: {
    description: 'brokers of this cluster',
    calls: [
      { name: 'list', arguments: [], description: 'live brokers', method: 'GET', path: () => 'brokers' },
      { name: 'health', arguments: [], description: 'publish and read back a message; prints ok', method: 'GET', path: () => 'brokers/health' },
    ],
  },
  bookies: {
    description: 'bookies of this cluster',
    calls: [
      {
        name: 'members',
        arguments: [],
        description: 'every bookie, up or not; of those that leave how much is left, how long it takes and what holds it up',
        method: 'GET',
        path: () => 'bookies/members',
        text: (members) => membersText(members as readonly BookieMember[]),
        isDefault: true,
      },
      { name: 'list', arguments: [], description: 'bookies that are up', method: 'GET', path: () => 'bookies/all' },
    ],
  },
};

function list(text = ''): string[] {
  return text
    .split(',')
    .map((item) => item.trim())
    .filter((item) => item !== '');
}

function partitionCount(text = ''): number {
  if (!/^\d+$/.test(text.trim())) throw cliErrors.USAGE(`the number of partitions must be a whole number, not "${text}"`);
  return Number(text);
}

async function checkGranted(admin: Admin, name = '', role = ''): Promise<void> {
  const granted = (await admin.get(`namespaces/${namespace(name)}/permissions`)) as object;
  if (!Object.hasOwn(granted, role)) throw cliErrors.NOT_DONE(`nothing was revoked: role ${JSON.stringify(role)} has no permissions on ${name}`);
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

interface TopicStats {
  readonly msgRateIn: number;
  readonly msgRateOut: number;
  readonly storageSize: number;
  readonly publishers: readonly { readonly producerName: string; readonly address: string; readonly msgRateIn: number }[];
  readonly subscriptions: Readonly<
    Record<string, { type: string; msgBacklog: number; unackedMessages: number; consumers: readonly unknown[]; reason?: string }>
  >;
}

function subscriptionsText({ subscriptions }: TopicStats): string {
  const rows = Object.entries(subscriptions).map(([subscription, { type, msgBacklog, unackedMessages, consumers, reason }]) => ({
    ...{ subscription, type, backlog: msgBacklog, unacknowledged: unackedMessages, consumers: consumers.length },
    'waits for': reason,
  }));
  return tableText(rows, 'no subscription: nothing is kept for anybody');
}

function topicText(answer: unknown): string {
  const stats = answer as TopicStats;
  const rates = `${stats.msgRateIn.toFixed(1)} messages/s in, ${stats.msgRateOut.toFixed(1)} out, ${bytesText(stats.storageSize)} stored`;
  const producers = stats.publishers.map(({ producerName, address, msgRateIn }) => ({
    producer: producerName,
    address,
    'messages/s': msgRateIn.toFixed(1),
  }));
  return [rates, tableText(producers, 'no producer is connected'), subscriptionsText(stats)].join('\n\n');
}
