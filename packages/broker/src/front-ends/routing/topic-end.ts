import type { Watch } from '@daybook/metadata';
import type { PartitionedTopic } from '../../common/contract/broker.ts';
import { activeSegments } from '../../common/rules/segment-layout.ts';
import type { ConsumerRoute } from './consumer-route.ts';
import type { Routes, RoutesOptions } from './routes.ts';

const againMs = 500;

/**
 * Calls `reached` if the end of every route is the end of a partitioned or scalable topic. A sealed segment ends too, and so does a
 * partition that has just become one, so only the topic's record can tell. It gives up once a route has more to deliver.
 */
export function whenAtEnd({ broker, clock, topic }: RoutesOptions, routes: Pick<Routes<ConsumerRoute>, 'all'>, reached: () => void): Watch {
  let isStopped = false;
  const look = async (): Promise<void> => {
    const record = await broker.partitionedTopics.find(topic).catch(() => undefined);
    if (isStopped || routes.all.some(({ isAtEnd }) => !isAtEnd)) return;
    const ended = new Set(routes.all.map((route) => route.topic.partition));
    if (record !== undefined && lastPartsOf(record)?.every((index) => ended.has(index))) reached();
    else timer = clock.after(againMs, () => void look());
  };
  let timer = clock.after(0, () => void look());
  return {
    stop() {
      isStopped = true;
      timer.cancel();
    },
  };
}

/** Undefined while further segments can follow. */
function lastPartsOf({ layout, partitions }: PartitionedTopic): number[] | undefined {
  if (layout === undefined) return Array.from({ length: partitions }, (_, index) => index);
  return layout.isTerminated ? activeSegments(layout).map(({ segmentId }) => segmentId) : undefined;
}
