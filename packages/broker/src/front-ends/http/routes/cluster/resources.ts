import { namespaceMetrics } from '../../../../admin/diagnosis/topic-rows.ts';
import type { TopicStats } from '../../../../common/contract/topic-stats.ts';
import { Refused } from '../../../shared/error-mapping.ts';
import type { Call } from '../../call.ts';
import { namespacePath } from '../../call.ts';
import { does, doesIfMatch, type JsonSchema, listOf, names, number, object, type Routes, tells } from '../../route.ts';
import { type RouteContext, requireNamespace } from '../base/route-context.ts';
import { changeNamespacePolicies } from '../base/versions.ts';

const quotaSchema: JsonSchema = {
  type: 'object',
  description: 'a quota must be {"msgRateIn", "msgRateOut", "bandwidthIn", "bandwidthOut", "memory": numbers, "dynamic": true or false}',
  properties: { msgRateIn: number, msgRateOut: number, bandwidthIn: number, bandwidthOut: number, memory: number, dynamic: { type: 'boolean' } },
};
const groupSchema: JsonSchema = {
  type: 'object',
  description: 'a resource group has publishRateInMsgs, publishRateInBytes, dispatchRateInMsgs, dispatchRateInBytes: numbers',
  properties: { publishRateInMsgs: number, publishRateInBytes: number, dispatchRateInMsgs: number, dispatchRateInBytes: number },
};
const noRates = { publishRateInMsgs: -1, publishRateInBytes: -1, dispatchRateInMsgs: -1, dispatchRateInBytes: -1 };
const defaultQuota = { msgRateIn: 40, msgRateOut: 120, bandwidthIn: 100_000, bandwidthOut: 300_000, memory: 80, dynamic: true };
const quotas = '/admin/v2/resource-quotas';

/** Resource groups, whose rates namespaces share, and quotas, which are kept and shown for Pulsar's tools: no broker moves a bundle for them. */
export function addResourceRoutes(routes: Routes, { broker }: RouteContext): void {
  const { resourceGroups, resourceQuotas } = broker.directory;
  const kept = ' (stored only, no effect)';
  const quotaOf = (call: Call) => (call.parameter('bundle') === '' ? 'default' : `${call.namespaceName()}/${call.parameter('bundle')}`);
  for (const path of [quotas, `${quotas}/:tenant/:namespace/:bundle`]) {
    routes
      .at(path, 'superuser')
      .get(
        '',
        tells('Returns the resource quota for a bundle', quotaSchema),
        async (call) => (await resourceQuotas.get(quotaOf(call))) ?? (await resourceQuotas.get('default')) ?? defaultQuota,
      )
      .post('', does(`Sets the resource quota for a bundle${kept}`, { body: quotaSchema }), (call) =>
        resourceQuotas.set(quotaOf(call), call.json<Record<string, unknown>>() ?? defaultQuota),
      );
  }
  const existing = async (call: Call): Promise<Record<string, unknown>> => {
    const group = await resourceGroups.get(call.parameter('group'));
    if (group === undefined) throw new Refused(404, 'ResourceGroup does not exist');
    return group;
  };
  routes
    .add('DELETE', `${quotas}/:tenant/:namespace/:bundle`, 'superuser', does('Removes the resource quota for a bundle'), (call) =>
      resourceQuotas.delete(quotaOf(call)),
    )
    .add('GET', '/admin/v2/resourcegroups', 'superuser', tells('Lists the resource groups', names), async () =>
      Object.keys(await resourceGroups.all()),
    );
  routes
    .at('/admin/v2/resourcegroups/:group', 'superuser')
    .get('', tells("Returns a resource group's rate limits, which its namespaces share", groupSchema), async (call) => ({
      ...noRates,
      ...(await existing(call)),
    }))
    .put('', does('Creates or updates a resource group', { body: groupSchema }), async (call) => {
      const group = call.parameter('group');
      await resourceGroups.set(group, { ...(await resourceGroups.get(group)), ...call.json<Record<string, unknown>>() });
    })
    .delete('', does('Deletes an unused resource group'), async (call) => {
      await existing(call);
      const group = call.parameter('group');
      for (const tenant of await broker.directory.tenants()) {
        for (const name of await broker.directory.namespaces(tenant)) {
          if ((await broker.directory.namespace(name))?.resource_group_name === group) throw new Refused(412, 'ResourceGroup is in use');
        }
      }
      await resourceGroups.delete(group);
    });
}

/** Puts a namespace into a group that exists. */
export function addResourceGroupOfNamespace(routes: Routes, context: RouteContext): void {
  const { broker } = context;
  const path = `${namespacePath}/resourcegroup`;
  const change = (call: Call, group: string | undefined) =>
    changeNamespacePolicies(context, call, (before) => ({ ...before, resource_group_name: group }));
  routes
    .at(path, 'superuser')
    .post('/:group', doesIfMatch('Assigns a namespace to a resource group'), async (call) => {
      await requireNamespace(broker, call.namespaceName());
      const group = call.parameter('group');
      if ((await broker.directory.resourceGroups.get(group)) === undefined) throw new Refused(412, 'ResourceGroup does not exist');
      await change(call, group);
    })
    .delete('', doesIfMatch('Removes a namespace from its resource group'), (call) => change(call, undefined));
}

/** How Java divides its memory. */
const noArenas = {
  numDirectArenas: 0,
  numHeapArenas: 0,
  numThreadLocalCaches: 0,
  normalCacheSize: 0,
  smallCacheSize: 0,
  directArenas: [],
  heapArenas: [],
};

interface Tree {
  [name: string]: Tree | TopicStats;
}

function below(tree: Tree, name: string): Tree {
  const place = (tree[name] ?? {}) as Tree;
  tree[name] = place;
  return place;
}

/** What this broker serves, for tools that ask each broker. */
export function addBrokerStatsRoutes(routes: Routes, { broker, clock }: RouteContext): void {
  const metricsSchema: JsonSchema = listOf(object('metrics, dimensions'));
  const byNamespace = () => namespaceMetrics(broker.topics, clock);
  routes
    .at('/admin/v2/broker-stats', 'superuser')
    .get('/topics', tells("Returns statistics of this broker's topics", object('by namespace, bundle, domain and topic')), () => {
      const tree: Tree = {};
      for (const topic of broker.topics.served()) {
        const { namespaceName, domain, full } = topic.name;
        const place = [namespaceName, broker.topics.bundleOf(topic.name), domain].reduce(below, tree);
        const stats = broker.topics.figures.attempt(topic, () => topic.stats());
        if (stats !== undefined) place[full] = stats;
      }
      return tree;
    })
    .get('/metrics', tells('Returns metrics by namespace; /metrics has more', metricsSchema), byNamespace)
    .get('/mbeans', tells('Returns metrics by namespace, for tools that request MBeans', metricsSchema), byNamespace)
    // Bundles lie where their hash says: no broker reports its load.
    .get('/load-report', does('Returns no content: load reports are not implemented'), () => {})
    .get('/allocator-stats/:allocator', tells("Returns the broker's memory usage, in bytes", object('usedHeapMemory, usedDirectMemory')), () => {
      const { heapUsed: usedHeapMemory, external: usedDirectMemory } = process.memoryUsage();
      return { ...noArenas, usedHeapMemory, usedDirectMemory };
    })
    .get('/bookieops', tells('Returns an empty object: see /metrics for pending bookie operations', object('empty')), () => ({}))
    .get(
      '/broker-resource-availability/:tenant/:namespace',
      tells('Not supported: brokers do not report resource availability', object('none')),
      () => {
        throw new Refused(409, 'Topics are assigned by the hash of their bundles: brokers do not report resource availability');
      },
    );
}
