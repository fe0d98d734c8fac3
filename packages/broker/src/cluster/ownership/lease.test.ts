// Level: integration

import { paths } from '@daybook/metadata';
import t from 'tap';
import { defaultSettings } from '../../storage/settings.ts';
import { ClusterWorld, topicName } from './testing/cluster-world.ts';

const name = topicName('orders');
const force = { force: true };
const ignore = () => {};
const leasesOf = ({ store }) => store.children(paths.leases(name.namespaceName));

/** A topic with a schema, a compacted view and a cursor that has a ledger. One of two messages is acknowledged. */
async function fill(world, { topics, schemas }) {
  const topic = await topics.load(name, { create: true });
  await schemas.add(name, { type: 'STRING', data: '', properties: {} }, 'ALWAYS_COMPATIBLE');
  const consumer = await world.attachConsumer(topic);
  const producer = await world.attachProducer(topic);
  for (const text of ['a', 'b']) producer.publish(text);
  await world.clock.sleep(100);
  for (let i = 0; i < defaultSettings.cursorBurstWritesMax; i++) await topic.log.cursors.get('s').setNotes(new Map());
  consumer.ack('a');
  topic.compaction.start();
  await world.clock.sleep(1000);
  await Promise.all([consumer.consumer.close(), producer.producer.close()]);
  return topic;
}

async function stateOf(world, { topics, schemas }) {
  const ledgerIds = [];
  for await (const ledgerId of world.brokers[1].ledgers.list()) ledgerIds.push(ledgerId);
  const { cursorLedgerId } = (await topics.load(name, { create: false })).log.internalStats().cursors.get('s');
  await topics.unload(name);
  const { log, compaction, subscriptionNames } = await topics.load(name, { create: false });
  return {
    subscriptionNames,
    backlog: log.cursors.get('s')?.backlog,
    hasCursorLedger: ledgerIds.includes(cursorLedgerId),
    compactedCount: (await compaction.view?.log())?.entriesCount,
    schemasCount: (await schemas.list(name)).length,
  };
}

const intact = { subscriptionNames: ['s'], backlog: 1, hasCursorLedger: true, compactedCount: 2, schemasCount: 1 };

/** The ways in which a broker loses a topic while its session lasts. They return the next owner. */
const losses = {
  'is struck off': async (world) => {
    const { broker } = await world.start('b:8080');
    await broker.brokers.strikeOff('a:8080');
    return broker;
  },
  'misses the split of its bundle': async (world) => {
    const { broker } = await world.start('b:8080');
    const { store } = world.brokers[1];
    const { value, version } = await store.get(paths.namespace(name.namespaceName));
    const bundles = { numBundles: 64 };
    await store.put(paths.namespace(name.namespaceName), Buffer.from(JSON.stringify({ ...JSON.parse(value), bundles })), version);
    return broker;
  },
};

/**
 * Holds every metadata response after the `step`th of `work`, while another broker deletes and recreates the topic.
 * The first broker gets no notification. Undefined if there is no such step.
 */
async function overtake(world, step, lose, work) {
  const former = await world.start('a:8080');
  const topic = await fill(world, former.broker);
  let [stepsLeft, paused, resume] = [step];
  const afterRequest = () => {
    if (--stepsLeft !== 0) return paused;
    former.store.treeChanged = ignore;
    former.clock.pause();
    paused = new Promise((resolve) => (resume = resolve));
    return paused;
  };
  for (const method of ['get', 'put', 'delete', 'children']) {
    const send = former.store[method].bind(former.store);
    former.store[method] = (...parameters) => send(...parameters).finally(afterRequest);
  }
  work(former.broker.topics, topic).then(() => (stepsLeft = 0), ignore);
  await world.clock.sleep(1000);
  if (paused === undefined) return undefined;
  const next = await lose(world);
  await next.topics.delete(name, force).catch(ignore);
  await fill(world, next);
  former.clock.resume();
  resume();
  await world.clock.sleep(2000);
  return stateOf(world, next);
}

const operations = {
  'deletes a topic': (topics) => topics.delete(name, force),
  'deletes a subscription': (_, { log }) => log.deleteCursor('s'),
  'creates a subscription': (_, topic) => topic.createSubscription('late', 'earliest'),
  unloads: (topics) => topics.unload(name),
};

for (const [loss, lose] of Object.entries(losses)) {
  for (const [operation, work] of Object.entries(operations)) {
    t.test(`a broker ${operation}, and ${loss} at any step → the recreated topic is intact`, async (t) => {
      for (let step = 1; ; step++) {
        const world = new ClusterWorld();
        const state = await world.complete(overtake(world, step, lose, work));
        if (state === undefined) {
          t.ok(step > 1);
          return;
        }
        t.same(state, intact, `step ${step}`);
      }
    });
  }
}

t.test('a write finds the lease revoked → the broker gives up the topic, and can claim it again', async (t) => {
  const world = new ClusterWorld();
  const member = await world.broker('a:8080');
  const { topics } = member.broker;
  const topic = await world.complete(fill(world, member.broker));
  const [revoked] = await leasesOf(member);
  await member.store.delete(`${paths.leases(name.namespaceName)}/${revoked}`, 'any');
  await t.rejects(world.complete(topic.createSubscription('late', 'earliest')), { retry: 'later' });
  await world.settle();
  t.notOk(topics.isLoaded(name));
  t.same((await world.complete(topics.load(name, { create: false }))).subscriptionNames, ['s']);
  t.notSame(await leasesOf(member), [revoked]);
  await world.complete(topics.unload(name));
  t.same(await leasesOf(member), []);
});

t.test("a broker claims other bundles, or a part of one that it holds → nobody's lease ends", async (t) => {
  const world = new ClusterWorld();
  const member = await world.broker('a:8080');
  const load = (i) => world.complete(member.broker.topics.load(topicName(`t${i}`), { create: true }));
  for (let i = 0; i < 16; i++) await load(i);
  const before = await leasesOf(member);
  t.equal(before.length, 4);
  await world.complete(losses['misses the split of its bundle'](world));
  await world.complete(world.brokers[1].broker.close());
  await load(16);
  const after = await leasesOf(member);
  t.same([after.length, before.filter((key) => after.includes(key))], [5, before]);
});
