import type { TopicName } from './topic-name.ts';

/** `topic://tenant/namespace/local`. */
export function scalableNameOf({ namespaceName, local }: TopicName): string {
  return `topic://${namespaceName}/${local}`;
}

/** `segment://tenant/namespace/local/0000-7fff-1`. */
export function segmentText(topic: TopicName, { segmentId, hashRange }: { segmentId: number; hashRange: { start: number; end: number } }): string {
  const hex = (hash: number): string => hash.toString(16).padStart(4, '0');
  return `segment://${topic.namespaceName}/${topic.local}/${hex(hashRange.start)}-${hex(hashRange.end)}-${segmentId}`;
}
