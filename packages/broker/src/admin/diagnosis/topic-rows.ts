import type { Clock } from '@daybook/runtime';
import { eachInSteps, inSlices } from '@daybook/runtime/internal';
import type { ReportCalls } from '../../common/contract/admin-calls.ts';
import type { BrokerCore } from '../../common/contract/broker.ts';
import type { BodyOf } from '../../common/contract/calls.ts';
import type { NamespaceMetrics, TopicRow } from '../../common/contract/diagnosis.ts';
import type { ServedTopics } from '../../topics/registry/topics.ts';
import type { Topic } from '../../topics/topic/topic.ts';
import { totalBacklog } from '../../topics/upkeep/idle-backlogs.ts';
import { sliceOwner } from './topic-survey.ts';

/** What a row says of a topic. `msgBacklog` is the sum over its subscriptions. */
export const columns = [
  'topic',
  'broker',
  'msgRateIn',
  'msgThroughputIn',
  'msgRateOut',
  'msgThroughputOut',
  'msgBacklog',
  'storageSize',
  'producers',
  'subscriptions',
  'consumers',
  'deadLetters',
] as const;
type Cell = string | number | null;

/** Clients and subscriptions attach to every partition, so their counts are not summed. */
const sharedColumns: readonly (string | undefined)[] = ['producers', 'subscriptions', 'consumers'];

/** One row per partitioned topic in place of its partitions. `broker` then lists the owners, comma-separated. */
export function mergePartitions(rows: readonly TopicRow[]): TopicRow[] {
  const merged = new Map<string, Cell[]>();
  for (const [full, ...values] of rows) {
    const name = full.replace(/-partition-\d+$/, '');
    const totals = merged.getOrInsertComputed(name, () => []);
    for (const [index, value] of values.entries()) totals[index] = combine(columns[index + 1], totals[index], value);
  }
  return Array.from(merged, ([name, totals]) => [name, ...totals]);
}

function combine(column: string | undefined, total: Cell | undefined, value: Cell): Cell {
  if (total === undefined || total === null || value === null) return total ?? value;
  if (typeof value === 'string') return [...new Set([...String(total).split(','), value])].join(',');
  return sharedColumns.includes(column) ? Math.max(Number(total), value) : Math.round((Number(total) + value) * 100) / 100;
}

/** A broker's health check publishes in this namespace, whose topics belong to no user. */
export function healthNamespace(brokerId: string): string {
  return `pulsar/${brokerId}`;
}

type RowFilter = BodyOf<ReportCalls['topicRows']>;

export function isListed(topic: string, { tenant, filter }: RowFilter): boolean {
  return (tenant === undefined || topic.split('/', 3)[2] === tenant) && topic.toLowerCase().includes(filter.toLowerCase());
}

export async function ownRows(
  broker: Pick<BrokerCore, 'brokerId'> & { readonly topics: ServedTopics },
  clock: Clock,
  wanted: RowFilter,
): Promise<TopicRow[]> {
  const rows: TopicRow[] = [];
  const topics = broker.topics.served().filter(({ name }) => name.namespaceName !== healthNamespace(broker.brokerId) && isListed(name.full, wanted));
  const add = (topic: Topic): unknown => rows.push(rowOf(topic, broker.brokerId));
  await inSlices(clock, sliceOwner, eachInSteps(topics, 100, broker.topics.figures.each(add)));
  for (const { name, subscriptions, deadLetters } of broker.topics.idleBacklogs.topics()) {
    const backlog = totalBacklog(subscriptions);
    const letters = deadLetters === undefined ? [] : [null, null, null, null, deadLetters.backlog];
    if ((backlog > 0 || deadLetters !== undefined) && isListed(name.full, wanted))
      rows.push([name.full, broker.brokerId, 0, 0, 0, 0, backlog, ...letters]);
  }
  return rows;
}

function rowOf(topic: Topic, brokerId: string): TopicRow {
  const { msgRateIn, msgThroughputIn, msgRateOut, msgThroughputOut, storageSize, publishers, subscriptions } = topic.stats();
  let msgBacklog = 0;
  let consumersCount = 0;
  const all = Object.values(subscriptions);
  for (const subscription of all) {
    msgBacklog += subscription.backlogMessages;
    consumersCount += subscription.consumers.length;
  }
  const rates = [msgRateIn, msgThroughputIn, msgRateOut, msgThroughputOut].map((rate) => Math.round(rate * 100) / 100);
  const deadLetters = topic.name.domain === 'persistent' ? topic.storage.deadLetters.status.pending : 0;
  return [topic.name.full, brokerId, ...rates, msgBacklog, storageSize, publishers.length, all.length, consumersCount, deadLetters];
}

/** What goes through each namespace, in Pulsar's shape. */
export async function namespaceMetrics(topics: ServedTopics, clock: Clock): Promise<NamespaceMetrics[]> {
  const sums = new Map<string, Record<string, number>>();
  const add = (topic: Topic): void => {
    const { msgRateIn, msgThroughputIn, msgRateOut, msgThroughputOut, storageSize, publishers, subscriptions } = topic.stats();
    const { namespaceName } = topic.name;
    const sum = sums.getOrInsertComputed(namespaceName, () => ({}));
    const all = Object.values(subscriptions);
    const own: Record<string, number> = {
      brk_no_of_topics: 1,
      brk_no_of_producers: publishers.length,
      brk_no_of_subscriptions: all.length,
      brk_no_of_consumers: all.reduce((count, { consumers }) => count + consumers.length, 0),
      brk_in_rate: msgRateIn,
      brk_in_tp_rate: msgThroughputIn,
      brk_out_rate: msgRateOut,
      brk_out_tp_rate: msgThroughputOut,
      brk_storage_size: storageSize,
      brk_msg_backlog: all.reduce((count, { msgBacklog }) => count + msgBacklog, 0),
    };
    for (const [name, value] of Object.entries(own)) sum[name] = (sum[name] ?? 0) + value;
  };
  await inSlices(clock, sliceOwner, eachInSteps(topics.served(), 100, topics.figures.each(add)));
  return Array.from(sums, ([namespace, metrics]) => ({ metrics, dimensions: { namespace } }));
}
