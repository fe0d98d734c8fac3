import { type ApiFailure, type KubernetesOptions, kubernetesApi, withRetries } from '../common/kubernetes-api.ts';

/** Whether the StatefulSet still wants a bookie that was told to stop. */
export type PlaceAnswer =
  /** It will be restarted, or the whole cluster is stopping. */
  | { is: 'wanted' }
  /** The StatefulSet is missing or being deleted: the release is being uninstalled, or its volumes are growing. */
  | { is: 'absent' }
  /** It was scaled down. */
  | { is: 'unwanted' }
  /** A bookie never leaves on a guess, because a rolling restart would then move all data. */
  | ({ is: 'unknown' } & Omit<ApiFailure, 'status'>);

export interface BookiePlace {
  ask(): Promise<PlaceAnswer>;
}

interface StatefulSet {
  metadata?: { deletionTimestamp?: string };
  spec?: { replicas?: number; ordinals?: { start?: number } };
}

/** The place of this pod in its StatefulSet; undefined outside Kubernetes, and without a service account token. */
export function kubernetesPlace(options: KubernetesOptions): BookiePlace | undefined {
  const api = kubernetesApi(options);
  const [, setName, ordinal] = /^(.+)-(\d+)$/.exec(options.environment.POD_NAME ?? '') ?? [];
  if (api === undefined || setName === undefined) return undefined;
  const attempt = async (): Promise<{ is: 'wanted' | 'absent' | 'unwanted' } | ApiFailure> => {
    const result = await api<StatefulSet>({ group: 'apps/v1', path: `statefulsets/${setName}`, needs: '"get" on this StatefulSet' });
    if ('object' in result) return { is: placeIn(result.object, Number(ordinal)) };
    const { status, ...failure } = result;
    return status === 404 ? { is: 'absent' } : failure;
  };
  return { ask: () => withRetries(options.clock, attempt).then((result) => ('why' in result ? { is: 'unknown', ...result } : result)) };
}

/** If the set has no replicas, the cluster is stopping, and there is no bookie to copy to. */
function placeIn({ metadata, spec }: StatefulSet, ordinal: number): 'wanted' | 'absent' | 'unwanted' {
  if (metadata?.deletionTimestamp !== undefined) return 'absent';
  const replicas = spec?.replicas ?? 1;
  return replicas === 0 || ordinal - (spec?.ordinals?.start ?? 0) < replicas ? 'wanted' : 'unwanted';
}
