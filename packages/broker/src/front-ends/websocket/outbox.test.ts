import { EventQueue, SimClock } from '@daybook/runtime/sim';
import t from 'tap';
import { FairBudget } from '../../common/memory/fair-budget.ts';
import { octets } from '../shared/octet-texts.ts';
import { Outbox } from './outbox.ts';

function world() {
  const queue = new EventQueue({ seed: 1 });
  const memory = new FairBudget(new SimClock(queue), 10_000_000);
  const writes: Buffer[] = [];
  const sink = {
    writableLength: 0,
    destroyed: false,
    takesMore: true,
    write: (text: string) => {
      writes.push(Buffer.from(text, 'latin1'));
      if (!sink.takesMore) sink.writableLength = text.length;
      return sink.takesMore;
    },
  };
  return { queue, memory, writes, sink, outbox: new Outbox({ sink, clock: new SimClock(queue), memory: memory.account('public'), sent: () => {} }) };
}

t.test('outbox: the frames of a turn → one write, in order, each with its header', async (t) => {
  const { queue, writes, outbox } = world();
  outbox.text('early');
  outbox.open();
  outbox.text(octets('ü'));
  outbox.ping();
  outbox.pong(Buffer.from([1, 255]));
  outbox.text('x'.repeat(126));
  outbox.text('y'.repeat(65_536));
  t.equal(writes.length, 0);
  await queue.run({ untilMs: 1 });
  t.equal(writes.length, 1);
  const expected = Buffer.concat([
    Buffer.from([0x81, 5]),
    Buffer.from('early'),
    Buffer.from([0x81, 2, 0xc3, 0xbc, 0x89, 2]),
    Buffer.from('11'),
    Buffer.from([0x8a, 2, 1, 255, 0x81, 126, 0, 126]),
    Buffer.alloc(126, 'x'),
    Buffer.from([0x81, 127, 0, 0, 0, 0, 0, 1, 0, 0]),
    Buffer.alloc(65_536, 'y'),
  ]);
  t.ok(writes[0]?.equals(expected));
  outbox.text('again');
  await queue.run({ untilMs: 2 });
  t.equal(writes.length, 2);
});

t.test('outbox: a client that reads slowly → gets all of it in pieces; what waits is counted, and each piece shows that it lives', async (t) => {
  const { queue, memory, writes, sink, outbox } = world();
  const texts = Array.from({ length: 5 }, (_, i) => String(i).repeat(300_000));
  outbox.open();
  sink.takesMore = false;
  for (const text of texts) {
    outbox.text(text);
    await queue.run({ untilMs: queue.nowMs + 1 });
  }
  t.equal(writes.length, 1);
  const waitingBytes = outbox.bytesWaiting - sink.writableLength;
  t.ok(waitingBytes > 1_200_000);
  t.equal(memory.taken, waitingBytes);
  t.equal(outbox.movesCount, 0);
  for (let i = 0; outbox.bytesWaiting > 0; i++) {
    sink.writableLength = 0;
    outbox.drained();
    t.equal(outbox.movesCount, i + 1);
  }
  t.equal(memory.taken, 0);
  const head = Buffer.from([0x81, 127, 0, 0, 0, 0, 0, 4, 0x93, 0xe0]);
  t.ok(Buffer.concat(writes).equals(Buffer.concat(texts.flatMap((text) => [head, Buffer.from(text)]))));
  t.equal(outbox.sentBytes, 5 * 300_010);
});

t.test('outbox: a session that ends → gives out what was not sent, and its memory', async (t) => {
  const { queue, memory, writes, sink, outbox } = world();
  outbox.open();
  sink.takesMore = false;
  outbox.text('a'.repeat(300_000));
  await queue.run({ untilMs: 1 });
  outbox.text('b');
  const rest = outbox.takeAll();
  t.equal(Buffer.concat(writes).toString('latin1') + rest, `\x81\x7f\0\0\0\0\0\x04\x93\xe0${'a'.repeat(300_000)}\x81\x01b`);
  t.equal(memory.taken, 0);
  await queue.run({ untilMs: 2 });
  t.equal(writes.length, 1);
});

t.test('outbox: a sink that is gone → nothing is written, nothing is kept', async (t) => {
  const { queue, writes, sink, outbox } = world();
  outbox.open();
  sink.destroyed = true;
  outbox.text('late');
  await queue.run({ untilMs: 1 });
  t.equal(writes.length, 0);
  t.equal(outbox.bytesWaiting, 0);
});

t.test('outbox: much output in one turn → the first part is written at once, and the rest follows in order', async (t) => {
  const { queue, writes, outbox } = world();
  outbox.open();
  for (const letter of 'abc') outbox.text(letter.repeat(50_000));
  t.equal(writes.length, 1);
  await queue.run({ untilMs: 1 });
  t.equal(
    writes
      .join('')
      .match(/a{50000}|b{50000}|c{50000}/g)
      ?.map((text) => text[0])
      .join(''),
    'abc',
  );
});
