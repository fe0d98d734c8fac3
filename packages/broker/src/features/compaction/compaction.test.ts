import { until } from '@daybook/runtime/testing';
import t from 'tap';
import type { SubscribeOptions } from '../../common/contract/topic.ts';
import { frontEndUnderTest, rest, TestClient } from '../../front-ends/shared/testing/front-end-under-test.ts';
import { type TestConsumer, TopicWorld } from '../subscriptions/testing/topic-world.ts';

type Words = readonly [key: string | undefined, text: string];

const publish = (world: TopicWorld, ...messages: Words[]) => world.publishMessages(...messages.map(([key, text]) => ({ text, key })));

async function compact(world: TopicWorld): Promise<void> {
  world.topic.compact();
  while (world.topic.compaction.status.status === 'RUNNING') await world.advance(10);
  if (world.topic.compaction.status.status !== 'SUCCESS') throw new Error(world.topic.compaction.status.lastError);
}

let readersCount = 0;
function reader(world: TopicWorld, options: Partial<SubscribeOptions> = {}): Promise<TestConsumer> {
  return world.consumer({ type: 'Exclusive', isDurable: false, isCompacted: true, subscription: `reader-${readersCount++}`, ...options });
}

t.test('compaction: the last message of each key is left, empty ones delete theirs, and what comes later follows', async (t) => {
  const world = await TopicWorld.open();
  const before = await publish(world, ['a', 'a1'], ['b', 'b1'], [undefined, 'none'], ['c', 'c1'], ['a', 'a2'], ['b', '']);
  t.same((await reader(world)).texts, ['a1', 'b1', 'none', 'c1', 'a2', ''], 'nothing was compacted yet');
  await compact(world);
  await publish(world, ['c', 'c2'], ['a', 'a3']);
  const first = await reader(world);
  await world.advance(10);
  t.same(first.texts, ['c1', 'a2', 'c2', 'a3']);
  t.same(first.positionOf('c1'), before[3], 'messages keep their ids');
  t.same((await reader(world, { isCompacted: false })).texts.length, 8, 'others see everything');
  await compact(world);
  t.equal(first.ended_, undefined, 'a compaction disconnects nobody');
  const again = await reader(world, { initial: { position: before[4]!, isInclusive: false } });
  await world.advance(10);
  t.same(again.texts, ['', 'c2', 'a3'], 'it may have seen b');
  t.match(world.topic.stats().compaction, { lastCompactionRemovedEventCount: 2 });
  // As after a restart, with the log itself gone.
  await publish(world, ['d', 'd1']);
  await world.complete(world.log.roll());
  await world.complete(world.log.trim());
  await world.complete(world.topic.unload());
  await world.load();
  const last = await reader(world);
  await world.advance(10);
  t.same(last.texts, ['c2', 'a3', 'd1']);
  t.same(
    world.topic.subscriptionNames.filter((name) => name.startsWith('__')),
    [],
  );
});

t.test('compaction by a threshold → nothing is trimmed before the first run, and the topic is no unused one', async (t) => {
  const world = await TopicWorld.open();
  const afterTrimming = async () => {
    await publish(world, ['a', 'a1'], ['b', 'b1']);
    await world.complete(world.log.roll());
    await world.complete(world.log.trim());
    const { consumer, texts } = await reader(world);
    await world.advance(10);
    consumer.close();
    return [texts.length, Number(world.topic.deletionRules.inactiveTopicMaxMs === Number.POSITIVE_INFINITY)];
  };
  const setThreshold = async (bytes: number) => {
    world.setPolicies({ compaction_threshold: bytes });
    await world.advance(10);
  };
  t.same(await afterTrimming(), [0, 0]);
  await setThreshold(1_000_000);
  t.same(await afterTrimming(), [2, 1]);
  await setThreshold(0);
  t.same(await afterTrimming(), [0, 0]);
  await compact(world);
  await setThreshold(0);
  t.same(await afterTrimming(), [2, 1], 'once it was compacted it stays so');
});

t.test(
  'compaction: a reader that needs deletions goes on behind a message → gets everything since, or has to begin again where some is gone',
  async (t) => {
    const world = await TopicWorld.open();
    const [, position] = await publish(world, ['a', 'a1'], ['b', 'b1']);
    const behind = { initial: { position: position!, isInclusive: false } };
    const [, last] = await publish(world, ['a', ''], ['c', 'c1']);
    await compact(world);
    const readers = [await reader(world, behind), await reader(world, { ...behind, needsDeletions: true })];
    await world.advance(10);
    t.same(
      readers.map(({ texts }) => texts),
      [
        ['', 'c1'],
        ['', 'c1'],
      ],
    );
    await world.complete(world.log.roll());
    const [newest] = await publish(world, ['d', 'd1']);
    await world.complete(world.log.trim());
    const late = await reader(world, { ...behind, needsDeletions: true });
    const current = await reader(world, { initial: { position: newest!, isInclusive: false }, needsDeletions: true });
    const trimmed = await reader(world, { initial: { position: last!, isInclusive: false }, needsDeletions: true });
    const within = { ...last!, batchIndexes: [0], batchSize: 2 };
    const cut = await reader(world, { initial: { position: within, isInclusive: false }, needsDeletions: true });
    await publish(world, ['d', '']);
    await world.advance(10);
    t.equal(late.ended_, 'outrun');
    t.same([current.texts, current.ended_], [[''], undefined]);
    t.same([trimmed.texts, trimmed.ended_], [['d1', ''], undefined], 'its message is gone, and it was the last of those');
    t.same([cut.texts, cut.ended_], [[], 'outrun'], 'the rest of a batch is gone');
  },
);

t.test('compaction: of a batch only the last messages of their keys are left; a window of one goes through both parts', async (t) => {
  const world = await TopicWorld.open();
  const one = { kind: 'window', size: 1 } as const;
  await publish(world, ['a', 'a1'], ['b', 'b1'], ['a', 'a2'], ['c', 'c1']);
  await compact(world);
  await publish(world, ['d', 'd1'], ['d', 'd2']);
  const session = await reader(world, { flow: one });
  const seen: string[] = [];
  for (let i = 0; i < 8; i++) {
    await world.advance(10);
    t.ok(session.deliveries.length <= 1);
    for (const delivery of session.deliveries.splice(0)) {
      seen.push(String(delivery.message?.payload));
      session.consumer.acknowledge([delivery.entry.position]);
      session.consumer.acknowledge([delivery.entry.position]);
    }
  }
  t.same(seen, ['b1', 'a2', 'c1', 'd1', 'd2']);
});

t.test('compaction over REST and WebSocket, also of batches → readers with readCompacted=true', async (t) => {
  const { base } = await frontEndUnderTest(t);
  const topic = 'persistent/public/default/t';
  const producer = await TestClient.open(base, `producer/${topic}`);
  const message = (key: string, text: string) => ({ key, payload: Buffer.from(text).toString('base64') });
  producer.send([message('a', 'a1'), message('a', 'a2'), message('b', 'b1')]);
  producer.send([message('b', 'b2'), message('b', 'b3')]);
  await producer.take(2);
  t.match(await rest(base, 'GET', `/admin/v2/${topic}/compaction`), { json: { status: 'NOT_RUN', lastError: '' } });
  t.equal((await rest(base, 'PUT', `/admin/v2/${topic}/compaction`)).status, 204);
  const status = async () => ((await rest(base, 'GET', `/admin/v2/${topic}/compaction`)).json as { status: string }).status;
  await until(async () => (await status()) !== 'RUNNING');
  t.equal(await status(), 'SUCCESS');
  const compacted = await TestClient.open(base, `reader/${topic}?messageId=earliest&readCompacted=true`);
  producer.send(message('c', 'c1'));
  const texts = (await compacted.take(3)).map(({ payload }) => Buffer.from(String(payload), 'base64').toString());
  t.same(texts, ['a2', 'b3', 'c1']);
  const durable = await TestClient.open(base, `consumer/${topic}/s?subscriptionInitialPosition=Earliest&readCompacted=true`);
  t.same(
    (await durable.take(3)).map(({ key }) => key),
    ['a', 'b', 'c'],
  );
  t.equal((await rest(base, 'DELETE', `/admin/v2/${topic}?force=true`)).status, 204);
  t.equal((await compacted.end()).code, 4404);
});

// Each pass reads twice, once per ledger.
for (const readNumber of [1, 2, 3]) {
  t.test(`a ledger is trimmed during read ${readNumber} of a compaction → the other keys remain`, async (t) => {
    const world = await TopicWorld.open();
    const { log } = world;
    log.keepAfter = log.beforeFirst;
    const [trimmed] = await publish(world, ['x', 'x1']);
    await world.complete(log.roll());
    await publish(world, ['a', 'a1'], ['b', 'b1']);
    const { read } = log;
    let readsCount = 0;
    log.read = (...parameters) =>
      read(...parameters).then(async (entries) => {
        if (++readsCount !== readNumber) return entries;
        log.keepAfter = undefined;
        world.topic.compaction.cursor.acknowledgeUpTo(trimmed);
        await log.trim({ isForced: true });
        return entries;
      });
    await compact(world);
    const client = await reader(world);
    await world.advance(10);
    t.same(client.texts, ['a1', 'b1']);
  });
}
