import * as fc from 'fast-check';
import t from 'tap';
import { dispatcherConformance } from '../testing/conformance.ts';
import { names, type TestConsumer, TopicWorld, textOf } from '../testing/topic-world.ts';

dispatcherConformance('Key_Shared');
const type = 'Key_Shared';

/** `count` messages `a0`, `b0`, `a1`, ... of these keys in turn. */
function keyed(keys: string, count: number, from = 0): { text: string; key: string }[] {
  return Array.from({ length: count }, (_, i) => keys[i % keys.length]!).map((key, i) => ({
    key,
    text: `${key}${from + Math.floor(i / keys.length)}`,
  }));
}

const letters = 'abcdefghijklmnopqrstuvwxyz';

t.test('Key_Shared: several consumers → each key has one, and every consumer some keys', async (t) => {
  const world = await TopicWorld.open();
  const consumers = [await world.consumer({ type }), await world.consumer({ type }), await world.consumer({ type })];
  await world.publishMessages(...keyed(letters, 260));
  for (const c of consumers) {
    t.ok(c.texts.length >= 20, `${c.texts.length} messages`);
    const keys = new Set(c.texts.map((text) => text[0]));
    for (const key of keys) {
      t.same(
        c.texts.filter((text) => text[0] === key),
        names(key!, 10),
      );
    }
  }
  t.equal(consumers.flatMap((c) => c.texts).length, 260);
});

t.test('Key_Shared: messages without a key → spread over all consumers', async (t) => {
  const world = await TopicWorld.open();
  const a = await world.consumer({ type });
  const b = await world.consumer({ type });
  await world.publishMessages(...names('m', 200).map((text) => ({ text })));
  t.ok(a.texts.length > 50 && b.texts.length > 50, `${a.texts.length} and ${b.texts.length}`);
});

t.test('Key_Shared: one consumer stalls → its keys wait in order, all others go on, and it is said who holds them up', async (t) => {
  const world = await TopicWorld.open();
  const slow = await world.consumer({ type, consumerName: 'slow', flow: { kind: 'window', size: 5 } });
  const busy = await world.consumer({ type });
  busy.onDeliver = (deliveries) => {
    for (const { entry } of deliveries) busy.consumer.acknowledge([entry.position]);
  };
  const messages = keyed(letters, 26_000);
  await world.publishMessages(...messages);
  t.equal(slow.texts.length, 5);
  const keysOfBusy = new Set(busy.texts.map((text) => text[0]));
  t.equal(busy.texts.length, keysOfBusy.size * 1000, 'everything of its keys');
  const waiting = world.topic.subscriptions.get('s').explain();
  t.same(waiting, [{ kind: 'key-waits', consumer: 'slow', messagesCount: 26_000 - 5 - busy.texts.length, sinceMs: world.clock.wallMs() }]);
  slow.onDeliver = (deliveries) => {
    for (const { entry } of deliveries) slow.consumer.acknowledge([entry.position]);
  };
  for (const text of slow.texts) slow.ack(text);
  await world.settle();
  t.equal(slow.texts.length + busy.texts.length, 26_000);
  for (const key of new Set(slow.texts.map((text) => text[0]))) {
    t.same(
      slow.texts.filter((text) => text[0] === key),
      names(key!, 1000),
    );
  }
});

t.test('Key_Shared: a newcomer → gets a key only when what the former consumer holds of it is settled; other keys go on', async (t) => {
  const world = await TopicWorld.open();
  const a = await world.consumer({ type, consumerName: 'a' });
  await world.publishMessages(...keyed(letters, 26));
  const b = await world.consumer({ type, consumerName: 'b' });
  await world.publishMessages(...keyed(letters, 26, 1));
  t.same(b.texts, [], 'all keys have something with a');
  const [wait] = world.topic.subscriptions.get('s').explain();
  t.match(wait, { kind: 'key-waits', consumer: 'a' });
  const moved = letters.split('').filter((key) => !a.texts.includes(`${key}1`));
  t.ok(moved.length > 3 && moved.length < 23, moved.join(''));
  a.ack(`${moved[0]}0`);
  await world.settle();
  t.same(b.texts, [`${moved[0]}1`], 'and nothing else');
  a.consumer.close();
  await world.settle();
  t.equal(b.texts.length, 1 + 2 * 26 - 2);
  for (const key of letters.slice(1)) if (key !== moved[0]) t.ok(b.texts.indexOf(`${key}0`) < b.texts.indexOf(`${key}1`), key);
});

t.test('Key_Shared: consumers that name their key ranges → get those; overlaps and mixtures are refused', async (t) => {
  const world = await TopicWorld.open();
  const low = await world.consumer({ type, keyRanges: [{ first: 0, last: 30_000 }] });
  for (const keyRanges of [[{ first: 30_000, last: 30_001 }], undefined]) {
    await t.rejects(world.consumer({ type, keyRanges }), { code: 'TOPIC_CONSUMER_BUSY' });
  }
  await world.publishMessages(...keyed(letters, 26));
  const lowCount = low.texts.length;
  t.ok(lowCount > 0 && lowCount < 26);
  const high = await world.consumer({ type, keyRanges: [{ first: 30_001, last: 65_535 }] });
  t.equal(high.texts.length, 26 - lowCount, 'what nobody wanted before');
});

t.test('Key_Shared, after consumers of another type → in order of keys from the first message on', async (t) => {
  const world = await TopicWorld.open();
  const shared = await world.consumer({ type: 'Shared', negativeAckDelayMs: 500 });
  await world.publishMessages(...keyed('ab', 8));
  shared.nack('a0');
  shared.consumer.close();
  const c = await world.consumer({ type });
  await world.advance(600);
  t.same(c.texts, ['b0', 'a1', 'b1', 'a2', 'b2', 'a3', 'b3', 'a0']);
  c.consumer.close();
  t.same(
    (await world.consumer({ type: 'Exclusive' })).texts,
    keyed('ab', 8).map(({ text }) => text),
  );
});

/** Consumers come, go, stall and acknowledge in any order: no message overtakes an earlier one of its key that another consumer has, or nobody yet. */
t.test('Key_Shared: any sequence of calls without negative acks → every key in order, and nothing stands still', async (t) => {
  const step = fc.record({
    what: fc.constantFrom('publish', 'publish', 'connect', 'close', 'ack', 'ack', 'ack', 'ack-all', 'ack-all', 'stall', 'go-on'),
    number: fc.nat(1000),
  });
  await fc.assert(
    fc.property(fc.array(step, { minLength: 10, maxLength: 80 }), async (steps) => {
      const world = await TopicWorld.open({ readEntriesMax: 4 });
      const holders = new Map<string, TestConsumer | 'settled'>();
      const live: TestConsumer[] = [];
      let publishedCount = 0;
      const problems: string[] = [];
      const connect = async (size: number) => {
        const c = await world.consumer({ type, flow: { kind: 'credit' } });
        c.onDeliver = (deliveries) => {
          for (const text of deliveries.map(textOf)) {
            for (let earlier = Number(text.slice(1)) - 1; earlier >= 0; earlier--) {
              const holder = holders.get(`${text[0]}${earlier}`);
              if (holder !== 'settled' && holder !== c) problems.push(`${text} before ${text[0]}${earlier}`);
            }
            holders.set(text, c);
          }
        };
        c.consumer.permit(size);
        live.push(c);
        await world.settle();
      };
      const acknowledge = (c: TestConsumer, texts: readonly string[]) => {
        for (const text of texts) {
          if (holders.get(text) !== c) continue;
          holders.set(text, 'settled');
          c.ack(text);
          c.consumer.permit(1);
        }
      };
      for (const { what, number } of steps) {
        const c = live[number % Math.max(1, live.length)];
        if (what === 'publish') {
          await world.publishMessages(...keyed('abcdefgh', 16, publishedCount / 8));
          publishedCount += 16;
        } else if (what === 'connect' && live.length < 5) await connect(1 + (number % 6));
        else if (c === undefined) continue;
        else if (what === 'ack') acknowledge(c, c.texts.slice(number % (c.texts.length + 1)).slice(0, 1));
        else if (what === 'ack-all') acknowledge(c, c.texts);
        else if (what === 'stall' || what === 'go-on') {
          c.isWritable = what === 'go-on';
          c.consumer.writable();
        } else if (what === 'close') {
          live.splice(live.indexOf(c), 1);
          for (const [text, holder] of holders) if (holder === c) holders.delete(text);
          c.consumer.close();
        }
        await world.settle();
      }
      if (live.length === 0) await connect(5);
      for (const c of live) {
        c.isWritable = true;
        c.consumer.permit(publishedCount);
      }
      for (let round = 0; round < 20; round++) {
        for (const c of live) acknowledge(c, c.texts);
        await world.settle();
      }
      const { msgBacklog, unackedMessages, msgInReplay } = world.topic.stats().subscriptions.s ?? {
        msgBacklog: 0,
        unackedMessages: 0,
        msgInReplay: 0,
      };
      if (msgBacklog + unackedMessages + msgInReplay > 0) problems.push(`left: ${msgBacklog} ${unackedMessages} ${msgInReplay}`);
      if (problems.length > 0) throw new Error(problems.join('\n'));
    }),
    { numRuns: 100 },
  );
  t.pass();
});
