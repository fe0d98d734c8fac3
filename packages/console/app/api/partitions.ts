import {
  type InternalStats,
  type Reason,
  type ReplicatorExplanation,
  replicatorStates,
  type TopicExplanation,
  type TopicStats,
} from '../../src/answers.ts';
import type { Position } from '../../src/positions.ts';
import { adminPath, CallFailed, call } from './rest.ts';

/** The names of a topic's partitions; empty if it is not partitioned or does not exist. */
export async function partitionsOf(topic: string): Promise<string[]> {
  const path = adminPath(topic, 'partitions');
  const ask = call<{ partitions: number; segmentIds?: number[] }>;
  // The flag marks a classic client, which a scalable topic refuses. It is needed only for a topic that does not exist.
  const { partitions, segmentIds } = await ask(path).catch((error: unknown) => {
    if (!(error instanceof CallFailed && error.status === 404)) throw error;
    return ask(`${path}?checkAllowAutoCreation=true`);
  });
  return (segmentIds ?? [...new Array(partitions).keys()]).map((index) => `${topic.replace(/^topic:/, 'persistent:')}-partition-${index}`);
}

export async function statsOf(topic: string, query = ''): Promise<TopicStats> {
  return call<TopicStats>(adminPath(topic, (await partitionsOf(topic)).length > 0 ? 'partitioned-stats' : 'stats') + query);
}

export function backlogIn({ subscriptions }: TopicStats, name: string): number {
  const subscription = Object.hasOwn(subscriptions, name) ? subscriptions[name] : undefined;
  if (subscription === undefined) throw new Error(`The subscription ${name} does not exist`);
  return subscription.backlogMessages;
}

/** The topics that hold the messages of `topic`: itself, all its partitions, or the one partition that contains `position`. */
export async function physicalTopics(topic: string, position?: Position): Promise<string[]> {
  const names = await partitionsOf(topic);
  if (names.length === 0) return [topic];
  if (position === undefined) return names;
  const { partitions } = await call<{ partitions: Record<string, InternalStats> }>(adminPath(topic, 'partitioned-internalStats'));
  const found = names.filter((name) => partitions[name]?.ledgers.some(({ ledgerId }) => ledgerId === position.ledgerId));
  if (found.length === 0)
    throw new Error(`No partition of this topic contains ledger ${position.ledgerId}: the message is gone, or belongs to another topic`);
  return found;
}

/** One reason with the sum of all partitions, if consumers hold the whole backlog of each. */
function allHeld(reasons: readonly Reason[]): Reason[] | undefined {
  const waiting = reasons.filter(({ code }) => code !== 'nothing-to-deliver');
  const [first] = waiting;
  if (first === undefined || waiting.some(({ code }) => code !== 'all-delivered')) return undefined;
  const heldCount = waiting.reduce((sum, one) => sum + (one.heldCount ?? 0), 0);
  return [{ ...first, heldCount, text: first.text.replace(/\d+/, String(heldCount)) }];
}

/** Combines the explanations of partitions. A reason that applies to only some of them names those. */
export function mergeExplanations(response: TopicExplanation & { partitions?: Record<string, TopicExplanation> }): TopicExplanation {
  if (response.partitions === undefined) return response;
  const all = Object.values(response.partitions);
  const ids = Object.keys(response.partitions).map((name) => name.replace(/.*-/, ''));
  const merge = (pick: (one: TopicExplanation) => Reason[] | undefined): Reason[] => {
    const byText = new Map(all.flatMap((one) => pick(one) ?? []).map((reason) => [reason.text, reason]));
    return Array.from(byText.values(), (reason) => {
      const indexes = all.flatMap((one, index) => (pick(one)?.some(({ text }) => text === reason.text) ? [ids[index]] : []));
      return { ...reason, text: `${indexes.length === all.length ? 'each partition' : `partition ${indexes.join(', ')}`}: ${reason.text}` };
    });
  };
  const names = new Set(all.flatMap(({ subscriptions = {} }) => Object.keys(subscriptions)));
  const subscription = (name: string) => ({
    backlog: all.reduce((sum, one) => sum + (one.subscriptions?.[name]?.backlog ?? 0), 0),
    reasons: allHeld(all.flatMap((one) => one.subscriptions?.[name]?.reasons ?? [])) ?? merge((one) => one.subscriptions?.[name]?.reasons),
  });
  const clusters = new Set(all.flatMap(({ replication = {} }) => Object.keys(replication)));
  const replicator = (cluster: string): ReplicatorExplanation => {
    const parts = all.flatMap((one) => one.replication?.[cluster] ?? []);
    return {
      state: replicatorStates.find((state) => parts.some((part) => part.state === state)) ?? 'connecting',
      backlog: parts.reduce((sum, { backlog }) => sum + backlog, 0),
      oldestAgeMs: Math.max(...parts.map(({ oldestAgeMs = 0 }) => oldestAgeMs)),
      reasons: merge((one) => one.replication?.[cluster]?.reasons),
    };
  };
  return {
    replication: Object.fromEntries(Array.from(clusters, (cluster) => [cluster, replicator(cluster)])),
    broker: [...new Set(all.map(({ broker }) => broker))].join(', '),
    publishing: merge((one) => one.reasons ?? one.publishing),
    subscriptions: Object.fromEntries(Array.from(names, (name) => [name, subscription(name)])),
  };
}
