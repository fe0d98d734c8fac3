import { MessageEncoder } from '@daybook/proto';
import { Metrics } from '@daybook/runtime';
import t from 'tap';
import { ClusterWorld, topicName } from '../../cluster/ownership/testing/cluster-world.ts';

const namespace = 'cluster="standalone",namespace="public/default"';
const labelsOf = (topic: string) => `${namespace},topic="persistent://public/default/${topic}"`;

async function scrape(world: ClusterWorld, metrics: Metrics): Promise<Map<string, number>> {
  const lines = (await world.complete(metrics.text())).split('\n').filter((line) => line.startsWith('pulsar_'));
  return new Map(lines.map((line) => [line.slice('pulsar_'.length, line.lastIndexOf(' ')), Number(line.split(' ').at(-1))]));
}

/** Publishes to topics with one subscription each, early in a minute of the monotonic clock. */
async function published(sizes: Record<string, number[]>, topicMetricsMax: number) {
  const world = new ClusterWorld();
  const metrics = new Metrics();
  const { broker } = await world.broker('a:8080', { topicMetricsMax }, metrics);
  await world.settle(61_000 - (world.clock.monoMs() % 60_000));
  for (const [name, all] of Object.entries(sizes)) {
    const topic = await world.complete(broker.topics.load(topicName(name), { create: true }));
    await world.complete(topic.createSubscription('s', 'earliest'));
    const producer = await world.producer(topic);
    const encoder = new MessageEncoder('p');
    for (const bytes of all) producer.publish(encoder.encode({ sequenceId: 0, publishTimeMs: world.clock.wallMs(), payload: Buffer.alloc(bytes) }));
    await world.settle(1000);
  }
  return { world, metrics, broker };
}

t.test('buckets count the writes of the last complete minute', async (t) => {
  const { world, metrics } = await published({ orders: [10, 300, 300, 3000, 2_000_000] }, 10);
  const value = async (name: string) => (await scrape(world, metrics)).get(`${name}{${labelsOf('orders')}}`);
  t.equal(await value('entry_size_count'), 0);
  await world.settle(60_000);
  const page = [...(await scrape(world, metrics))].map(([series, count]) => [series.split('{')[0], count] as const);
  t.same(
    page.filter(([name, count]) => name.startsWith('entry_size_le') && count > 0),
    [
      ['entry_size_le_128', 1],
      ['entry_size_le_512', 2],
      ['entry_size_le_4_kb', 1],
      ['entry_size_le_overflow', 1],
    ],
  );
  const latencies = page.filter(([name]) => /^storage_write_latency_(le|overflow)/.test(name));
  t.same([latencies.length, latencies.reduce((sum, [, count]) => sum + count, 0)], [10, 5]);
  t.equal(await value('storage_write_rate'), 5 / 60);
  t.equal(await value('entry_size_sum'), await value('storage_logical_size'));
  await world.settle(60_000);
  t.equal(await value('entry_size_count'), 0);
});

t.test('topics beyond topicMetricsMax are summed by namespace, so sums stay right', async (t) => {
  const sizes = { large: [1, 1, 1, 1], medium: [1, 1], small: [1] };
  for (const [topicMetricsMax, backlogs] of [
    [1, { [labelsOf('large')]: 4, [namespace]: 3 }],
    [0, { [namespace]: 7 }],
  ] as const) {
    const { world, metrics } = await published(sizes, topicMetricsMax);
    const page = await scrape(world, metrics);
    const all = [...page].filter(([series]) => series.startsWith('msg_backlog{'));
    t.same(Object.fromEntries(all.map(([series, count]) => [series.slice('msg_backlog{'.length, -1), count])), backlogs);
    t.same([page.get('broker_msg_backlog{cluster="standalone"}'), page.get(`topics_count{${namespace}}`)], [7, 3]);
    t.equal(page.get(`producers_count{${namespace}}`), 3 - topicMetricsMax);
    t.equal(page.get(`in_messages_total{${namespace}}`), undefined);
    t.notMatch([...page.keys()].join(), /medium|small/);
  }
});

t.test('an unloaded topic reports its backlog, and no storage size', async (t) => {
  const { world, broker } = await published({ orders: [1, 1] }, 10);
  await world.complete(broker.close());
  const metrics = new Metrics();
  await world.broker('b:8080', {}, metrics);
  await world.settle(70_000);
  const page = await scrape(world, metrics);
  const values = ['msg_backlog', 'consumers_count', 'storage_size'].map((name) => page.get(`${name}{${labelsOf('orders')}}`));
  t.same(values, [2, 0, undefined]);
  t.ok((page.get(`storage_backlog_age_seconds{${labelsOf('orders')}}`) as number) >= 70);
});
