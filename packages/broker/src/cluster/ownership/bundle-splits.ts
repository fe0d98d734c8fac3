export interface TopicLoad {
  readonly hash: number;
  readonly load: number;
}

/** A bundle with less load is never split. */
const bundleLoadMin = 2000;
/** A bundle is too large to balance above this part of a broker's fair share. */
const shareMax = 0.6;

/**
 * The hashes at which to split a bundle, or none. The parts get at most half of the limit, so that the load has to double before
 * the next split. A bundle whose load is mostly that of one topic stays whole.
 */
export function splitPoints(topics: readonly TopicLoad[], fairShare: number): number[] {
  const limit = Math.max(bundleLoadMin, shareMax * fairShare);
  const total = topics.reduce((sum, { load }) => sum + load, 0);
  const largest = topics.reduce((most, { load }) => Math.max(most, load), 0);
  if (total <= limit || total - largest <= limit / 2) return [];
  const points: number[] = [];
  let previous: TopicLoad | undefined;
  let partLoad = 0;
  for (const topic of topics.toSorted((a, b) => a.hash - b.hash)) {
    if (previous !== undefined && previous.hash < topic.hash && partLoad + topic.load > limit / 2) {
      points.push(Math.ceil((previous.hash + topic.hash) / 2));
      partLoad = 0;
    }
    partLoad += topic.load;
    previous = topic;
  }
  return points;
}
