import { parseTopicName } from '@daybook/proto';
import t from 'tap';
import { TopicOrigin } from './topic-origin.ts';

const at = (entryId: number) => ({ ledgerId: 7, entryId });

/** An owner of a topic whose only ledger was created at the time 5,000, and written at 6,000. */
function ownerWith({ wallMs = 7000, markDelete = at(0), storedMark = markDelete, subscribedMs = 0 }): Promise<TopicOrigin> {
  const ledger = { ledgerId: 7, lastStamp: { storedAtMs: 6000 } };
  const log = {
    properties: new Map(),
    cursors: new Map([['s', { storedMark }]]),
    ledger: () => ledger,
    previous: () => at(9),
    ledgers: () => [ledger],
    countBetween: (after, upTo) => Math.max(0, upTo.entryId - after.entryId),
  };
  const topic = {
    name: parseTopicName('t'),
    lastPosition: at(9),
    storage: { log },
    markDeleteOf: () => markDelete,
    subscriptionStartedMs: () => subscribedMs,
  };
  const broker = { ledgerMetadata: async () => ({ createdAtMs: 5000 }) };
  return TopicOrigin.of({ broker, clock: { wallMs: () => wallMs } }, topic);
}

t.test('a subscription that has lost its last acknowledgements is the same, and one that was moved back is not', async (t) => {
  const origin = (await ownerWith({ markDelete: at(5), storedMark: at(3) })).issue('s');
  t.notOk((await ownerWith({ markDelete: at(3) })).isSubscriptionReplaced('s', origin));
  t.ok((await ownerWith({ markDelete: at(2) })).isSubscriptionReplaced('s', origin));
});

t.test('the origin of an owner whose clock is behind stays valid', async (t) => {
  const origin = (await ownerWith({ wallMs: 1000, subscribedMs: 6500 })).issue('s');
  const next = await ownerWith({ subscribedMs: 6500 });
  t.same([await next.continues(origin), next.isSubscriptionReplaced('s', origin)], [true, false]);
});
