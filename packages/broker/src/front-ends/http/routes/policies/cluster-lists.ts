import { checkAllowedClusters, checkReplicationClusters } from '../../../../cluster/policies/namespace-policies.ts';
import { Refused } from '../../../shared/error-mapping.ts';
import { refuseOnScalable } from '../../../shared/scalable-for-client.ts';
import type { Call } from '../../call.ts';
import { namespacePath, topicPath } from '../../call.ts';
import { doesIfMatch, done, type JsonSchema, names, type Routes, tells } from '../../route.ts';
import { type RouteContext, requireNamespace } from '../base/route-context.ts';
import { changeNamespacePolicies } from '../base/versions.ts';
import { applyClusterLists } from './apply-cluster-lists.ts';
import { changeTopicPolicy, globalFlag } from './topic-policy-changes.ts';

const body: JsonSchema = { ...names, description: 'the clusters must be an array of strings' };

/** The clusters of a namespace or topic: docs/geo-replication.md. */
export function addClusterListRoutes(routes: Routes, context: RouteContext): void {
  const { broker } = context;
  const { clusterName } = broker;
  const set = async (call: Call, field: string, value: unknown): Promise<void> =>
    changeNamespacePolicies(context, call, (before) => {
      const after = { ...before, [field]: value };
      checkAllowedClusters(after, after.replication_clusters);
      return after;
    });
  const replicationClusters = async (call: Call): Promise<string[]> => {
    const clusters = await givenClusters(context, call);
    checkReplicationClusters(clusters, clusterName);
    if (clusters.length > 1 && call.parameter('topic') !== '' && call.topic().partition !== undefined)
      await refuseOnScalable(broker, call.topic(), 'Replicating one segment');
    return clusters;
  };
  const setsClusters = (level: string): string => `Sets a ${level}'s replication clusters, which must include this one`;
  const setOnTopic = async (call: Call): Promise<void> => {
    if (!call.json<string[]>()?.includes(clusterName))
      throw new Refused(412, 'Can not remove local cluster from the local topic-level replication clusters policy');
    const clusters = await replicationClusters(call);
    checkAllowedClusters(await requireNamespace(broker, call.namespaceName()), clusters);
    await changeTopicPolicy(context, call, { key: 'replication_clusters', value: clusters });
    await context.broker.replication.remoteTopics.spread(call.topic());
  };
  routes
    .at(namespacePath, 'tenant admin')
    .post('/replication', tells(setsClusters('namespace'), done, { body, isConditional: true }), async (call) => {
      await set(call, 'replication_clusters', await replicationClusters(call));
      await applyClusterLists(context, call);
    })
    .post('/allowedClusters', tells("Sets a namespace's allowed clusters", done, { body, isConditional: true }), async (call) =>
      set(call, 'allowed_clusters', await givenClusters(context, call)),
    );
  routes
    .at(`${topicPath}/replication`, 'tenant admin')
    .post('', doesIfMatch(setsClusters('topic'), { body, querystring: globalFlag }), setOnTopic)
    .put('', doesIfMatch(setsClusters('topic'), { body, querystring: globalFlag }), setOnTopic);
}

/** The clusters in the body, which must exist and be allowed for the tenant. */
async function givenClusters({ broker }: RouteContext, call: Call): Promise<string[]> {
  const clusters = [...new Set(call.json<string[]>() ?? [])];
  await requireNamespace(broker, call.namespaceName());
  const known = await broker.directory.clusters();
  if (clusters.includes('global')) throw new Refused(412, 'Cannot specify global in the list of clusters');
  const unknown = clusters.find((cluster) => !known.includes(cluster));
  if (unknown !== undefined) throw new Refused(403, `Invalid cluster id: ${unknown}`);
  const allowed = (await broker.directory.tenant(call.tenant()))?.allowedClusters ?? [];
  const refused = clusters.filter((cluster) => !allowed.includes(cluster));
  if (refused.length > 0)
    throw new Refused(403, `Cluster [${refused.join(', ')}] is not in the list of allowed clusters list for tenant [${call.tenant()}]`);
  return clusters;
}
