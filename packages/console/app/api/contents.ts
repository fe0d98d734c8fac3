import { forEachOf } from '@daybook/runtime/portable';
import type { TopicStats } from '../../src/answers.ts';
import type { Attempt } from '../../src/attempt.ts';
import { partitionsOf, statsOf } from './partitions.ts';
import { adminPath, call, namespacePath, unlessMissing } from './rest.ts';

/* What a deletion would remove. */

export interface TopicContents {
  readonly topic: string;
  readonly incarnation: string | undefined;
  /** Of unconsumed messages. */
  readonly count: number | undefined;
  readonly stats: TopicStats | undefined;
}

export interface NamespaceContents {
  readonly namespace: string;
  readonly incarnation: string;
  readonly topics: readonly TopicContents[];
}

const topicsAtOnceMax = 4;

/** A topic that cannot be loaded must still be removable. */
export const orUnknown = <T>(reading: Promise<T>): Promise<T | undefined> => reading.catch(() => undefined);

export async function exists(topic: string): Promise<boolean> {
  return (await call(adminPath(topic, 'partitions')).catch(unlessMissing)) !== undefined;
}

export async function incarnationAt(topic: string, ...below: readonly string[]): Promise<string | undefined> {
  if (!topic.startsWith('persistent:')) return undefined;
  return (await orUnknown(call<{ incarnation: string }>(adminPath(topic, ...below, 'incarnation'))))?.incarnation;
}

export async function unconsumedOf(topic: string): Promise<number | undefined> {
  return topic.startsWith('persistent:') ? (await orUnknown(call<{ count: number }>(adminPath(topic, 'unconsumed'))))?.count : 0;
}

export async function topicContents(topic: string): Promise<TopicContents> {
  const incarnation = await incarnationAt(topic);
  const [count, stats] = await Promise.all([unconsumedOf(topic), orUnknown(statsOf(topic))]);
  return { topic, incarnation, count, stats };
}

export async function namespaceContents(namespace: string): Promise<NamespaceContents> {
  const { incarnation } = await call<{ incarnation: string }>(namespacePath(namespace, 'incarnation'));
  const topics: TopicContents[] = [];
  await forEachOf(await topicsIn(namespace), topicsAtOnceMax, async (topic) => void topics.push(await topicContents(topic)));
  return { namespace, incarnation, topics: topics.sort((a, b) => a.topic.localeCompare(b.topic)) };
}

/** A partitioned or scalable topic is listed once, also if it has no partition yet. */
export async function topicsIn(namespace: string): Promise<string[]> {
  const list = (kind: string, below: string) => call<string[]>(namespacePath(namespace).replace('namespaces', kind) + below);
  const [stored, ...lists] = await Promise.all([
    list('namespaces', '/topics?mode=ALL'),
    list('persistent', '/partitioned'),
    list('non-persistent', '/partitioned'),
    list('scalable', ''),
  ]);
  const divided = new Set(lists.flat().map((name) => name.replace(/^topic:/, 'persistent:')));
  return [...divided, ...stored.filter((name) => !divided.has(name.replace(/-partition-\d+$/, '')))];
}

export function deletionQuery(isForced: boolean, incarnation: string | undefined): URLSearchParams {
  return new URLSearchParams({ force: String(isForced), ...(incarnation !== undefined && { incarnation }) });
}

/** Deletes the incarnation that was counted, and no later one. */
export async function deleteTopic({ topic, incarnation }: TopicContents, isForced: boolean, attempt: Attempt): Promise<void> {
  const path = (await partitionsOf(topic)).length > 0 ? adminPath(topic, 'partitions') : adminPath(topic);
  await attempt.send(`${path}?${deletionQuery(isForced, incarnation)}`, 'DELETE');
}
