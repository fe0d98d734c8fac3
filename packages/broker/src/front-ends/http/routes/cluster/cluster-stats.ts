import { metadataErrors } from '@daybook/metadata';
import { columns, healthNamespace, isListed, mergePartitions } from '../../../../admin/diagnosis/topic-rows.ts';
import { directoryErrors } from '../../../../cluster/policies/errors.ts';
import { topicErrors } from '../../../../common/contract/errors.ts';
import type { Call } from '../../call.ts';
import { flag, object, query, type Routes, tells, text } from '../../route.ts';
import { answerWaitMs, askBrokers, type RouteContext } from '../base/route-context.ts';

const root = '/admin/v2/broker-stats';

const rowsMax = 100_000;

/** The whole cluster in one answer, for whoever looks at it. */
export function addClusterStatsRoutes(routes: Routes, context: RouteContext): void {
  const querystring = query({
    filter: text,
    mergePartitions: flag,
    max: { type: 'string', pattern: '^\\d{1,9}$', description: 'max must be a number' },
  });
  const rows = object('total, columns, rows');
  routes
    .at(`${root}/cluster`, 'superuser')
    .get('', tells('Returns the load and storage of all brokers and bookies', object('brokers, bookies, under-replicated ledgers')), (call) =>
      clusterStats(context, call),
    )
    .get('/topics', tells('Returns the rates and backlogs of all topics', rows, { querystring }), (call) => topicRows(context, call, undefined));
  routes.add(
    'GET',
    '/admin/v2/tenants/:tenant/topics',
    'tenant admin',
    tells("Returns the rates and backlogs of a tenant's topics", rows, { querystring }),
    (call) => topicRows(context, call, call.tenant()),
  );
}

async function topicRows(context: RouteContext, call: Call, tenant: string | undefined): Promise<object> {
  const wanted = { tenant, filter: call.query.filter ?? '' };
  const { results, silent } = await askBrokers(context, call, 'topicRows', wanted);
  const byName = new Map([...results.values()].flat().map((row) => [row[0], row]));
  for (const name of await storedTopics(context, tenant)) if (!byName.has(name) && isListed(name, wanted)) byName.set(name, [name]);
  const all = [...byName.values()].sort(([a], [b]) => (a < b ? -1 : 1));
  const rows = call.flag('mergePartitions') ? mergePartitions(all) : all;
  return { total: rows.length, columns, rows: rows.slice(0, Math.min(Number(call.query.max ?? 20_000), rowsMax)), silent };
}

async function clusterStats(context: RouteContext, call: Call) {
  const { broker, clock } = context;
  const [leader, { results, silent }, storage] = await Promise.all([
    broker.leaderBroker(),
    askBrokers(context, call, 'namespaceMetrics', {}),
    broker.bookieOperations.state(answerWaitMs),
  ]);
  const brokers = [...results.keys(), ...silent].sort().map((brokerId) => ({
    brokerId,
    isLeader: brokerId === leader,
    namespaces: results.get(brokerId)?.filter(({ dimensions }) => dimensions.namespace !== healthNamespace(brokerId)),
  }));
  return { clusterName: broker.clusterName, version: broker.version, atMs: clock.wallMs(), brokers, ...storage };
}

async function storedTopics({ broker }: RouteContext, wanted: string | undefined): Promise<string[]> {
  if (wanted !== undefined && (await broker.directory.tenant(wanted)) === undefined) throw directoryErrors.TENANT_NOT_FOUND(wanted);
  const namespaces = await broker.directory.namespaceNames(wanted);
  // A namespace that is too large to list, or has a corrupt record, shows only its loaded topics.
  const noneIfUnlisted = (error: unknown): Promise<string[]> =>
    topicErrors.LIST_TOO_LARGE.is(error) || metadataErrors.CORRUPT.is(error) ? Promise.resolve([]) : Promise.reject(error);
  return (await Promise.all(namespaces.map((namespace) => broker.topics.list(namespace).catch(noneIfUnlisted)))).flat();
}
