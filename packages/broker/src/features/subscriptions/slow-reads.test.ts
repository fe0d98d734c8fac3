import t from 'tap';
import { names, TopicWorld } from './testing/topic-world.ts';

/** Holds m0 to m5. Every read takes 5 ms. */
async function slowWorld() {
  const world = await TopicWorld.open();
  await world.publish(...names('m', 6));
  for (const method of ['read', 'readOne']) {
    const read = world.log[method].bind(world.log);
    world.log[method] = (...parameters) => read(...parameters).finally(() => world.clock.sleep(5));
  }
  return world;
}

for (const type of ['Failover', 'Exclusive']) {
  t.test(`${type}: messages that come back during a redelivery read go first`, async (t) => {
    const world = await slowWorld();
    const connect = async (permitsCount: number) => {
      const client = await world.consumer({ type, flow: { kind: 'credit' } });
      client.consumer.permit(permitsCount);
      await world.advance(50);
      return client;
    };
    (await connect(6)).consumer.close({ isClean: true });
    const active = await connect(3);
    const next = type === 'Failover' ? await connect(100) : active;
    active.consumer.permit(100);
    await world.advance(1);
    t.same(active.take(), names('m', 3));
    if (next === active) active.consumer.negativeAcknowledge('all', 0);
    else active.consumer.close({ isClean: true });
    await world.advance(1000);
    t.same(next.texts, names('m', 6));
  });
}

t.test('a seek that needs a read does not undo a later seek', async (t) => {
  const world = await slowWorld();
  const { consumer } = await world.consumer({ flow: { kind: 'credit' } });
  const last = { position: { ...world.log.lastConfirmed, batchIndexes: [0] }, isInclusive: true };
  await world.complete(Promise.all([consumer.seek(last), consumer.seek('earliest')]));
  t.equal(world.topic.stats().subscriptions.s.msgBacklog, 6);
});

t.test('a skip that needs reads does not undo a later seek', async (t) => {
  const world = await slowWorld();
  const { consumer } = await world.consumer({ flow: { kind: 'credit' } });
  await world.complete(Promise.all([world.topic.subscriptions.get('s').skip({ messagesCount: 3 }), consumer.seek('earliest')]));
  t.equal(world.topic.stats().subscriptions.s.msgBacklog, 6);
});
