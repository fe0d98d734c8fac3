import { topicErrors } from '../../../common/contract/errors.js';
import type { Topic } from '../../../common/contract/topic.js';
import { forwardedHeader } from '../../shared/forward.js';
import { type Answer, jsonAnswer } from '../answer.js';
import type { Call } from '../call.js';
import { flag, object, type Routes, tells, text } from '../route.js';
import { answerWaitMs, askBrokers, silentOf } from './ask-brokers.js';
import { inTurns, namespaceMetrics } from './resources.js';
import type { RouteContext } from './route-context.js';
import { columns, mergePartitions, type Row } from './topic-rows.js';

const root = '/admin/v2/broker-stats';

const rowsMax = 100_000;

/** The whole cluster in one answer, for whoever looks at it. */
export function addClusterStatsRoutes(routes: Routes, context: RouteContext): void {
  const querystring = {
    type: 'object',
    properties: { filter: text, mergePartitions: flag, max: { type: 'string', pattern: '^\\d{1,9}$', description: 'max must be a number' } },
  };
  const rows = object('total, columns, rows');
  routes
    .add(
      'GET',
      `${root}/cluster`,
      'superuser',
      tells('Returns the load and storage of all brokers and bookies', object('brokers, bookies, under-replicated ledgers')),
      (call) => clusterStats(context, call),
    )
    .add('GET', `${root}/cluster/topics`, 'superuser', tells('Returns the rates and backlogs of all topics', rows, { querystring }), (call) =>
      topicRows(context, call, undefined),
    )
    .add(
      'GET',
      '/admin/v2/tenants/:tenant/topics',
      'tenant admin',
      tells("Returns the rates and backlogs of a tenant's topics", rows, { querystring }),
      (call) => topicRows(context, call, call.tenant()),
    );
}

interface RowFilter {
  /** Undefined: all tenants. */
  readonly tenant: string | undefined;
  matches(topic: string): boolean;
}

async function topicRows(context: RouteContext, call: Call, tenant: string | undefined): Promise<Answer> {
  const text = call.query.filter?.toLowerCase() ?? '';
  const matches = (topic: string): boolean => (tenant === undefined || topic.split('/', 3)[2] === tenant) && topic.toLowerCase().includes(text);
  const max = Math.min(Number(call.query.max ?? 20_000), rowsMax);
  if (call.headers[forwardedHeader] !== undefined) return jsonAnswer({ rows: await ownRows(context, { tenant, matches }) });
  const { rows: all, silent } = await allRows(context, call, { tenant, matches });
  const rows = call.flag('mergePartitions') ? mergePartitions(all) : all;
  return jsonAnswer({ total: rows.length, columns, rows: rows.slice(0, max), silent });
}

/** There a broker publishes to find out whether it works: nobody's topics. */
const ownNamespace = (brokerId: string) => `pulsar/${brokerId}`;

async function clusterStats(context: RouteContext, call: Call) {
  const { broker, clock } = context;
  const own = () => namespaceMetrics(broker.topics.served(), clock);
  const [leader, answers, storage] = await Promise.all([
    broker.leaderBroker(),
    askBrokers(context, call, { url: `${root}/metrics`, own }),
    broker.storage(answerWaitMs),
  ]);
  const brokers = answers.map(({ brokerId, answer }) => ({
    brokerId,
    isLeader: brokerId === leader,
    namespaces: answer?.filter(({ dimensions }) => dimensions.namespace !== ownNamespace(brokerId)),
  }));
  return jsonAnswer({ clusterName: broker.clusterName, version: broker.version, atMs: clock.wallMs(), brokers, ...storage });
}

async function allRows(context: RouteContext, call: Call, filter: RowFilter): Promise<{ rows: Row[]; silent: string[] }> {
  const answers = await askBrokers(context, call, { url: call.url, own: async () => ({ rows: await ownRows(context, filter) }) });
  const rows = new Map(answers.flatMap(({ answer }) => answer?.rows ?? []).map((row) => [row[0], row]));
  for (const name of await storedTopics(context, filter)) if (!rows.has(name) && filter.matches(name)) rows.set(name, [name]);
  return {
    rows: [...rows.values()].sort(([a], [b]) => (a < b ? -1 : 1)),
    silent: silentOf(answers),
  };
}

async function storedTopics({ broker }: RouteContext, filter: RowFilter): Promise<string[]> {
  const tenants = filter.tenant === undefined ? await broker.directory.tenants() : [filter.tenant];
  const namespaces = await Promise.all(tenants.map((tenant) => broker.directory.namespaces(tenant)));
  // A namespace that is too large to list shows only its loaded topics.
  const noneIfTooLarge = (error: unknown): Promise<string[]> => (topicErrors.LIST_TOO_LARGE.is(error) ? Promise.resolve([]) : Promise.reject(error));
  return (await Promise.all(namespaces.flat().map((namespace) => broker.topics.list(namespace).catch(noneIfTooLarge)))).flat();
}

async function ownRows({ broker, clock }: Pick<RouteContext, 'broker' | 'clock'>, filter: RowFilter): Promise<Row[]> {
  const rows: Row[] = [];
  const topics = broker.topics.served().filter(({ name }) => name.namespaceName !== ownNamespace(broker.brokerId) && filter.matches(name.full));
  await inTurns(topics, clock, (topic) => rows.push(rowOf(topic, broker.brokerId)));
  const [backlogs, deadLetters] = [broker.topics.idleBacklogCounts(), broker.topics.idleDeadLetterCounts()];
  for (const name of new Set([...backlogs.keys(), ...deadLetters.keys()])) {
    const letters = deadLetters.has(name) ? [null, null, null, null, deadLetters.get(name) as number] : [];
    if (filter.matches(name)) rows.push([name, broker.brokerId, 0, 0, 0, 0, backlogs.get(name) ?? 0, ...letters]);
  }
  return rows;
}

function rowOf(topic: Topic, brokerId: string): Row {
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
