import t from 'tap';
import { withAllowedClusters, withClusterRenamed, withOnlyClusters } from './portable-policies.ts';

t.test('restored cluster lists → kept under the same name, local under another, and within the allowed clusters', async (t) => {
  const namespace = { replication_clusters: ['a', 'b', 'c'], allowed_clusters: [] };
  t.same(withClusterRenamed(namespace, { from: 'a', to: 'a' }), namespace);
  t.same(withClusterRenamed(namespace, { from: 'a', to: 'copy' }).replication_clusters, ['copy']);
  t.same(withOnlyClusters(namespace, ['a', 'c']).replication_clusters, ['a', 'c']);
  const saved = JSON.stringify({ replication_clusters: ['a', 'b', 'c'], 'global:replication_clusters': ['a', 'b'], max_message_size: 9 });
  const restoredIn = (cluster: string): unknown => JSON.parse(withAllowedClusters([['#policies', saved]], cluster, [cluster, 'c'])[0]?.[1] ?? '');
  t.same(restoredIn('a'), { replication_clusters: ['a', 'c'], 'global:replication_clusters': ['a'], max_message_size: 9 });
  t.same(restoredIn('copy'), { replication_clusters: ['copy'], 'global:replication_clusters': ['copy'], max_message_size: 9 });
});
