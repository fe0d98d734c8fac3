import { QueryCache, QueryClient, useQuery } from '@tanstack/react-query';
import type {
  ClusterStats,
  ExplainedPolicy,
  InternalStats,
  OffloadStatus,
  Settings,
  TopicExplanation,
  TopicRights,
  TopicRows,
  TopicStats,
} from '../../src/answers.ts';
import { useAccess } from '../ui/rights.ts';
import { everyMsMin, isForbidden, type Live, useLive, useLiveResult } from './live.ts';
import { mergeExplanations, partitionsOf } from './partitions.ts';
import { adminPath, CallFailed, call, namespacePath, tenantPath, timeoutCode, topicPath, unlessMissing } from './rest.ts';

/** What the broker refuses, it refuses again, and a timeout has taken long enough. */
const isFinal = (error: unknown): boolean =>
  error instanceof CallFailed && ((error.status >= 400 && error.status < 500) || error.code === timeoutCode);

export const queries = new QueryClient({
  queryCache: new QueryCache({
    // The token may have expired: this question tells, as everybody known may ask it.
    onError: (error, { queryKey }) =>
      void (isForbidden(error) && queryKey[0] !== 'settings' && queryKey[0] !== 'sign-in' && queries.invalidateQueries({ queryKey: ['settings'] })),
  }),
  defaultOptions: {
    queries: {
      retry: (failures, error) => failures < 2 && !isFinal(error),
      // By default, an offline browser would pause its requests without an error.
      networkMode: 'always',
      refetchOnWindowFocus: false,
      staleTime: 1000,
      // A page that could not be read recovers by itself.
      refetchInterval: ({ state: { error } }) => error instanceof CallFailed && error.isOutcomeUnknown && everyMsMin,
    },
  },
});

export function useSettings() {
  return useQuery({
    queryKey: ['settings'],
    queryFn: ({ signal }) => call<Settings>('/console/settings', { signal }),
    staleTime: Number.POSITIVE_INFINITY,
  });
}

export function useCluster() {
  return useLive<ClusterStats>('/admin/v2/broker-stats/cluster', useAccess().isSuperuser);
}

/** A cluster with more topics than the page takes at once is searched by the brokers. */
export const topicsMax = 20_000;

export function useTopics(filter: string, tenant: string | undefined) {
  const path = tenant === undefined ? '/admin/v2/broker-stats/cluster/topics' : tenantPath(tenant, 'topics');
  return useLive<TopicRows>(`${path}?mergePartitions=true&max=${topicsMax}${filter === '' ? '' : `&filter=${encodeURIComponent(filter)}`}`);
}

export function useTopicStats(topic: string) {
  const { data: partitions, isPending } = useQuery({ queryKey: ['partitions', topic], queryFn: () => partitionsOf(topic) });
  return useLive<TopicStats>(adminPath(topic, partitions?.length ? 'partitioned-stats' : 'stats'), !isPending);
}

export const useInternalStats = (topic: string, isWanted = true) => useLive<InternalStats>(adminPath(topic, 'internalStats'), isWanted);
export const useLedgers = (topic: string) => useLive<InternalStats>(`${adminPath(topic, 'internalStats')}?metadata=true`);

export function useExplanation(topic: string) {
  const { data } = useLive<TopicExplanation>(adminPath(topic, 'explain'));
  return { data: data && mergeExplanations(data) };
}

export function useOffload(topic: string) {
  return useLive<OffloadStatus>(adminPath(topic, 'offload'));
}

/** The policies of a topic whose partitions do not answer can still be read and changed. */
export async function policiesAt(path: string, signal?: AbortSignal): Promise<ExplainedPolicy[]> {
  const read = (query: string) => call<ExplainedPolicy[]>(`${path}/policies/explain${query}`, signal && { signal });
  if (!path.startsWith('/admin/v2/persistent/')) return read('');
  return read('?partitions=true').catch(async (error: unknown) => {
    if (!(error instanceof CallFailed && error.status >= 500)) throw error;
    return (await read('')).map((policy) => ({ ...policy, partitions: null }));
  });
}

export function usePolicies(path: string): Live<ExplainedPolicy[]> {
  return useLiveResult(`policies of ${path}`, (signal) => policiesAt(path, signal));
}

export function useTopicRights(topic: string) {
  return useQuery({ queryKey: ['rights', topic], queryFn: ({ signal }) => call<TopicRights>(`/console/rights/${topicPath(topic)}`, { signal }) });
}

/** The tenants that the user administers. */
export function useTenants(): Live<string[]> {
  const { isSuperuser, tenants } = useAccess();
  const all = useLive<string[]>('/admin/v2/tenants', isSuperuser);
  return isSuperuser ? all : { ...all, data: tenants };
}

export function useNamespaces(): Pick<Live<string[]>, 'data' | 'error'> {
  const { data: tenants, error } = useTenants();
  const read = async (signal: AbortSignal): Promise<string[]> => {
    const lists = await Promise.all((tenants ?? []).map((tenant) => call<string[]>(namespacePath(tenant), { signal }).catch(unlessMissing)));
    return lists.flatMap((names) => names ?? []);
  };
  const query = useLiveResult(`namespaces of ${tenants}`, read, tenants !== undefined);
  return { data: query.data, error: error ?? query.error };
}

/** After something was changed: everything on the page is asked again. */
export async function refresh(): Promise<void> {
  await queries.invalidateQueries();
}
