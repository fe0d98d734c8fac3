import type { History, ProblemReport, SubscriptionList } from '../../src/diagnosis.ts';
import { useLive } from './live.ts';
import { adminPath } from './rest.ts';

const root = '/admin/v2/broker-stats/cluster';

export const problemsPath = `${root}/problems`;

export function useProblems() {
  return useLive<ProblemReport>(problemsPath);
}

export function useSubscriptions(query: { sort: string; reverse: string; filter: string; max: string }) {
  return useLive<SubscriptionList>(`${root}/subscriptions?${new URLSearchParams(query)}`);
}

/** Of the cluster, or of one topic. */
export function useHistory(topic?: string) {
  return useLive<History>(topic === undefined ? `${root}/history` : adminPath(topic, 'history'));
}
