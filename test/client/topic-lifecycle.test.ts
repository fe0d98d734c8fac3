import { setTimeout as sleep } from 'node:timers/promises';
import t from 'tap';
import { numbers, topics, twoBrokers, until } from './two-brokers.js';

t.test('bundles with connected clients → move to the named broker and back, and messages keep flowing', async (t) => {
  const { client, admin, first, second, moveTo } = await twoBrokers(t);
  const names = numbers(9).map((index) => `t${index}`);
  const consumer = client.consumer(names, 's');
  await consumer.ready();
  const producers = names.map((name) => client.producer(name));
  const seen = new Set();
  void consumer.run(({ text, topic }) => seen.add(text + topic));
  for (const [round, broker] of [first, second, first].entries()) {
    await moveTo(broker);
    await Promise.all(producers.map((producer) => producer.send(`${round}`)));
    await until(() => seen.size === 9 * (round + 1));
    for (const name of names) t.match(await admin.get(`${topics}/${name}/stats`), { ownerBroker: broker.base });
  }
});

t.test('table view after the topic gained partitions → the latest value or deletion of each key', async (t) => {
  const { client, admin } = await twoBrokers(t);
  await admin.put(`${topics}/t/partitions`, 2);
  const putAll = async (valueOfKey: (key: string) => string) => {
    const producer = client.producer('t');
    await Promise.all(numbers(20).map((key) => producer.send(valueOfKey(key), { key })));
    await sleep(2);
  };
  await putAll(() => '1');
  await admin.post(`${topics}/t/partitions`, 3);
  await putAll((key) => (key.length === 1 ? '2' : ''));
  const view = client.tableView('t');
  await view.ready();
  t.same(Object.fromEntries(view), Object.fromEntries(numbers(10).map((key) => [key, 2])));
});
