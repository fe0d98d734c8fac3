import { type ApiFailure, type KubernetesOptions, kubernetesApi, withRetries } from './kubernetes-api.js';

/** Whether the StatefulSet still wants a bookie that was told to stop. */
export type PlaceAnswer =
  /** It will be restarted, or the whole cluster is stopping. */
  | { is: 'wanted' }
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
  const attempt = async (): Promise<{ is: 'wanted' | 'unwanted' } | ApiFailure> => {
    const result = await api<StatefulSet>({ group: 'apps/v1', path: `statefulsets/${setName}`, needs: '"get" on this StatefulSet' });
    if ('object' in result) return { is: isWanted(result.object, Number(ordinal)) ? 'wanted' : 'unwanted' };
    const { status, ...failure } = result;
    return status === 404 ? { is: 'wanted' } : failure;
  };
  return { ask: () => withRetries(options.clock, attempt).then((result) => ('why' in result ? { is: 'unknown', ...result } : result)) };
}

/** If the set is being deleted or has no replicas, the cluster is stopping, and there is no bookie to copy to. */
function isWanted({ metadata, spec }: StatefulSet, ordinal: number): boolean {
  const replicas = spec?.replicas ?? 1;
  return replicas === 0 || metadata?.deletionTimestamp !== undefined || ordinal - (spec?.ordinals?.start ?? 0) < replicas;
}
