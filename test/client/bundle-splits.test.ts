import { setTimeout } from 'node:timers/promises';
import { Client } from '@daybook/client';
import { forEachOf } from '@daybook/runtime';
import { until } from '@daybook/runtime/testing';
import t from 'tap';
import { TwoBrokers } from './jumping-cluster.ts';
import { numbers, take, textsOf } from './two-brokers.ts';

t.test('one bundle with 2,200 topics in use → it splits, and its consumer misses nothing', { timeout: 120_000 }, async (t) => {
  const cluster = await TwoBrokers.start();
  // On a slow machine, the split begins during the consumer's first handshake, which is then refused and retried.
  const client = new Client({ url: cluster.urls[0], connectTimeoutMs: 90_000, timeoutMs: 90_000 });
  t.teardown(() => client.close({ timeoutMs: 100 }).then(() => cluster.close()));
  const { admin } = client;
  await admin.put('namespaces/public/many', { bundles: { numBundles: 1 } });
  const all = numbers(2200).map(String);
  const publish = (text) => admin.call('POST', `/topics/persistent/public/many/t${text}`, { messages: [{ payload: text }] });
  await forEachOf(all, 32, (text) => admin.put(`persistent/public/many/t${text}/subscription/s`));
  const sample = all.filter((_, at) => at % 20 === 0);
  await forEachOf(sample, 32, publish);
  const consumer = await client.consumer({ pattern: 'persistent://public/many/.*' }, 's');
  const bundlesCount = async () => (await admin.get('namespaces/public/many/bundles')).numBundles;
  await until(async () => {
    cluster.clock.jump(1000);
    return (await bundlesCount()) > 1;
  });
  const inUse = () => cluster.brokers.flatMap(({ broker }) => broker.topics.loaded().filter((topic) => topic.connectionsCount > 0));
  await setTimeout(500);
  await until(() => inUse().length === all.length);
  t.same(textsOf(await take(sample.length, consumer)).sort(), sample.toSorted());
  t.ok((await bundlesCount()) >= 3);
});
