import { frontEndUnderTest } from '@daybook/broker/front-end/testing';
import { Client, type ClientError, type ConsumerMessage } from '@daybook/client';
import t from 'tap';

t.test('send → resolves when stored, in the order of the calls; those of a turn are one frame, and what is wrong fails alone', async (t) => {
  const { base } = await frontEndUnderTest(t);
  const client = new Client(`http://${base}`);
  t.teardown(() => client.close());
  const consumer = client.consumer('orders', 's', { start: 'earliest' });
  const producer = client.producer('orders');
  const eventTime = new Date('2026-01-31T12:00:00Z');
  const sent = await Promise.allSettled([
    producer.send('text'),
    producer.send(new Uint8Array([0, 255])),
    producer.send({ id: 7 }, { key: 'ü', properties: { kind: 'order' }, eventTime }),
    producer.send('x', { properties: { large: 'x'.repeat(5_300_000) } }),
    producer.send(new Uint8Array(6_000_000)),
    producer.send(''),
  ]);
  t.match(
    sent.map((result) => (result.status === 'fulfilled' ? 'ok' : (result.reason as ClientError))),
    ['ok', 'ok', 'ok', { code: 'SEND_FAILED', message: /together limited to 5242880/ }, { code: 'SEND_FAILED', message: /5242880/ }, 'ok'],
  );
  const got: (ConsumerMessage | undefined)[] = [];
  while (got.length < 4) got.push(await consumer.receive());
  t.same(
    got.map((message) => message?.id),
    sent.flatMap((result) => (result.status === 'fulfilled' ? [result.value] : [])),
  );
  t.same([got[0]?.text, got[1]?.payload.join(), got[3]?.text], ['text', '0,255', '']);
  t.match(got[2], { key: 'ü', properties: { kind: 'order' }, eventTime, redeliveryCount: 0 });
  t.same(got[2]?.json(), { id: 7 });
  t.throws(() => got[0]?.json(), { name: 'SyntaxError' });
  await Promise.all([producer.send(new Uint8Array([1, 2]).buffer), producer.send(new DataView(new ArrayBuffer(3), 1))]);
  for (const bytes of ['1,2', '0,0']) t.equal((await consumer.receive())?.payload.join(), bytes);
  const many = Array.from({ length: 20_000 }, (_, i) => String(i));
  t.equal(await producer.sendAll(many), 20_000);
  await t.rejects(producer.sendAll(['', new Uint8Array(6_000_000)]), { code: 'SEND_FAILED' });
  await t.rejects(
    producer.sendAll(
      (async function* () {
        yield* [];
        await new Promise(() => undefined);
      })(),
      { timeoutMs: 50 },
    ),
    { code: 'TIMEOUT' },
  );
  const { msgInCounter, publishers } = (await client.admin.get('persistent/public/default/orders/stats')) as Record<string, unknown[]>;
  t.match([msgInCounter, publishers?.length], [20_007, 1]);
  for (const text of many) {
    const message = await consumer.receive();
    if (message?.text !== text) t.equal(message?.text, text);
    message?.ack();
  }
});

t.test('nothing is answered → calls end in time, the queue has a bound, and all that was sent is stored once when the broker goes on', async (t) => {
  const { base, cluster } = await frontEndUnderTest(t, { config: { brokerDeduplicationEnabled: true } });
  const client = new Client({ url: `http://${base}`, timeoutMs: 300 });
  t.teardown(() => client.close());
  const producer = client.producer('t', { queueBytesMax: 100_000 });
  await producer.ready();
  cluster.stall();
  const given = await Promise.allSettled([producer.send('a'), producer.send(new Uint8Array(90_000)), producer.send(new Uint8Array(20_000))]);
  t.match(
    given.map((result) => result.status === 'rejected' && (result.reason as ClientError)),
    [{ code: 'TIMEOUT', message: /may or may not be stored/ }, { code: 'TIMEOUT' }, { code: 'QUEUE_FULL', message: /sendAll/ }],
  );
  cluster.resume();
  const patient = new Client(`http://${base}`);
  t.teardown(() => patient.close());
  await patient.producer('t').send('b');
  const reader = client.reader('t', { startAfter: 'earliest' });
  const sizes: unknown[] = [];
  while (sizes.length < 3) sizes.push((await reader.receive({ timeoutMs: 20_000 }))?.payload.length);
  t.same(sizes, [1, 90_000, 1]);
  t.equal(await reader.receive({ timeoutMs: 300 }), undefined);
});

t.test('a topic is moved while messages are under way → none is lost, none comes twice, and their order stays; in partitions too', async (t) => {
  const { base, cluster } = await frontEndUnderTest(t, { config: { brokerDeduplicationEnabled: true } });
  const client = new Client({ url: `http://${base}` });
  t.teardown(() => client.close());
  await client.admin.put('persistent/public/default/parted/partitions', 3);
  for (const topic of ['plain', 'parted']) {
    const producer = client.producer(topic);
    const consumer = client.consumer(topic, 's', { start: 'earliest' });
    await consumer.ready();
    const sending: Promise<string>[] = [];
    for (let round = 0; round < 6; round++) {
      if (round % 2 === 1) cluster.stall();
      for (let i = 0; i < 50; i++) sending.push(producer.send(`${sending.length}`, { key: `k${i % 5}` }));
      await new Promise((resolve) => setTimeout(resolve, 20));
      const unloaded = client.admin.put(`persistent/public/default/${topic}/unload`);
      // Longer than an unload waits for what is under way.
      setTimeout(() => cluster.resume(), 1_500);
      await unloaded;
      cluster.resume();
    }
    await Promise.all(sending);
    const got = new Map<string, number[]>();
    const seen = new Set<string>();
    while (seen.size < 300) {
      const message = await consumer.receive();
      const { key = '', text = '' } = message ?? {};
      if (!seen.has(text)) got.set(key, [...(got.get(key) ?? []), Number(text)]);
      seen.add(text);
      message?.ack();
    }
    const expected = [0, 1, 2, 3, 4].map((k) => Array.from({ length: 60 }, (_, i) => i * 5 + k));
    t.same(
      [0, 1, 2, 3, 4].map((k) => got.get(`k${k}`)),
      expected,
      topic,
    );
    const reader = client.reader(topic, { startAfter: 'earliest' });
    let count = 0;
    while ((await reader.receive({ timeoutMs: count < 300 ? 20_000 : 100 })) !== undefined) count++;
    t.equal(count, 300, 'each is stored once');
  }
});

t.test('names and places of producers: taken → refused with the reason; a name used again counts on', async (t) => {
  const { base } = await frontEndUnderTest(t, { config: { brokerDeduplicationEnabled: true } });
  const client = new Client(`http://${base}`);
  t.teardown(() => client.close());
  const first = client.producer('t', { name: 'billing' });
  await first.send('1');
  await t.rejects(client.producer('t', { name: 'billing' }).send('x'), { code: 'REFUSED', status: 409, message: /billing/ });
  await t.rejects(client.producer('t', { accessMode: 'Exclusive' }).send('x'), { code: 'REFUSED', status: 409 });
  await first.close();
  await t.rejects(first.send('late'), { code: 'CLOSED' });
  const second = client.producer('t', { name: 'billing' });
  await second.send('2');
  // A source with numbers of its own: what it sends again is there already.
  const source = client.producer('t', { name: 'source' });
  for (const sequenceId of [1, 2, 1, 2, 3]) await source.send(`row ${sequenceId}`, { sequenceId });
  const reader = client.reader('t', { startAfter: 'earliest' });
  const texts: unknown[] = [];
  while (texts.length < 5) texts.push((await reader.receive())?.text);
  t.same(texts, ['1', '2', 'row 1', 'row 2', 'row 3']);
});

t.test('batch receipts → every send resolves to the id that consumers see, for any batch size and with partitions', async (t) => {
  const { base } = await frontEndUnderTest(t);
  const client = new Client(`http://${base}`);
  t.teardown(() => client.close());
  await client.admin.call('PUT', '/admin/v2/persistent/public/default/spread/partitions', 3);
  for (const topic of ['plain', 'spread']) {
    const consumer = client.consumer(topic, 's');
    await consumer.ready();
    const producer = client.producer(topic);
    // Entry ids from 128 on take another byte, which shifts the rest of the id.
    for (const [count, perKey] of [
      [2, 0],
      [127, 0],
      [128, 0],
      [1200, 3],
      [129, 0],
    ] as const) {
      const options = (i: number) => (perKey === 0 ? {} : { key: String(Math.floor(i / perKey) % 4) });
      const ids = await Promise.all(Array.from({ length: count }, (_, i) => producer.send(String(i), options(i))));
      const seen: string[] = [];
      for (let i = 0; i < count; i++) {
        const message = (await consumer.receive()) as ConsumerMessage;
        seen[Number(message.text)] = message.id;
        void message.ack();
      }
      t.equal(ids.join(), seen.join(), `${count} messages on ${topic}`);
    }
  }
});
