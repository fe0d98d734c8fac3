/** A query parameter of Pulsar's REST API that cannot change delivery, deletion or security in Daybook. */
export interface IgnoredParameter {
  readonly names: readonly string[];
  /** A segment of each path on which it is ignored, optionally after a method; undefined: every path. */
  readonly paths?: readonly string[];
  readonly reason: string;
}

/**
 * Every query parameter of Pulsar is declared in its route's `querystring` or listed here: pulsar-api.test.ts checks
 * that. docs/reference/differences.md is generated from this list.
 */
export const ignoredParameters: readonly IgnoredParameter[] = [
  { names: ['authoritative'], reason: 'brokers forward requests instead of redirecting them' },
  { names: ['includeSystemTopic'], reason: "Pulsar's system topics do not exist" },
  { names: ['force'], paths: ['POST /partitions'], reason: 'adding partitions is always safe to retry' },
  { names: ['force'], paths: ['DELETE /{bundle}'], reason: 'a bundle with topics is never deleted (409)' },
  { names: ['unload'], paths: ['/split'], reason: 'a split always unloads the bundle' },
  {
    names: ['maxConcurrentUnloadPerSec', 'forcedTerminateTopic'],
    paths: ['/shutdown'],
    reason: 'a shutdown disconnects all clients and hands over all topics at once',
  },
  { names: ['topicVersion'], paths: ['/health'], reason: 'there is one kind of health check' },
  { names: ['getPreciseBacklog', 'subscriptionBacklogSize'], paths: ['/stats', '/partitioned-stats'], reason: 'both are always computed' },
  {
    names: ['metadata'],
    paths: ['/coordinatorInternalStats', '/pendingAckInternalStats', '/transactionBufferInternalStats'],
    reason: 'not reported',
  },
  { names: ['lowWaterMarks', 'segmentStats'], paths: ['/pendingAckStats', '/transactionBufferStats'], reason: 'not reported' },
];
