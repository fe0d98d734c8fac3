import type { LoadStatus } from '@daybook/broker/backup';
import { topicPath } from '@daybook/client';
import { mixed, partitionOf, type TopicName } from '@daybook/proto';
import { wholeMurmur3 } from '@daybook/proto/internal';
import { cliErrors } from '../../common/errors.ts';
import { type BrokerCalls, ignoring } from './broker-calls.ts';

interface Segment {
  readonly segmentId: number;
  readonly state: 'ACTIVE' | 'SEALED';
  readonly hashRange: { readonly start: number; readonly end: number };
}

export interface TargetSegments {
  /** The segments that take the messages, by ascending hash range. */
  readonly topics: readonly string[];
  /** The others, which may have earlier messages. */
  readonly sealed: readonly string[];
  /** An index in `topics`. Messages without a key go by their line number. */
  indexOf(key: string | number): number;
}

function pathOf({ full }: TopicName): string {
  return topicPath(full).replace('persistent', 'scalable');
}

async function segmentsOf(calls: BrokerCalls, name: TopicName): Promise<Segment[] | undefined> {
  const layout = await calls.json<{ segments: Record<string, Segment> }>('GET', pathOf(name)).catch(ignoring(404));
  return layout && Object.values(layout.segments).sort((a, b) => a.hashRange.start - b.hashRange.start);
}

export async function segmentNames(calls: BrokerCalls, name: TopicName): Promise<string[]> {
  return ((await segmentsOf(calls, name)) ?? []).map(({ segmentId }) => partitionOf(name, segmentId).full);
}

/**
 * Creates the topic if it is missing. A segment cannot be sealed while it is loading, so one that was sealed with this import's id
 * has all its messages. The import then continues with the segments that it began with.
 */
export async function targetSegments(calls: BrokerCalls, name: TopicName, importId: string): Promise<TargetSegments> {
  if ((await segmentsOf(calls, name)) === undefined) await calls.json('PUT', pathOf(name)).catch(ignoring(409));
  const all = await segmentsOf(calls, name);
  if (all === undefined) throw cliErrors.NOT_DONE(`${name.full} is not a scalable topic: name it without topic://`);
  const nameOf = ({ segmentId }: Segment): string => partitionOf(name, segmentId).full;
  const begun: Segment[] = [];
  for (const segment of all) if ((await calls.onTopic<LoadStatus>('GET', nameOf(segment), 'load')).id === importId) begun.push(segment);
  const targets = begun.some(({ state }) => state === 'SEALED') ? begun : all.filter(({ state }) => state === 'ACTIVE');
  return {
    topics: targets.map(nameOf),
    sealed: all.filter((one) => one.state === 'SEALED' && !targets.includes(one)).map(nameOf),
    indexOf(key) {
      const hash = (typeof key === 'string' ? wholeMurmur3(Buffer.from(key)) : mixed(key)) >>> 16;
      return targets.findIndex(({ hashRange }) => hashRange.start <= hash && hash <= hashRange.end);
    },
  };
}
