import { encodeMessage } from '@daybook/proto';
import t from 'tap';
import { ClusterWorld, topicName } from '../../cluster/ownership/testing/cluster-world.ts';
import { markedProperties, originIn } from '../../common/payloads/letter-format.ts';
import { testCaller } from '../subscriptions/testing/topic-world.ts';

const message = { metadata: { producerName: 'p', sequenceId: 0n, publishTimeMs: 1, properties: [] }, payload: Buffer.from('m') };
const fail = () => Promise.reject(new Error('unavailable'));

/** The consumer holds "m", which a negative acknowledgement sends to the dead-letter topic. */
async function setUp() {
  const world = new ClusterWorld();
  world.hasDefaultTimeouts = true;
  const { topics } = (await world.broker('one:8080')).broker;
  const load = (name) => world.complete(topics.load(topicName(name), { create: true }));
  const source = await load('source');
  const dead = await load('source-s-DLQ');
  const session = await world.consumer(source, { negativeAckDelayMs: 0, deadLetters: { maxRedeliverCount: 0, topic: dead.name } });
  await world.publish(await world.producer(source), encodeMessage(message));
  await world.settle();
  return { world, topics, load, source, dead, session };
}

t.test('a letter from another cluster is not mistaken for a local one with the same position', async (t) => {
  for (const sender of [{ topicName: 't', subscription: 's' }, { topicName: 't' }]) {
    const properties = markedProperties({ position: { ledgerId: 3, entryId: 4 }, message }, sender);
    t.equal(originIn({ metadata: { properties } }, sender), '3:4');
    t.equal(originIn({ metadata: { properties, replicatedFrom: 'b' } }, sender), undefined);
  }
});

t.test('a seek while a letter is being read → the next owner delivers the message', async (t) => {
  const { world, topics, load, source, session } = await setUp();
  const readOne = source.log.readOne.bind(source.log);
  source.log.readOne = (position) => session.consumer.seek('earliest').then(() => readOne(position));
  topics.letterbox.send = fail;
  session.nack('m');
  await world.settle(1000);
  await world.complete(topics.unload(source.name, testCaller));
  const next = await world.consumer(await load('source'));
  await world.settle(1000);
  t.same(next.texts, ['m']);
});

t.test('storing a letter times out, and succeeds later → there is one letter', async (t) => {
  const { world, topics, load, session } = await setUp();
  topics.letterbox.send = (...parameters) => {
    delete topics.letterbox.send;
    for (const bookie of world.bookies.bookies.values()) {
      bookie.stall();
      world.clock.after(34_000, () => bookie.resume());
    }
    return topics.letterbox.send(...parameters);
  };
  session.nack('m');
  await world.settle(120_000);
  t.equal((await load('source-s-DLQ')).deadLetters.pendingCount, 1);
  t.equal((await load('source')).stats().subscriptions.s.msgBacklog, 0);
});

t.test('the subscription of a retrying redrive is deleted → the redrive is cancelled', async (t) => {
  const { world, topics, dead, session } = await setUp();
  await world.complete(dead.createSubscription('i', 'earliest'));
  session.nack('m');
  await world.settle(1000);
  topics.letterbox.send = fail;
  await world.complete(dead.deadLetters.redrive({ subscription: 'i' }));
  await world.complete(dead.deleteSubscription('i', false));
  await world.settle(10_000);
  t.match(dead.deadLetters.status, { status: 'CANCELLED', pending: 1, lastError: /Subscription i not found/ });
});

t.test('the topic of a retrying redrive is reloaded → its subscription does not count as deleted', async (t) => {
  const { world, topics, load, dead, session } = await setUp();
  await world.complete(dead.createSubscription('i', 'earliest'));
  session.nack('m');
  await world.settle(1000);
  topics.letterbox.send = fail;
  await world.complete(dead.deadLetters.redrive({ subscription: 'i' }));
  await world.complete(topics.unload(dead.name, testCaller));
  delete topics.letterbox.send;
  const reloaded = await load('source-s-DLQ');
  await world.settle(10_000);
  t.match(reloaded.deadLetters.status, { status: 'SUCCESS', moved: 1 });
});

t.test('a retry searches a non-persistent target → it finds nothing', async (t) => {
  const { world, topics, load } = await setUp();
  const { name } = await load('non-persistent://public/default/dead');
  t.same(await world.complete(topics.letterbox.arrived(name, { topicName: 't' }, new Set(['0:0']))), new Set());
});
