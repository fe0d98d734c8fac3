import { Client } from '@daybook/client';
import { until } from '@daybook/runtime/testing';
import t from 'tap';
import { numbers, textsOf, topics, twoBrokers } from './two-brokers.ts';

const ownNames = ({ broker }) => broker.topics.loaded().map(({ name }) => name.local);

t.test('a broker drains → unused topics close first, its clients keep their order, and it takes no bundle again', async (t) => {
  const { first, second, admin, moveTo, read } = await twoBrokers(t);
  await moveTo(second);
  for (const name of numbers(20)) await admin.put(`${topics}/idle-${name}/subscription/s`);
  await admin.put(`${topics}/busy/subscription/s`);
  const client = new Client(`http://${second.base}`);
  t.teardown(() => client.close({ timeoutMs: 100 }));
  const producer = client.producer('busy');
  await producer.send('0');
  const ended: string[] = [];
  const { onEnded } = second.broker.topics;
  second.broker.topics.onEnded = (topic) => {
    ended.push(topic.name.local);
    onEnded?.(topic);
  };
  const drained = second.broker.drain();
  for (const text of numbers(50).slice(1)) await producer.send(text);
  await drained;
  t.same([ended.length, ended.at(-1)], [21, 'busy']);
  await until(() => ownNames(first).includes('busy'));
  for (const name of numbers(20)) await client.admin.call('POST', `/topics/${topics}/idle-${name}`, { messages: [{ payload: name }] });
  t.same([ownNames(first).length, ownNames(second)], [21, []]);
  t.same(textsOf(await read(50, 'busy')), numbers(50));
});

t.test('the last broker drains → it keeps serving', async (t) => {
  const { first, second, client } = await twoBrokers(t);
  await second.broker.drain();
  await client.producer('orders').send('1');
  await first.broker.drain();
  t.same(ownNames(first), ['orders']);
  await t.resolves(client.producer('other').send('1'));
});
