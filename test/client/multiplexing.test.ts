import { TestClient } from '@daybook/broker/front-end/testing';
import { Client } from '@daybook/client';
import { until } from '@daybook/runtime/testing';
import t from 'tap';
import { numbers, take, textsOf, topics, twoBrokers } from './two-brokers.ts';
import { securedBrokers, statusOf, userToken } from './users.ts';

t.test('20 topics on two brokers → one socket, which survives their moves and closes with the client', async (t) => {
  const { first, second, client, moveTo } = await twoBrokers(t);
  const names = numbers(20).map((name) => `t${name}`);
  const readers = await Promise.all(names.map((name) => client.reader(name)));
  const consumers = await Promise.all(names.map((name) => client.consumer(name, 's')));
  const producers = await Promise.all(names.map((name) => client.producer(name)));
  for (const broker of [second, first]) {
    await moveTo(broker);
    await Promise.all(producers.map((producer, index) => producer.send(`${names[index]} é`)));
    for (const all of [readers, consumers]) {
      const received = (await Promise.all(all.map((one) => take(1, one)))).flat();
      t.same(
        textsOf(received),
        names.map((name) => `${name} é`),
      );
      if (all === consumers) for (const message of received) message.ack();
    }
    await until(async () => (await client.admin.get(`${topics}/t19/stats`)).subscriptions.s.msgBacklog === 0);
    t.same([first.frontEnd.sessionsCount, second.frontEnd.sessionsCount], [1, 0]);
  }
  await client.close();
  await until(() => first.frontEnd.sessionsCount === 0);
});

t.test('a producer that is held and a reader that takes nothing → the other channels go on', async (t) => {
  const { client, admin } = await twoBrokers(t);
  await admin.put(`${topics}/slow`);
  await admin.post(`${topics}/slow/publishRate`, { publishThrottlingRateInMsg: 1, publishThrottlingRateInByte: -1 });
  const slow = await client.producer('slow');
  for (const _ of numbers(40)) slow.send(new Uint8Array(200_000)).catch(() => {});
  const [, reader, producer] = await Promise.all([client.reader('fast'), client.reader('fast'), client.producer('fast')]);
  const texts = numbers(3000).map((text) => text.padEnd(2000));
  await producer.sendAll(texts);
  t.same(textsOf(await take(3000, reader)), texts);
  t.ok((await admin.get(`${topics}/slow/stats`)).msgInCounter < 40);
});

t.test('bad frames → an error each, and the other channels stay', async (t) => {
  const { first, admin } = await twoBrokers(t);
  const socket = await TestClient.open(first.base, 'multiplex');
  const ask = async (frame: string | object) => {
    socket.send(frame);
    return (await socket.take(1))[0];
  };
  const path = `/ws/v2/consumer/${topics}/t/s`;
  t.same(await ask({ open: 1, path }), { opened: 1, origins: false });
  for (const frame of ['', '#', 'null', '{', { open: 0, path }, { open: '2', path }, { open: 2 ** 31, path }, { open: 1, path }, ' '.repeat(70_000)])
    t.type((await ask(frame)).error, 'string');
  socket.socket.send(Buffer.from([1]));
  t.match(await socket.take(1), [{ error: /4 bytes/ }]);
  t.match(await ask({ open: 2, path }), { refused: 2, status: 409 });
  t.match(await ask({ open: 2, path: '/ws/v2/multiplex' }), { refused: 2, status: 404 });
  t.match(await ask({ open: 2 }), { refused: 2 });
  t.match(await ask({ open: 2, path: `${path}2` }), { opened: 2 });
  socket.send('{}#9');
  t.match(await ask('not JSON#2'), { close: 2, code: 4003 });
  t.equal((await admin.get(`${topics}/t/stats`)).subscriptions.s.consumers.length, 1);
  t.match(await ask({ close: 1 }), { close: 1, code: 1000 });
  t.same(first.errors, []);
});

t.test('an open frame that is too large or malformed → a refusal that names its channel and the cause', async (t) => {
  const { first } = await twoBrokers(t);
  const socket = await TestClient.open(first.base, 'multiplex');
  for (const frame of [{ open: 1, path: 'x'.repeat(70_000) }, { path: 'x'.repeat(8_000_000), open: 2 }, '{"open":3,"path', { open: 4, path: 4 }])
    socket.send(frame);
  t.match(await socket.take(4), [
    { refused: 1, status: 414, reason: /limited to 65536 bytes/ },
    { refused: 2, status: 414, reason: /limited to 65536 bytes/ },
    { refused: 3, status: 400, reason: /not valid JSON/ },
    { refused: 4, status: 400, reason: /"path"/ },
  ]);
  for (const _ of numbers(500)) socket.send('x');
  t.match(await socket.end(), { code: 1008, reason: /100 malformed frames/ });
  t.equal(socket.frames.length, 96);
});

t.test('the longest filter, in characters of three bytes → opens', async (t) => {
  const { client } = await twoBrokers(t);
  const key = '日'.repeat(4088);
  const reader = await client.reader('t', { filter: `key = '${key}'` });
  await client.producer('t').send('x', { key });
  t.same(textsOf(await take(1, reader)), ['x']);
});

t.test("a user at its limit with a dead connection → the client's next one replaces it, and another client gets in after a probe", async (t) => {
  const { near } = await securedBrokers(t);
  const token = await userToken('u', [{ topic: 't', actions: ['consume'] }], { connections: 1, sessions: 1 });
  const connect = async (query: string) => {
    const client = await TestClient.open(near.base, `multiplex${query}`, { authorization: `Bearer ${token}` });
    t.teardown(() => client.socket.terminate());
    client.send({ open: 1, path: `/ws/v2/reader/${topics}/t` });
    t.match(await client.take(1), [{ opened: 1 }]);
    client.socket.pause();
  };
  await connect('?session=0123456789abcdef.1');
  await connect('?session=0123456789abcdef.2');
  t.equal(await statusOf(connect('?session=0123456789abcdef.1')), 409);
  t.equal(await statusOf(connect('')), 429);
  await until(async () => (await statusOf(connect(''))) === 200);
});

t.test('without multiplexing → a socket each, and filters still apply', async (t) => {
  const { first, moveTo } = await twoBrokers(t);
  await moveTo(first);
  const separate = new Client({ url: `http://${first.base}`, isMultiplexed: false });
  t.teardown(() => separate.close());
  const reader = await separate.reader('t', { filter: 'key EXISTS' });
  const producer = separate.producer('t');
  await producer.send('without');
  await producer.send('with', { key: 'k' });
  t.same([textsOf(await take(1, reader)), first.frontEnd.sessionsCount], [['with'], 2]);
});
