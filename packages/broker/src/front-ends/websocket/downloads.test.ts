import { EventQueue, SimClock } from '@daybook/runtime/sim';
import t from 'tap';
import { FairBudget } from '../../common/memory/fair-budget.ts';
import { binaryTrailerOf, Downloads } from './downloads.ts';

/** A link with an unlimited buffer, and a client that puts pieces together and answers probes. */
function link(bytesPerSecond: number, roundTripMs: number) {
  const queue = new EventQueue({ seed: 1 });
  const clock = new SimClock(queue);
  const memory = new FairBudget(clock, 2 ** 30).account('');
  const arrived: { id: number; octets: string; atMs: number }[] = [];
  const pieces = new Map<number, string>();
  let freeAtMs = 0;
  const carry = (octets: string, receive: () => void) => {
    freeAtMs = Math.max(freeAtMs, queue.nowMs) + (octets.length * 1000) / bytesPerSecond;
    clock.after(freeAtMs - queue.nowMs + roundTripMs / 2, receive);
  };
  const session = {
    memory,
    send: (text: string) =>
      carry(text, () => {
        const [octets, id] = text.split('#');
        if (id === undefined) clock.after(roundTripMs / 2, () => downloads.probed());
        else arrived.push({ id: Number(id), octets, atMs: queue.nowMs });
      }),
    sendBinary: (frame: string) =>
      carry(frame, () => {
        const trailer = Buffer.from(frame.slice(-4), 'latin1').readUInt32BE();
        const id = trailer % 2 ** 31;
        const octets = (pieces.get(id) ?? '') + frame.slice(0, -4);
        pieces.set(id, trailer === id ? '' : octets);
        if (trailer === id) arrived.push({ id, octets, atMs: queue.nowMs });
      }),
  };
  const downloads = new Downloads(session, clock);
  const channel = (id: number) => ({
    id,
    wakesCount: 0,
    writable() {
      this.wakesCount++;
    },
    send(octets: string, isText = false) {
      if (downloads.defers(this, octets, isText)) return;
      if (isText) session.send(`${octets}#${id}`);
      else session.sendBinary(octets + binaryTrailerOf(id));
    },
  });
  return { queue, memory, downloads, arrived, channel };
}

const octetsOf = (count: number, seed: number) => Buffer.alloc(count, `${seed} of a frame,`).toString('latin1');

for (const [bytesPerSecond, roundTripMs] of [
  [50_000, 20],
  [50_000, 700],
  [1_000_000, 100],
  [10_000_000, 200],
])
  t.test(`downloads at ${bytesPerSecond} B/s and ${roundTripMs} ms → the link stays busy, and other channels wait little`, async (t) => {
    const { queue, memory, arrived, channel } = link(bytesPerSecond, roundTripMs);
    const bulk = channel(1);
    const live = channel(2);
    const frames = [1, 2, 3, 4].map((seed) => octetsOf(bytesPerSecond * 5, seed));
    for (const frame of frames) bulk.send(frame);
    bulk.send('after them', true);
    for (let second = 1; second < 20; second++) {
      await queue.run({ untilMs: second * 1000 });
      live.send(`${queue.nowMs}`, second % 2 === 0);
    }
    await queue.run({ untilMs: 100_000 });
    const [ofBulk, ofLive] = [1, 2].map((wanted) => arrived.filter(({ id }) => id === wanted));
    t.ok(ofBulk.length === 5 && ofBulk.every(({ octets }, at) => octets === (frames[at] ?? 'after them')), 'whole and in order');
    t.ok(ofBulk[4].atMs < 25_000, `20 s of data took ${ofBulk[4].atMs} ms`);
    const delayMs = Math.max(...ofLive.map(({ octets, atMs }) => atMs - Number(octets)));
    t.ok(ofLive.length === 19 && delayMs < 3000 + roundTripMs, `the longest delay was ${delayMs} ms`);
    t.equal(memory.taken, 0);
  });

t.test('downloads: a channel with much waiting → only it has no room, until that is sent or dropped', async (t) => {
  const { queue, memory, downloads, channel } = link(1_000_000, 10);
  const one = channel(1);
  const other = channel(2);
  const idle = channel(3);
  for (const each of [one, other]) each.send(octetsOf(5_000_000, 1));
  t.same(
    [one, other, idle].map((each) => downloads.hasRoomFor(each)),
    [false, false, true],
  );
  downloads.drop(other);
  await queue.run({ untilMs: 20_000 });
  t.same([downloads.hasRoomFor(one), one.wakesCount > 0, other.wakesCount, memory.taken], [true, true, 0, 0]);
});
