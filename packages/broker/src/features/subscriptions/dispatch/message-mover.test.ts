import { encodeSharedBatch, parseTopicName } from '@daybook/proto';
import { RealClock } from '@daybook/runtime/real';
import { until } from '@daybook/runtime/testing';
import t from 'tap';
import { DeadLetters, type DeadLettersParts } from './dead-letters.ts';
import { letterBytesMax, MessageMover, type MessageMoverParts, type Move } from './message-mover.ts';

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
    cursor: { properties: new Map(), records: new Map(), setProperties() {}, async flush() {} },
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

t.test('a long queue for two topics → each keeps its order, and a move examines only the front', async (t) => {
  const count = 40_000;
  const moved = [] as number[];
  let looksCount = 0;
  const targets = ['even', 'odd'].map((name) => ({
    get full() {
      looksCount++;
      return name;
    },
  }));
  const letters = new DeadLetters({
    clock: new RealClock(),
    logger: { info() {} },
    log: { ledgers: () => [] },
    cursor: { properties: new Map(), setProperties() {}, async flush() {} },
    isWanted: () => false,
    moved: (positions: Move['position'][]) => void moved.push(...positions.map(({ entryId }) => entryId)),
  } as unknown as DeadLettersParts);
  const ids = [...Array(count).keys()];
  for (const entryId of ids) letters.add({ position: { ledgerId: 1, entryId }, target: targets[entryId % 2] } as Move);
  await until(() => letters.positions.length === 0);
  t.equal(moved.toSorted((a, b) => (a % 2) - (b % 2)).join(), ids.toSorted((a, b) => (a % 2) - (b % 2)).join());
  t.ok(looksCount < 50 * count, `${looksCount / count} looks per message`);
});
