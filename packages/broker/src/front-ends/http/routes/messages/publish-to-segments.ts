import { partitionOf, type TopicName } from '@daybook/proto';
import { topicErrors } from '../../../../common/contract/errors.js';
import type { Layout } from '../../../../common/contract/scalable-topics.js';
import type { Caller } from '../../../../common/contract/topic.js';
import { isConverting } from '../../../../common/rules/segment-layout.js';
import { SegmentRouter } from '../../../routing/segment-router.js';
import { type GivenMessage, type GivenMessages, idempotencyKeyOf, routingKeyOfGiven } from '../../given-messages.js';
import type { PublishAnswer, PublishResult } from '../../message-publisher.js';
import { patienceMs, type RouteContext } from '../base/route-context.js';

interface Parts extends Pick<RouteContext, 'broker' | 'clock'> {
  publishPart(segment: TopicName, body: GivenMessages): Promise<PublishAnswer>;
}

const retryMs = 10;

/** Publishes each message to the segment of its key. Those that a sealed segment refuses go to its children, in their order. */
export async function publishToSegments(
  { broker, clock, publishPart }: Parts,
  { name, layout: first, turn, caller }: { name: TopicName; layout: Layout; turn: number; caller: Caller },
  body: GivenMessages,
): Promise<PublishAnswer> {
  const router = new SegmentRouter(
    broker,
    name,
    { producerName: body.producerName || undefined, isRoundRobin: true, hashingScheme: 'JavaStringHash' },
    turn,
  );
  const results: PublishResult[] = [];
  let schemaVersion = -1;
  let sequenceId: bigint | undefined;
  let waiting = body.messages.map((given, place) => {
    sequenceId = /^\d+$/.test(String(given.sequenceId)) ? BigInt(String(given.sequenceId)) : sequenceId === undefined ? undefined : sequenceId + 1n;
    // A message without a sequence id follows the one before it, which may go to another segment.
    const message: GivenMessage = given.sequenceId == null && sequenceId !== undefined ? { ...given, sequenceId } : given;
    return { place, message, sequenceId, hash: router.hashOf(routingKeyOfGiven(given, caller), sequenceId) };
  });
  let errorMsg = 'a split or merge has not finished: send it again';
  const deadlineMs = clock.monoMs() + patienceMs;
  for (let layout = first; waiting.length > 0 && clock.monoMs() < deadlineMs; ) {
    if (layout.isTerminated && waiting.length === body.messages.length) throw topicErrors.TERMINATED(name.full);
    if (layout.isTerminated) {
      errorMsg = topicErrors.TERMINATED(name.full).message;
      break;
    }
    await router.follow(layout);
    const parts = new Map<number, typeof waiting>();
    for (const one of isConverting(layout) ? [] : waiting) {
      const segmentId = router.segmentIdOf(one.hash);
      if (
        one.sequenceId !== undefined &&
        idempotencyKeyOf(one.message) === undefined &&
        router.isInSealedSegment(one.hash, one.message.key?.toString(), one.sequenceId)
      )
        results[one.place] = { messageId: `-1:-1:${segmentId}`, duplicate: true, errorCode: 0, schemaVersion };
      else if (parts.get(segmentId)?.push(one) === undefined) parts.set(segmentId, [one]);
    }
    const publishing = Array.from(parts, async ([segmentId, part]) => {
      const segment = partitionOf(name, segmentId);
      const answer = await publishPart(segment, { ...body, messages: part.map(({ message }) => message) }).catch((error: unknown) =>
        topicErrors.TERMINATED.is(error) ? undefined : Promise.reject(error),
      );
      if (answer === undefined) return;
      schemaVersion = answer.schemaVersion;
      const sealed = new Set(answer.terminatedIndexes);
      for (const [at, result] of answer.messagePublishResults.entries())
        if (!sealed.has(at)) results[(part[at] as (typeof part)[number]).place] = result;
    });
    await Promise.all(publishing);
    waiting = waiting.filter(({ place }) => results[place] === undefined);
    for (const { epoch } = layout; waiting.length > 0 && layout.epoch === epoch && !layout.isTerminated && clock.monoMs() < deadlineMs; ) {
      await clock.sleep(retryMs);
      layout = await broker.scalableTopics.layoutOf(name);
    }
  }
  for (const { place } of waiting) results[place] = { errorCode: 1, errorMsg, schemaVersion };
  return { messagePublishResults: results, schemaVersion };
}
