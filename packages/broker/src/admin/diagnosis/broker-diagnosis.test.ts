import { decodeMessage, MessageEncoder } from '@daybook/proto';
import { Metrics } from '@daybook/runtime';
import { atOnce } from '@daybook/runtime/internal';
import t from 'tap';
import type { Broker } from '../../broker.ts';
import { ClusterWorld, topicName } from '../../cluster/ownership/testing/cluster-world.ts';
import { names } from '../../features/subscriptions/testing/topic-world.ts';
import { MemoryObjectStore } from '../../storage/offload/objects/testing/memory-store.ts';
import { createSubscriptionIn } from '../../testing/create-subscription.ts';
import { rowOf, wholeSubscriptions } from './subscription-list.ts';
import { lasting } from './thresholds.ts';
import { surveyFindings } from './topic-findings.ts';

const orders = topicName('orders');
const judging = { viewer: { isSuperuser: true, administers: () => true, may: () => true }, hasLasted: lasting(undefined) };

function surveyOf(world: ClusterWorld, broker: Broker) {
  return world.complete(broker.diagnosis.survey({ purpose: 'problems', maySee: () => true }));
}

async function kindsOf(world: ClusterWorld, broker: Broker): Promise<string[]> {
  return atOnce(surveyFindings([await surveyOf(world, broker)], judging)).map(({ kind }) => kind);
}

async function started(world = new ClusterWorld()) {
  const { broker, crash } = await world.broker('a:8080');
  await world.complete(createSubscriptionIn(broker.topics, orders, 's', 'earliest'));
  const topic = await world.complete(broker.topics.load(orders, { create: false }));
  const producer = await world.producer(topic);
  /** The kinds of problems after some more time. */
  const after = (ms: number): Promise<string[]> => world.settle(ms).then(() => kindsOf(world, broker));
  return { world, broker, crash, topic, producer, after };
}

t.test('a backlog without a consumer → a problem after 30 s, counted again from a disconnect, and known after kill -9', async (t) => {
  const { world, topic, producer, after, crash } = await started();
  t.same(await after(300_000), [], 'no backlog');
  await world.publish(producer, 'a', 'b');
  t.same([await after(25_000), await after(6_000)], [[], ['no-consumers']]);
  const { consumer } = await world.consumer(topic);
  t.same(await after(1000), [], 'a new consumer is not stalled');
  consumer.close();
  t.same([await after(25_000), await after(6_000)], [[], ['no-consumers']]);
  crash();
  const { broker } = await world.broker('a:8080');
  t.same([await kindsOf(world, broker), broker.topics.served()], [['no-consumers'], []]);
  await world.complete(broker.topics.load(orders, { create: false }));
  t.same(await kindsOf(world, broker), ['no-consumers'], 'loading the topic hides nothing');
});

t.test('only delayed messages and no consumer → no problem until 30 s after they are due, also after kill -9', async (t) => {
  const { world, broker: first, producer, after, crash } = await started();
  const quota = { destination_storage: { limitSize: 500, policy: 'producer_exception' } };
  await world.complete(first.directory.updateNamespace('public/default', (before) => ({ ...before, backlog_quota_map: quota })));
  const message = { sequenceId: 0, publishTimeMs: 1, payload: Buffer.alloc(1000), deliverAtMs: world.clock.wallMs() + 3_600_000 };
  const entry = new MessageEncoder('p').encode(message);
  producer.publish(entry, decodeMessage(entry).metadata);
  t.same([await after(100), await after(300_000)], [[], []]);
  crash();
  const metrics = new Metrics();
  const { broker } = await world.broker('a:8080', {}, metrics);
  await world.settle(300_000);
  t.same([await kindsOf(world, broker), broker.topics.served()], [[], []]);
  const text = await world.complete(metrics.text());
  t.match(text, /^daybook_subscription_backlog_age_seconds\{.*\} 0$/m);
  t.match(text, /^pulsar_subscription_back_log_no_delayed\{.*\} 0$/m);
  await world.settle(message.deliverAtMs + 20_000 - world.clock.wallMs());
  t.same(await kindsOf(world, broker), ['backlog-quota']);
  await world.settle(11_000);
  t.same((await kindsOf(world, broker)).sort(), ['backlog-quota', 'no-consumers']);
});

t.test('a consumer that acknowledges nothing → stalled after 60 s, also while it keeps reconnecting, until it acknowledges', async (t) => {
  const { world, topic, producer, after } = await started();
  let session = await world.consumer(topic);
  t.same(await after(300_000), [], 'idle');
  await world.publish(producer, 'a', 'b');
  for (let round = 0; round < 5; round++) {
    t.same(await after(8000), []);
    session.consumer.close();
    t.same(await after(3000), []);
    session = await world.consumer(topic);
  }
  t.same(await after(20_000), ['stalled-subscription']);
  session.ack('a');
  t.same(await after(1000), []);
});

t.test('a slow consumer → one burst is no problem and has a time to drain; steady growth is a problem', async (t) => {
  const { world, broker, topic, producer, after } = await started();
  const session = await world.consumer(topic, { flow: { kind: 'window', size: 5000 } });
  const run = async (seconds: number, perSecond: number): Promise<string[]> => {
    const seen = new Set<string>();
    for (let second = 0; second < seconds; second += 5) {
      await world.publish(producer, ...names('m', 5 * perSecond));
      session.consumer.acknowledge(session.deliveries.splice(0, 5).map(({ entry }) => entry.position));
      for (const kind of await after(5000)) seen.add(kind);
    }
    return [...seen];
  };
  const row = async () => rowOf(atOnce(wholeSubscriptions([(await surveyOf(world, broker)).subscriptions]))[0]!, judging.hasLasted);
  await world.publish(producer, ...names('burst', 500));
  await world.settle();
  t.same(await run(150, 0), []);
  const { backlog, drainMs } = await row();
  t.equal(backlog, 350);
  t.ok(Math.abs(Number(drainMs) - 350_000) < 40_000, `${drainMs} ms at one message per second`);
  t.same(await run(150, 3), ['growing-backlog']);
  t.match(await row(), { drainMs: null, problem: 'growing-backlog' });
});

t.test('unloaded topics while their bookies are down → the survey says what it lacks, until they are back', async (t) => {
  const { world, producer, crash } = await started();
  await world.publish(producer, 'a');
  crash();
  for (const name of ['b1', 'b2', 'b3']) world.bookies.kill(name);
  const { broker } = await world.broker('a:8080');
  await world.settle(40_000);
  t.same((await surveyOf(world, broker)).gaps, ['1 of its unloaded topics cannot be read']);
  for (const name of ['b1', 'b2', 'b3']) world.bookies.restart(name);
  await world.settle(31_000);
  t.same([await kindsOf(world, broker), (await surveyOf(world, broker)).gaps], [['no-consumers'], []]);
});

t.test('a message that no bookie stores → a problem until the bookies return', async (t) => {
  const { world, producer, after } = await started();
  for (const name of ['b1', 'b2', 'b3']) world.bookies.kill(name);
  const seen = new Set<string>();
  for (let second = 0; second < 60; second += 2) {
    producer.publish('a');
    for (const kind of await after(2000)) seen.add(kind);
  }
  t.same([...seen], ['failing-writes']);
  for (const name of ['b1', 'b2', 'b3']) world.bookies.restart(name);
  t.notOk((await after(20_000)).includes('failing-writes'));
});

t.test('a bucket that keeps failing → a problem, until it works again', async (t) => {
  const world = new ClusterWorld();
  const bucket = new MemoryObjectStore();
  world.bucket = bucket;
  const { topic, producer, after } = await started(world);
  await world.publish(producer, 'a');
  const { fault } = bucket;
  bucket.fault = () => Promise.reject(new Error('access denied'));
  await world.complete(topic.storage.log.offload.request({ before: Number.MAX_SAFE_INTEGER, keepBytes: 0 }));
  t.same(await after(60_000), ['no-consumers', 'failing-offload']);
  bucket.fault = fault;
  t.same(await after(600_000), ['no-consumers']);
});

t.test('history → the last hour of the broker and of a topic, without anybody watching', async (t) => {
  const { world, broker, producer } = await started();
  await world.settle(2 * 3_600_000);
  await world.publish(producer, ...names('m', 60));
  await world.settle(600_000);
  await world.complete(broker.topics.unload(orders));
  await world.settle(600_000);
  for (const topics of [undefined, [orders]]) {
    const { stepMs, backlog, rateIn } = await world.complete(broker.diagnosis.history(topics));
    t.equal((backlog.length - 1) * stepMs, 3_600_000);
    t.same([...new Set(backlog)], [0, 60]);
    t.ok(Math.abs(backlog.indexOf(60) * stepMs - 2_400_000) <= stepMs, 'it rose 20 minutes ago');
    t.same([rateIn[0], Math.max(...rateIn) > 0, rateIn.at(-1)], [0, true, 0]);
  }
});

t.test('history of bursts, with an unload and a deletion between two samples → rate times step sums to the messages', async (t) => {
  const { world, broker, topic, producer } = await started();
  const check = async (inCount: number, outCount: number, selections = [undefined, [orders]]): Promise<void> => {
    for (const topics of selections) {
      const { stepMs, rateIn, rateOut } = await world.complete(broker.diagnosis.history(topics));
      const totals = [rateIn, rateOut].map((rates) => Math.round(rates.reduce((sum, rate) => sum + (rate * stepMs) / 1000, 0)));
      t.same(totals, [inCount, outCount]);
    }
  };
  await world.consumer(topic);
  await world.publish(producer, ...names('a', 40));
  await world.settle(1000);
  await check(40, 40);
  await world.settle(95_000);
  await world.publish(producer, ...names('b', 7));
  await world.settle(100);
  await world.complete(broker.topics.unload(orders));
  await world.publish(await world.producer(await world.complete(broker.topics.load(orders, { create: false }))), ...names('c', 5));
  await world.complete(broker.topics.delete(orders, { force: true }));
  await world.settle(95_000);
  await check(52, 47, [undefined]);
  await check(0, 0, [[orders]]);
});

t.test('a worker whose job runs within its timeout → is busy, and stalled only once a job has timed out', async (t) => {
  const { world, topic, producer, after } = await started();
  await world.consumer(topic, { type: 'Shared', ackTimeoutMs: 600_000, flow: { kind: 'window', size: 1 } });
  await world.publish(producer, 'a', 'b');
  t.same(await after(590_000), []);
  t.match(topic.explainSubscription('s').reasons, [{ text: 'all workers are busy', wayOut: undefined }]);
  t.same(await after(60_000), ['stalled-subscription']);
});

t.test('a worker of several topics asks for no job here → the reason does not claim that it is busy', async (t) => {
  const { world, topic, producer } = await started();
  await world.consumer(topic, { type: 'Shared', worker: 'w', isOneOfSeveral: true, flow: { kind: 'credit' } });
  await world.publish(producer, 'a');
  await world.settle(1000);
  t.match(topic.explainSubscription('s').reasons, [{ text: 'all workers are paused, or busy with other topics or partitions' }]);
});

t.test('a worker without a timeout → is busy with a job that it has begun, for an hour', async (t) => {
  const { world, topic, producer, after } = await started();
  const session = await world.consumer(topic, { type: 'Shared', worker: 'w', flow: { kind: 'credit' } });
  session.consumer.permit(1);
  await world.publish(producer, 'a', 'b');
  t.same(await after(120_000), ['stalled-subscription'], 'it has only prefetched the job');
  const { consumer, deliveries } = session;
  consumer.report({ kind: 'reclaim', serial: consumer.worker.serial, attempts: [{ ref: deliveries[0].entry.position, count: 0 }] });
  t.same(await after(3_500_000), []);
  t.same(await after(200_000), ['stalled-subscription']);
});

t.test('a job waits an hour for its retry → no stall until it is delivered and not acknowledged', async (t) => {
  const { world, topic, producer, after } = await started();
  const session = await world.consumer(topic, { type: 'Shared', negativeAckDelayMs: 3_600_000 });
  await world.publish(producer, 'a');
  await world.settle();
  session.consumer.negativeAcknowledge([session.deliveries[0].entry.position]);
  t.same(await after(3_500_000), []);
  t.same(await after(200_000), ['stalled-subscription']);
});

t.test('a topic that throws when it is sampled → the others are still sampled and scraped', async (t) => {
  const world = new ClusterWorld();
  const metrics = new Metrics();
  const { broker } = await world.broker('a:8080', {}, metrics);
  for (const name of [topicName('bad'), orders]) await world.complete(createSubscriptionIn(broker.topics, name, 's', 'earliest'));
  const [bad, good] = broker.topics.loaded();
  await world.consumer(good);
  await world.publish(await world.producer(good), 'a');
  const broken = (): never => {
    throw new Error('it is broken');
  };
  Object.assign(bad.subscriptions, { listDurable: broken, outTotals: broken });
  await world.settle(80_000);
  t.same(await kindsOf(world, broker), ['stalled-subscription']);
  t.match((await surveyOf(world, broker)).unreadable, [{ topic: bad.name.full, cause: 'it is broken' }]);
  const page = await world.complete(metrics.text());
  t.match(page, /^daybook_backlog_messages 1$/m);
  t.match(page, /^pulsar_msg_backlog\{.*orders"\} 1$/m);
  t.notMatch(page, 'is missing:');
});
