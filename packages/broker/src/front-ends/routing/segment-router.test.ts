import { parseTopicName } from '@daybook/proto';
import t from 'tap';
import { newLayout, type RecoveredSegment, withRecovered } from '../../common/rules/segment-layout.ts';
import { SegmentRouter } from './segment-router.ts';

/** Whether sequence id 5 counts as stored for the lowest and the highest hash, if only segment 2 has messages of the producer, up to id 9. */
async function storedAfterRecovery(recovered: RecoveredSegment[]): Promise<boolean[]> {
  const scalableTopics = { call: async ({ partition }: { partition: number }) => (partition === 2 ? '9' : null) };
  const name = parseTopicName('persistent://public/default/t');
  const router = new SegmentRouter({ scalableTopics } as never, name, { producerName: 'p', isRoundRobin: true } as never, 0);
  await router.follow(withRecovered(newLayout(1, 0), recovered, 0));
  return [0, 65_535].map((hash) => router.isInSealedSegment(hash, 'key', 5n));
}

t.test('a resend after a reconciliation → a duplicate only within a range that is known', async (t) => {
  t.same(await storedAfterRecovery([{ segmentId: 2, hashRange: { start: 32_768, end: 65_535 } }]), [false, true]);
  t.same(await storedAfterRecovery([{ segmentId: 2 }]), [false, false]);
});
