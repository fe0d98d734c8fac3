import { MessageEncoder } from '@daybook/proto';
import { Metrics } from '@daybook/runtime';
import t from 'tap';
import { ClusterWorld, topicName } from '../../cluster/ownership/testing/cluster-world.ts';
import { names } from '../../features/subscriptions/testing/topic-world.ts';

const orders = topicName('orders');
const label = 'topic="persistent://public/default/orders"';

async function lines(world: ClusterWorld, metrics: Metrics): Promise<string[]> {
  const text = await world.complete(metrics.text());
  return text.split('\n').filter((line) => line.includes('{topic='));
}

t.test('metrics by topic and subscription: counts, backlog and its age; above the limit, only the largest backlogs', async (t) => {
  const world = new ClusterWorld();
  const metrics = new Metrics();
  const { broker } = await world.broker('a:8080', { topicMetricsMax: 1 }, metrics);
  const topic = await world.complete(broker.topics.load(orders, { create: true }));
  await world.complete(topic.createSubscription('idle', 'earliest'));
  const consumer = await world.consumer(topic);
  const producer = await world.producer(topic);
  const encoder = new MessageEncoder('p');
  const publishTimeMs = world.clock.wallMs();
  for (const text of names('m', 3)) producer.publish(encoder.encode({ sequenceId: 0, publishTimeMs, payload: Buffer.from(text) }));
  await world.settle(5000);
  consumer.ack('m0');
  const page = await lines(world, metrics);
  for (const line of [
    `daybook_topic_messages_in_total{${label}} 3`,
    `daybook_topic_producers{${label}} 1`,
    `daybook_topic_backlog_messages{${label}} 5`,
    `daybook_subscription_backlog_messages{${label},subscription="idle"} 3`,
    `daybook_subscription_messages_out_total{${label},subscription="s"} 3`,
    `daybook_subscription_unacknowledged_messages{${label},subscription="s"} 2`,
  ]) {
    t.ok(page.includes(line), `${line} in\n${page.join('\n')}`);
  }
  const pulsarLabels = `cluster="standalone",namespace="public/default",${label}`;
  const text = (await world.complete(metrics.text())).split('\n');
  for (const line of [
    `pulsar_producers_count{${pulsarLabels}} 1`,
    `pulsar_subscriptions_count{${pulsarLabels}} 2`,
    `pulsar_subscription_back_log{${pulsarLabels},subscription="idle"} 3`,
  ]) {
    t.ok(text.includes(line), line);
  }
  const rate = text.find((line) => line.startsWith(`pulsar_rate_in{${pulsarLabels}}`));
  t.ok(Math.abs(Number(rate?.split(' ').at(-1)) - 3 / 5) < 0.1, `${rate}`);
  const age = page.find((line) => line.startsWith(`daybook_subscription_backlog_age_seconds{${label},subscription="idle"}`));
  t.ok(Math.abs(Number(age?.split(' ').at(-1)) - 5) < 0.5, `${age}`);
  await world.complete(broker.topics.load(topicName('second'), { create: true }));
  t.same(
    (await lines(world, metrics)).filter((line) => !line.includes(label)),
    [],
  );
  t.match(await world.complete(metrics.text()), /^daybook_topic_metrics_omitted 1$/m);
});

t.test('metrics of a topic that is not loaded after a restart: backlog, age and consumers, with printable labels', async (t) => {
  const world = new ClusterWorld();
  const { broker: before } = await world.broker('a:8080');
  const topic = await world.complete(before.topics.load(orders, { create: true }));
  for (const name of ['a/\u001b\r', 'a/\\u001b\r']) await world.complete(topic.createSubscription(name, 'earliest'));
  const publishTimeMs = world.clock.wallMs();
  (await world.producer(topic)).publish(new MessageEncoder('p').encode({ sequenceId: 0, publishTimeMs, payload: Buffer.from('m') }));
  await world.settle(5000);
  await world.complete(before.close());
  const metrics = new Metrics();
  const { broker } = await world.broker('b:8080', { topicMetricsMax: 1 }, metrics);
  await world.settle(70_000);
  await world.complete(broker.topics.load(topicName('empty'), { create: true }));
  const page = await lines(world, metrics);
  const values = (name: string): number[] =>
    page.filter((line) => line.startsWith(`daybook_subscription_${name}{`)).map((line) => Number(line.split(' ').at(-1)));
  t.same(values('backlog_messages'), [1, 1]);
  t.same(values('consumers'), [0, 0]);
  t.same(
    values('backlog_age_seconds').map((seconds) => Math.abs(world.clock.wallMs() - publishTimeMs - seconds * 1000) < 1000),
    [true, true],
  );
  t.notMatch(page.join(), /\p{Cc}/u);
});
