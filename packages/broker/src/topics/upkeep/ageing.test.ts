import t from 'tap';
import { names, TopicWorld } from '../../features/subscriptions/testing/topic-world.ts';

const keep = (retentionTimeInMinutes: number, retentionSizeInMB: number) => ({ retention_policies: { retentionTimeInMinutes, retentionSizeInMB } });

/** One ledger for each text, three minutes apart; `s` has acknowledged all but the last. */
async function ledgers(world: TopicWorld, texts: readonly string[]): Promise<void> {
  await world.complete(world.topic.createSubscription('s', 'earliest'));
  for (const text of texts) {
    await world.publishMessages({ text });
    await world.complete(world.log.roll());
    await world.advance(180_000);
  }
  await world.complete(world.topic.storage.skip('s', texts.length - 1));
}

async function left(world: TopicWorld): Promise<string[]> {
  const reader = await world.consumer({ subscription: 'r', isDurable: false, type: 'Exclusive' });
  reader.consumer.close();
  return reader.texts;
}

t.test('time to live: unacknowledged messages older than it → passed, whoever has them; younger ones stay', async (t) => {
  const world = await TopicWorld.open();
  await world.complete(world.topic.createSubscription('nobody', 'earliest'));
  const c = await world.consumer({ type: 'Shared' });
  await world.publishMessages({ text: 'held' }, { text: 'overdue', deliverAtMs: world.clock.wallMs() - 3_600_000 });
  await world.advance(3000);
  await world.publishMessages({ text: 'young' });
  world.setPolicies({ message_ttl_in_seconds: 5 });
  await world.advance(1900);
  t.equal(world.topic.stats().subscriptions.nobody!.msgBacklog, 3, 'not early');
  await world.advance(1200);
  for (const name of ['nobody', 's']) t.match(world.topic.stats().subscriptions[name], { msgBacklog: 1, totalMsgExpired: 2 }, name);
  await world.advance(4000);
  t.match(world.topic.stats().subscriptions, { nobody: { msgBacklog: 0 }, s: { msgBacklog: 0, unackedMessages: 0 } });
  world.setPolicies({});
  await world.publishMessages({ text: 'for good' });
  await world.advance(60_000);
  t.equal(world.topic.stats().subscriptions.s!.msgBacklog, 1);
  t.ok(c.texts.includes('for good'));
});

t.test("time to live: a topic's own → holds over its namespace's at once, until it is taken back", async (t) => {
  const world = await TopicWorld.open();
  const backlog = () => world.topic.stats().subscriptions.s!.msgBacklog;
  await world.complete(world.topic.createSubscription('s', 'earliest'));
  world.setPolicies({ message_ttl_in_seconds: 5 });
  await world.complete(world.topic.setPolicy('message_ttl_in_seconds', 60));
  await world.publishMessages({ text: 'a' });
  await world.advance(20_000);
  t.equal(backlog(), 1);
  await world.complete(world.topic.setPolicy('message_ttl_in_seconds', undefined));
  await world.advance(3000);
  t.equal(backlog(), 0);
  t.same([...world.topic.properties], [], 'policies are no properties');
});

t.test('retention: acknowledged messages → kept as long and as much as it says', async (t) => {
  for (const [policies, expected] of [
    [{}, ['m5']],
    [keep(0, 0), ['m5']],
    [keep(-1, -1), names('m', 6)],
    [keep(10, -1), ['m3', 'm4', 'm5']],
    [keep(-1, 1), ['m3', 'm4', 'm5']],
    [keep(100, 1), ['m3', 'm4', 'm5']],
  ] as const) {
    const world = await TopicWorld.open();
    world.setPolicies(policies);
    const isBySize = 'retention_policies' in policies && policies.retention_policies.retentionSizeInMB === 1;
    await ledgers(world, isBySize ? names('m', 6).map((text) => text.padEnd(500_000)) : names('m', 6));
    await world.advance(30_000);
    await world.complete(world.log.trim());
    t.same(
      (await left(world)).map((text) => text.trim()),
      expected,
      JSON.stringify(policies),
    );
  }
});

t.test('TTL: messages expire while the topic is not loaded → its first consumer does not get them', async (t) => {
  const world = await TopicWorld.open();
  world.setPolicies({ message_ttl_in_seconds: 60 });
  (await world.consumer()).consumer.close();
  await world.publishMessages(...names('m', 20).map((text) => ({ text })));
  await world.complete(world.topic.unload());
  await world.advance(61_000);
  await world.load();
  t.same((await world.consumer()).texts, []);
});
