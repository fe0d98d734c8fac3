import { decodeMessage, encodeMessage, joinBatch } from '@daybook/proto';
import t from 'tap';
import { blankStamp, LedgerStamp, stampIn } from '../../../storage/entry-stamp.ts';
import { logName, TopicWorld } from '../testing/topic-world.ts';

const minute = 60_000;
const day = 24 * 60 * 60 * 1000;
const metadata = { producerName: 'p', sequenceId: 0n, publishTimeMs: 1, properties: [], encryptionKeys: [], replicateTo: [] };
const batchOf = (size) =>
  encodeMessage({
    metadata: { ...metadata, messagesInBatch: size },
    payload: joinBatch(Array.from({ length: size }, () => ({ metadata: { properties: [] }, payload: Buffer.of(1) }))),
  });
const textsOf = async (world, options = {}) => {
  const session = await world.consumer({ subscription: 'r', type: 'Exclusive', isDurable: false, ...options });
  await world.advance(10);
  session.consumer.close();
  return session.texts;
};

/** Releases before 0.4.0 stored entries without stamps, as an append without facts does. */
async function opened(t, isUnstamped) {
  const world = await TopicWorld.open();
  const publish = world.publishMessages.bind(world);
  if (isUnstamped) {
    // Their ledgers have no record of the latest publish time either.
    const { add } = LedgerStamp.prototype;
    t.capture(LedgerStamp.prototype, 'add', function (entry, facts, nowMs) {
      add.call(this, entry, { ...facts, publishTimeMs: Number.MAX_SAFE_INTEGER }, nowMs);
    });
    world.publishMessages = (...messages) => {
      const { log } = world;
      log.append = (payload) => Object.getPrototypeOf(log).append.call(log, payload);
      return publish(...messages);
    };
  }
  await world.advance(3 * day);
  const at = (text, skewMs) => world.publishMessages({ text, publishTimeMs: world.clock.wallMs() + skewMs });
  return { world, at };
}

t.test("a stamp → is Pulsar's broker entry metadata, with fixed bytes", async (t) => {
  const entry = Buffer.concat([blankStamp, batchOf(1)]);
  new LedgerStamp().add(entry, { messagesCount: 300, publishTimeMs: 2 ** 63 }, 1_700_000_000_000);
  t.equal(entry.toString('hex', 0, 30), '0e02000000180880d095ffbcb10068ac8280800070ffffffffffff7f7802');
  t.same(decodeMessage(entry).brokerEntry, { brokerTimestampMs: 1_700_000_000_000, index: undefined });
  t.same(stampIn(entry), { storedAtMs: 1_700_000_000_000, messagesCount: 300, publishTimeMaxMs: 2 ** 49 - 1, hasChunks: false, hasDelays: false });
});

for (const isUnstamped of [false, true]) {
  const kind = isUnstamped ? 'without stamps' : 'with stamps';

  t.test(`${kind}: retention and TTL → follow the broker's clock, whatever producers claim`, async (t) => {
    const { world, at } = await opened(t, isUnstamped);
    const retention_policies = { retentionTimeInMinutes: 60, retentionSizeInMB: -1 };
    world.setPolicies({ retention_policies, message_ttl_in_seconds: 1800 });
    await world.complete(world.topic.createSubscription('s', 'earliest'));
    for (const [text, skewMs] of [
      ['early', 2 * day],
      ['right', 0],
      ['late', -2 * day],
    ])
      await at(text, skewMs);
    await world.crash();
    const stateAfter = async (minutes) => {
      await world.advance(minutes * minute);
      await world.complete(world.log.trim());
      return [world.topic.stats().subscriptions.s.msgBacklog, await textsOf(world)];
    };
    t.same(await stateAfter(29), [3, ['early', 'right', 'late']]);
    t.same(await stateAfter(3), [0, ['early', 'right', 'late']]);
    t.same(await stateAfter(30), [0, []]);
  });

  t.test(`${kind}: a seek by time → starts at the first message published then or later, in any order of times`, async (t) => {
    const { world } = await opened(t, isUnstamped);
    await world.complete(world.topic.createSubscription('s', 'earliest'));
    const random = world.queue.random.fork('test');
    const times = [];
    for (let index = 0; index < 60; index++) {
      times.push(world.clock.wallMs() + (random.u32() % 3 === 0 ? (random.u32() % 20_000) - 15_000 : 0));
      await world.publishMessages({ text: String(index), publishTimeMs: times[index] });
      await world.advance(1000);
      if (index % 17 === 16) await (index % 2 === 0 ? world.crash() : world.complete(world.log.roll()));
    }
    for (const publishTimeMs of [0, ...times, times[59] + day]) {
      const initial = await world.complete(world.topic.storage.startOf({ publishTimeMs }));
      t.equal(
        Number((await textsOf(world, { initial }))[0] ?? -1),
        times.findIndex((timeMs) => timeMs >= publishTimeMs),
      );
    }
  });
}

t.test('a TTL → expires each message of an open ledger at its own time; the backlog age is the broker’s too', async (t) => {
  const { world, at } = await opened(t, false);
  world.setPolicies({ message_ttl_in_seconds: 10 });
  await world.complete(world.topic.createSubscription('s', 'earliest'));
  await at('first', day);
  await world.advance(8000);
  await at('second', -day);
  const publishedMs = world.clock.wallMs() - day;
  await world.advance(4500);
  await world.complete(world.topic.lookAtAges(500, { ofAll: true }));
  const stats = world.topic.stats();
  t.same([stats.subscriptions.s.msgBacklog, stats.oldestBacklogMessageAgeSeconds], [1, 4]);
  t.equal(stats.earliestMsgPublishTimeInBacklogs, publishedMs, 'this field is a publish time in Pulsar');
});

t.test('a trim on request → applies a size retention at once', async (t) => {
  const world = await TopicWorld.open();
  world.setPolicies({ retention_policies: { retentionTimeInMinutes: -1, retentionSizeInMB: 1 } });
  for (const text of 'abc') {
    await world.publish(text.repeat(1024 * 1024));
    await world.complete(world.log.roll());
  }
  await world.complete(world.topic.storage.trim());
  t.equal(world.log.entriesCount, 1);
});

t.test('backlogs → are exact in messages with batches, chunks and holes, across rollovers and crashes, also when unloaded', async (t) => {
  for (let seed = 1; seed <= 10; seed++) {
    const world = await TopicWorld.open({}, seed);
    const random = world.queue.random.fork('test');
    await world.complete(world.topic.createSubscription('s', 'earliest'));
    const left = [];
    for (let count = 0; count < 30; count++) {
      const batchSize = random.u32() % 9;
      const chunks = [0, 1].map((chunkId) =>
        encodeMessage({ metadata: { ...metadata, uuid: `u${count}`, chunkId, chunksCount: 2 }, payload: Buffer.of(1) }),
      );
      const positions = await world.publishEntries(...(batchSize === 0 ? chunks : [batchOf(batchSize)]));
      left.push(
        ...(batchSize === 0 ? [positions] : Array.from({ length: batchSize }, (_, index) => [{ ...positions[0], batchIndexes: [index], batchSize }])),
      );
      if (random.u32() % 10 === 0) await (count % 2 === 0 ? world.crash() : world.complete(world.log.roll()));
    }
    while (left.length > 0) {
      const { consumer } = await world.consumer({ flow: { kind: 'credit' } });
      for (let count = 0; count < 25 && left.length > 0; count++) consumer.acknowledge(left.splice(random.u32() % left.length, 1)[0]);
      await world.complete(consumer.persistAcknowledgements());
      const [stored] = await world.complete(world.logsOfBroker().backlogs(logName));
      await world.crash();
      await world.complete(world.topic.lookAtAges(500, { ofAll: false }));
      t.same([world.topic.stats().subscriptions.s.backlogMessages, await world.complete(stored.countMessages())], [left.length, left.length]);
    }
  }
});
