import t from 'tap';
import { defaultSettings } from '../../storage/settings.ts';
import { ClusterWorld, topicName } from './testing/cluster-world.ts';

const name = topicName('orders');

/** Like ZooKeeper's, the store then holds requests for up to 10 s while it is disconnected. */
function holdRequests({ store, clock }) {
  for (const method of ['get', 'put', 'delete', 'children']) {
    const send = store[method].bind(store);
    store[method] = async (...parameters) => {
      for (let i = 0; i < 200 && store.session !== 'connected'; i++) await clock.sleep(50);
      parameters.at(-1)?.beforeAttempt?.();
      return send(...parameters);
    };
  }
}

/** `former` serves a topic with the subscriptions s and keep, and two messages. */
async function twoOwners() {
  const world = new ClusterWorld();
  const former = await world.broker('a:8080');
  holdRequests(former);
  const load = ({ broker }) => world.complete(broker.topics.load(name, { create: true }));
  const fill = async (topic) => {
    for (const subscription of ['s', 'keep']) await world.complete(topic.createSubscription(subscription, 'earliest'));
    await world.publish(await world.producer(topic), 'a', 'b');
    return topic;
  };
  const topic = await fill(await load(former));
  const next = await world.broker('b:8080');
  /** Runs `late` shortly before the former owner's session expires, and `meanwhile` on the next owner. Returns the reloaded topic. */
  const failOver = async (late, meanwhile) => {
    former.store.suspend();
    await world.settle(9000);
    late();
    await world.settle(3000);
    await meanwhile(await load(next));
    former.store.resume();
    await world.settle(9000);
    await world.complete(next.broker.topics.unload(name));
    return load(next);
  };
  return { world, former, topic, fill, failOver };
}

t.test('a deletion outlasts the session → the recreated topic keeps its backlog', async (t) => {
  const { world, former, fill, failOver } = await twoOwners();
  const { ledgers } = former;
  const deleteLedger = ledgers.delete.bind(ledgers);
  ledgers.delete = (ledgerId) => world.clock.sleep(15_000).then(() => deleteLedger(ledgerId));
  former.broker.topics.delete(name, { force: true }).catch(() => {});
  await world.settle();
  t.equal((await failOver(() => {}, fill)).log.cursors.get('s')?.backlog, 2);
});

t.test("a compaction outlasts the session → the next owner's view remains", async (t) => {
  const { world, topic, failOver } = await twoOwners();
  const compact = ({ compaction }) => {
    compaction.start();
    return world.settle(500);
  };
  await compact(topic);
  await world.publish(await world.producer(topic), 'c');
  const { compaction } = await failOver(() => topic.compaction.start(), compact);
  t.equal((await world.complete(compaction.view.log())).entriesCount, 3);
});

t.test('acknowledgements outlast the session → a recreated subscription keeps its backlog', async (t) => {
  const { world, topic, failOver } = await twoOwners();
  const consumer = await world.consumer(topic);
  await world.settle();
  const recreate = ({ log }) => world.complete(log.deleteCursor('s').then(() => log.openCursor('s', log.beforeFirst)));
  t.equal((await failOver(() => consumer.ack('a', 'b'), recreate)).log.cursors.get('s').backlog, 2);
});

t.test('the creation of a subscription outlasts the session → it leaves no record', async (t) => {
  const { topic, failOver } = await twoOwners();
  const { log } = await failOver(
    () => topic.createSubscription('late', 'earliest').catch(() => {}),
    () => {},
  );
  t.notOk(log.cursors.has('late'));
});

for (const isLostFirst of [true, false]) {
  t.test(`the session is lost ${isLostFirst ? 'before' : 'while'} a cursor creates its ledger → no writer stays open`, async (t) => {
    const { world, former, topic } = await twoOwners();
    const consumer = await world.consumer(topic);
    for (let i = 0; i < defaultSettings.cursorBurstWritesMax; i++) await world.complete(topic.log.cursors.get('s').setNotes(new Map()));
    await world.settle();
    const { ledgers, store } = former;
    const create = ledgers.create.bind(ledgers);
    const created = [];
    ledgers.create = async (options) => {
      const writer = await create(options);
      if (created.push(writer.ledgerId) === 1 && !isLostFirst) store.expire();
      return writer;
    };
    consumer.ack('a');
    if (isLostFirst) store.expire();
    await world.settle(30_000);
    const states = await world.complete(Promise.all(created.map(async (ledgerId) => (await ledgers.metadata(ledgerId)).state)));
    t.same(states, isLostFirst ? [] : ['CLOSED']);
  });
}
