import { encodeSharedBatch, parseTopicName } from '@daybook/proto';
import { RealClock } from '@daybook/runtime/real';
import t from 'tap';
import { letterBytesMax, MessageMover, type MessageMoverParts, type Move } from './message-mover.js';

t.test('message mover: batched messages → each counts once against the bytes of one move', async (t) => {
  const payload = Buffer.alloc(letterBytesMax / 4);
  const entry = {
    payload: Buffer.from(
      encodeSharedBatch(
        'p',
        [0n, 1n, 2n].map((sequenceId) => ({ sequenceId, publishTimeMs: 0, payload })),
      ),
    ),
  };
  const mover = new MessageMover({
    work: { clock: new RealClock(), owner: 'public' },
    letterbox: { send: async () => {} },
    log: { readOne: async () => entry, ledgers: () => [] },
    cursor: { properties: new Map(), setProperties() {}, async flush() {} },
    stop: new AbortController().signal,
    isWanted: () => true,
    moved() {},
  } as unknown as MessageMoverParts);
  const target = parseTopicName('dead');
  const moves = [0, 1].flatMap((entryId) =>
    [0, 1, 2].map((index) => ({ position: { ledgerId: 1, entryId, batch: { index, size: 3 } }, target }) as Move),
  );
  t.equal(await mover.move(moves), 4);
});
