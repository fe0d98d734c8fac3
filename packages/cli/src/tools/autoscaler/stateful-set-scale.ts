import type { ApiFailure, KubernetesApi } from '../../common/kubernetes-api.ts';

export interface ReplicaCount {
  readonly replicas: number;
  /** Fails if the count has been changed since it was read. Resolves to undefined on success. */
  set(replicas: number): Promise<ApiFailure | undefined>;
}

export type ReadScale = () => Promise<ReplicaCount | ApiFailure>;

interface Scale {
  metadata: { resourceVersion: string };
  spec: { replicas?: number };
}

/** Uses only the scale subresource, so the autoscaler can change nothing else. */
export function statefulSetScale(api: KubernetesApi, name: string): ReadScale {
  const call = { group: 'apps/v1', path: `statefulsets/${name}/scale`, needs: `"get" and "patch" on statefulsets/scale of ${name}` };
  return async () => {
    const read = await api<Scale>(call);
    if ('why' in read) return read;
    const { metadata, spec } = read.object;
    const set = async (replicas: number): Promise<ApiFailure | undefined> => {
      const result = await api({ ...call, patch: { metadata: { resourceVersion: metadata.resourceVersion }, spec: { replicas } } });
      return 'why' in result ? result : undefined;
    };
    return { replicas: spec.replicas ?? 0, set };
  };
}
