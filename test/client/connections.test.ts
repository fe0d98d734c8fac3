import { frontEndUnderTest, TestCluster, tokenOf, withTokens } from '@daybook/broker/front-end/testing';
import { Client, type ClientOptions, type ConnectionEvent } from '@daybook/client';
import t from 'tap';
import { WebSocket } from 'ws';
import { TcpProxy } from '../chaos/tcp-proxy.ts';

t.test('a broker is gone, another one is there → producer, consumer and reader fail over; nothing is lost, nothing doubled', async (t) => {
  const options = { cluster: new TestCluster(), config: { brokerDeduplicationEnabled: true } };
  const one = await frontEndUnderTest(t, options);
  const other = await frontEndUnderTest(t, options);
  const proxies = await Promise.all([one, other].map(({ base }) => TcpProxy.start(() => Number(base.split(':')[1]))));
  t.teardown(() => Promise.all(proxies.map((proxy) => proxy.close())));
  const events: ConnectionEvent[] = [];
  const client = new Client({ url: proxies.map(({ port }) => `http://127.0.0.1:${port}`), onConnection: (event) => events.push(event) });
  t.teardown(() => client.close({ timeoutMs: 100 }));
  const producer = client.producer('t');
  const consumer = client.consumer('t', 's', { start: 'earliest', prefetchCount: 100 });
  const reader = client.reader('t', { startAfter: 'earliest' });
  await Promise.all([producer.ready(), consumer.ready(), reader.ready()]);
  const count = 5_000;
  const numbers = Array.from({ length: count }, (_, i) => String(i));
  const sending = producer.sendAll(
    (async function* () {
      for (const text of numbers) {
        if (Number(text) % 50 === 0) await new Promise((resolve) => setTimeout(resolve, 1));
        yield text;
      }
    })(),
  );
  const consumed: string[] = [];
  const read: string[] = [];
  const consuming = consumer.run(({ text }) => {
    consumed.push(text);
    if (consumed.length % 1_000 === 500) cutOne();
  });
  let turn = 0;
  // A broker stays unreachable until the next cut, so progress requires a failover.
  const cutOne = () => {
    proxies[turn % 2]?.set('reset');
    proxies[++turn % 2]?.set('none');
  };
  for await (const { text } of reader) {
    read.push(text);
    if (read.length === count) break;
  }
  t.equal(await sending, count);
  t.same(read, numbers);
  while (consumed.length < count) await new Promise((resolve) => setTimeout(resolve, 10));
  t.same(consumed, numbers, 'what was acknowledged while there was no connection does not come again');
  t.equal(new Set(events.filter(({ kind }) => kind === 'connected').map(({ url }) => url)).size, 2, 'both brokers were used');
  await client.close();
  await consuming;
  const kinds = new Set(events.map(({ kind }) => kind));
  t.same([kinds.has('connected'), kinds.has('lost'), kinds.has('ended')], [true, true, false]);
  t.match(
    events.find(({ kind }) => kind === 'lost'),
    { of: /^(producer|consumer|reader) of t$/, url: /127/, error: { message: /1006/ } },
  );
});

t.test('a reader of several partitions, whose connection breaks → each goes on behind the last message that was taken', async (t) => {
  const options = { cluster: new TestCluster(), config: { defaultNumberOfNamespaceBundles: 256 } };
  const [{ base }] = [await frontEndUnderTest(t, options), await frontEndUnderTest(t, options)];
  const proxy = await TcpProxy.start(() => Number(base.split(':')[1]));
  t.teardown(() => proxy.close());
  const client = new Client(`http://127.0.0.1:${proxy.port}`);
  t.teardown(() => client.close({ timeoutMs: 100 }));
  await client.admin.put('persistent/public/default/many/partitions', 8);
  const producer = client.producer('many');
  const numbers = Array.from({ length: 100 }, (_, i) => i);
  await Promise.all(numbers.map((number) => producer.send(String(number), { key: `key-${number}` })));
  const reader = client.reader('many', { startAfter: 'earliest' });
  const read: number[] = [];
  for (let message = await reader.receive(); message !== undefined; message = await reader.receive({ timeoutMs: read.length < 100 ? 20_000 : 100 })) {
    read.push(Number(message.text));
    if (read.length % 30 > 0) continue;
    proxy.set('reset');
    proxy.set('none');
  }
  t.same(
    read.sort((a, b) => a - b),
    numbers,
  );
});

t.test('readers at the end of topics, whose connections break before anything came → get what came meanwhile', async (t) => {
  const options = { cluster: new TestCluster(), config: { defaultNumberOfNamespaceBundles: 256 } };
  const [{ base }] = [await frontEndUnderTest(t, options), await frontEndUnderTest(t, options)];
  const proxy = await TcpProxy.start(() => Number(base.split(':')[1]));
  t.teardown(() => proxy.close());
  const client = new Client(`http://${base}`);
  const behindProxy = new Client(`http://127.0.0.1:${proxy.port}`);
  t.teardown(() => Promise.all([client, behindProxy].map((one) => one.close({ timeoutMs: 100 }))));
  for (const [topic, count] of Object.entries({ many: 8, one: 2, empty: 3 })) {
    await client.admin.put(`persistent/public/default/${topic}/partitions`, count);
  }
  const topics = ['plain', 'new', 'many', 'one-partition-1', 'empty'];
  for (const topic of ['plain', 'many', 'one-partition-1']) for (let i = 0; i < 8; i++) await client.producer(topic).send('before');
  const readers = topics.map((topic) => behindProxy.reader(topic));
  await Promise.all(readers.map((reader) => reader.ready()));
  for (const round of [1, 2]) {
    proxy.set('reset');
    if (round === 2) await client.admin.post('persistent/public/default/many/partitions', 12);
    const sent = new Map<string, string[]>(topics.map((topic) => [topic, []]));
    for (const topic of topics) {
      const producer = client.producer(topic, { isBatching: false });
      // One after another, to each partition in turn; in the first round some get nothing.
      for (let i = 0; i < (round === 1 ? 4 : 24); i++) {
        const text = `${topic} ${round} ${i}`;
        await producer.send(text);
        sent.get(topic)?.push(text);
      }
    }
    proxy.set('none');
    for (const [index, reader] of readers.entries()) {
      const expected = sent.get(topics[index] as string) ?? [];
      const read: string[] = [];
      for (;;) {
        const message = await reader.receive({ timeoutMs: read.length < expected.length ? 20_000 : 50 });
        if (message === undefined) break;
        read.push(message.text);
      }
      t.same(read.sort(), expected.sort(), `${topics[index]}, round ${round}`);
    }
  }
});

t.test('one of two brokers is dead from the start → nobody notices, also who does not wait for a first connection', async (t) => {
  const { base } = await frontEndUnderTest(t);
  for (let i = 0; i < 20; i++) {
    const client = new Client({ url: ['http://127.0.0.1:1', `http://${base}`], connectTimeoutMs: 0 });
    await client.producer('t').send('x');
    await client.close();
  }
});

t.test('a token by callback → a new one for each connection; refusals say why, also where the platform hides it', async (t) => {
  const { base } = await frontEndUnderTest(t, { config: withTokens });
  let asked = 0;
  const token = async () => {
    asked++;
    return await tokenOf('root');
  };
  for (const platform of [{}, { WebSocket }]) {
    const client = new Client({ url: `http://${base}`, token, ...platform });
    const before = asked;
    const producer = client.producer('t');
    t.ok(await producer.send('x'));
    t.same(await client.admin.get('clusters'), ['standalone']);
    t.equal(asked, before + 2);
    const consumer = client.consumer('t', 's', { start: 'earliest' });
    t.equal((await consumer.receive())?.text, 'x');
    await t.rejects(client.consumer('t', 's').receive(), { code: 'REFUSED', status: 409, message: /Exclusive/ });
    await t.rejects(client.reader('persistent://no/such/t').receive(), { code: 'REFUSED', status: 404 });
    await client.close();
    const stranger = new Client({ url: `http://${base}`, ...platform });
    await t.rejects(stranger.producer('t').send('x'), { code: 'REFUSED', status: 401, message: /Authentication required/ });
    await t.rejects(stranger.admin.get('clusters'), { code: 'REFUSED', status: 401 });
  }
});

t.test('a token expires → the connection has had a new one before, or the next one has it; nobody notices', async (t) => {
  // A slow machine has seconds for what a client does half a second before the end.
  const { base } = await frontEndUnderTest(t, { config: { ...withTokens, tokenAllowedClockSkewSeconds: 3 } });
  const fresh = (seconds: number) => tokenOf('root', { exp: Math.ceil(Date.now() / 1000) + seconds });
  const old = await fresh(2);
  const clientWith = (tokens: string[]) => {
    const kinds: string[] = [];
    const client = new Client({ url: `http://${base}`, token: () => tokens.shift() ?? fresh(60), onConnection: ({ kind }) => kinds.push(kind) });
    t.teardown(() => client.close());
    return { kinds, producer: client.producer('t') };
  };
  const renewed = clientWith([old]);
  const tooLate = clientWith([old, old]);
  while (tooLate.kinds.length < 3) await Promise.all([renewed.producer.send('x'), tooLate.producer.send('x')]);
  await renewed.producer.send('x');
  t.same(renewed.kinds, ['connected']);
  t.same(tooLate.kinds, ['connected', 'lost', 'connected']);
});

t.test('a deleted topic → calls fail at once, with the reason', async (t) => {
  const { base } = await frontEndUnderTest(t);
  const client = new Client(`http://${base}`);
  const producer = client.producer('t');
  const consumer = client.consumer('t', 's');
  await consumer.ready();
  await producer.send('x');
  await consumer.receive();
  const receiving = consumer.receive();
  await Promise.all([
    t.rejects(receiving, { code: 'CLOSED', status: 4404, message: /was deleted/ }),
    client.admin.delete('persistent/public/default/t?force=true'),
  ]);
  await t.rejects(producer.send('y'), { code: 'CLOSED', message: /was deleted/ });
  await t.rejects(consumer.seek('earliest'), { code: 'CLOSED', message: /was deleted/ });
  await client.close();
});

t.test(
  'the network swallows everything, and nobody says so → noticed, and the other broker takes over; a busy process is no dead broker',
  async (t) => {
    const options = { cluster: new TestCluster() };
    const unders = [await frontEndUnderTest(t, options), await frontEndUnderTest(t, options)];
    const cut = async (topic: string, platform: Partial<ClientOptions>) => {
      const proxies = await Promise.all(unders.map(({ base }) => TcpProxy.start(() => Number(base.split(':')[1]))));
      t.teardown(() => Promise.all(proxies.map((proxy) => proxy.close())));
      const events: ConnectionEvent[] = [];
      const url = proxies.map(({ port }) => `http://127.0.0.1:${port}`);
      const client = new Client({ url, onConnection: (event) => events.push(event), ...platform });
      t.teardown(() => client.close({ timeoutMs: 100 }));
      const producer = client.producer(topic);
      await producer.send('x');
      const silent = proxies.find(({ port }) => events[0]?.url.endsWith(`:${port}`));
      silent?.set('both');
      await producer.send(new Uint8Array(5_000_000));
      t.match(events, [{ kind: 'connected' }, { kind: 'lost' }, { kind: 'connected' }]);
      silent?.set('none');
      return { producer, events };
    };
    // Node's own pings, and what pages have in their place.
    const clients = await Promise.all([cut('t', {}), cut('page', { WebSocket })]);
    const until = performance.now() + 9_000;
    while (performance.now() < until);
    for (const { producer, events } of clients) {
      await producer.send('x');
      t.equal(events.length, 3);
    }
  },
);
