import { MemoryObjectStore } from '@daybook/broker/testing';
import { parseTopicName } from '@daybook/proto';
import t from 'tap';
import { Repository } from './repository.ts';
import { restoreBackup } from './restore-backup.ts';
import { takeBackup } from './take-backup.ts';
import { openTransaction, silent, site, take, topics, until } from './testing/site.ts';

async function setUp(t, settings = {}) {
  const from = await site(t, settings);
  const to = await site(t, { ...settings, clusterName: 'other' });
  const parts = { repository: new Repository(new MemoryObjectStore()), progress: silent };
  const backUp = (options = {}) => takeBackup({ ...parts, calls: from.calls, ...options });
  const restore = (options = {}) => restoreBackup({ ...parts, calls: to.calls, ...options });
  return { from, to, backUp, restore };
}

const retained = { defaultRetentionTimeInMinutes: -1, defaultRetentionSizeInMB: -1 };
const scope = (topic) => ({ namespace: 'public/default', topic: `persistent://public/default/${topic}` });
const sendKeyed = ({ client }, topic, texts) => Promise.all(texts.map((text) => client.producer(topic).send(text, { key: text })));

/** What a reader gets from a position, and where it is then. */
async function resume({ client }, topic, startAfter, count) {
  const events = [];
  const reader = client.reader(topic, { startAfter });
  reader.on('reset', () => events.push('reset'));
  const texts = (await take(count, reader)).map(({ text }) => text);
  const { position } = reader;
  await reader.close();
  return { got: [...events, ...texts.sort()], position };
}

/** The same for an event stream. */
async function stream({ url }, topic, startAfter, count) {
  const stop = new AbortController();
  const signal = AbortSignal.any([stop.signal, AbortSignal.timeout(10_000)]);
  const response = await fetch(`${url}/topics/${topics}/${topic}?${new URLSearchParams({ startAfter })}`, { signal });
  const textsIn = (body) => Array.from(body.matchAll(/"text":"(\w+)"/g), ([, text]) => text).sort();
  let body = '';
  for await (const chunk of response.body.pipeThrough(new TextDecoderStream())) {
    body += chunk;
    if (textsIn(body).length >= count) break;
  }
  stop.abort();
  return { got: [...(body.includes('event: gap') ? ['gap'] : []), ...textsIn(body)], position: [...body.matchAll(/^id: (.*)$/gm)].at(-1)[1] };
}

const shapes = {
  plain: ({ admin }) => admin.put(`${topics}/orders`),
  partitioned: ({ admin }) => admin.put(`${topics}/orders/partitions`, 3),
  scalable: async ({ admin }) => {
    await admin.put('scalable/public/default/orders');
    await admin.post('scalable/public/default/orders/split/0');
  },
};

for (const [shape, create] of Object.entries(shapes)) {
  t.test(`a ${shape} topic is restored → its source's positions continue, and one beyond the backup is reported`, async (t) => {
    const { from, to, backUp, restore } = await setUp(t, retained);
    await create(from);
    await sendKeyed(from, 'orders', ['a', 'b', 'c', 'd']);
    const reader = await resume(from, 'orders', 'earliest', 4);
    const events = await stream(from, 'orders', 'earliest', 4);
    const page = await from.client.history('orders', { count: 3 });
    await sendKeyed(from, 'orders', ['e']);
    await backUp();
    await sendKeyed(from, 'orders', ['lost']);
    const readerBeyond = await resume(from, 'orders', reader.position, 2);
    const eventsBeyond = await stream(from, 'orders', events.position, 2);
    const all = ['a', 'b', 'c', 'd', 'e'];

    await restore();
    const continued = await resume(to, 'orders', reader.position, 1);
    t.same(continued.got, ['e']);
    t.same((await stream(to, 'orders', events.position, 1)).got, ['e']);
    t.equal((await to.client.history('orders', { before: page.before })).messages.length, 1);
    t.same((await resume(to, 'orders', readerBeyond.position, 5)).got, ['reset', ...all]);
    const [ids, origins] = [false, true].map((isOrigin) => readerBeyond.position.split(',').filter((part) => part.includes('~') === isOrigin));
    for (const position of [eventsBeyond.position, ...origins.map((origin) => `${ids},${origin}`)])
      t.same((await stream(to, 'orders', position, 5)).got, ['gap', ...all]);

    await sendKeyed(to, 'orders', ['f']);
    await backUp({ calls: to.calls });
    await to.admin.delete(
      shape === 'scalable' ? 'scalable/public/default/orders?force=true' : `${topics}/orders${shape === 'plain' ? '' : '/partitions'}?force=true`,
    );
    await restore({ scope: scope('orders') });
    t.same((await resume(to, 'orders', reader.position, 2)).got, ['e', 'f'], 'after a second restore');
    t.same((await resume(to, 'orders', continued.position, 1)).got, ['f']);
  });
}

t.test('partitions were added after the backup → an event stream that has read nothing newer continues', async (t) => {
  const { from, to, backUp, restore } = await setUp(t, retained);
  await shapes.partitioned(from);
  await sendKeyed(from, 'orders', ['a', 'b']);
  await backUp();
  await from.admin.post(`${topics}/orders/partitions`, 5);
  const { position } = await stream(from, 'orders', 'earliest', 2);
  await restore();
  await sendKeyed(to, 'orders', ['c']);
  t.same((await stream(to, 'orders', position, 1)).got, ['c']);
});

t.test('a reader has seen a transaction that the backup lacks → its position is reported', async (t) => {
  const { from, to, backUp, restore } = await setUp(t, retained);
  const end = await openTransaction(from.client, 'orders', 'open');
  await sendKeyed(from, 'orders', ['behind']);
  await backUp();
  await end(true);
  const { position } = await resume(from, 'orders', 'earliest', 2);
  await restore();
  t.same((await resume(to, 'orders', position, 1)).got, ['reset', 'behind']);
});

t.test('idempotency keys hold after a restore, also those of trimmed messages, and not those of messages that it lacks', async (t) => {
  const { from, to, backUp, restore } = await setUp(t);
  const send = async ({ client }, keys) => {
    const producer = await client.producer('orders');
    return Promise.all(keys.map((key) => producer.sendOnce(key, { idempotencyKey: key }))).finally(() => producer.close());
  };
  const trimmed = Array.from({ length: 300 }, (_, index) => `trimmed-${index}`);
  const receipts = await send(from, trimmed);
  await from.moveAndTrim('orders');
  t.same(await from.stored('orders'), []);
  await from.admin.put(`${topics}/orders/subscription/s`);
  receipts.push(...(await send(from, ['stored'])));
  from.calls.at(/keys\?/, () => send(from, ['later']));
  await backUp();
  await restore();
  await to.moveAndTrim('orders');
  const repeats = await send(to, [...trimmed, 'stored', 'later']);
  t.same(
    repeats.map(({ id, isDuplicate }) => isDuplicate && id),
    [...receipts.map(({ id }) => id), false],
  );
  t.same(await to.backlog(2, 'orders', 's'), ['stored', 'later']);
});

t.test('an emptied topic is restored → it forgets the keys of the messages that the backup lacks, and its termination', async (t) => {
  const { from, backUp, restore } = await setUp(t, retained);
  const send = (key) => from.client.producer('orders').sendOnce(key, { idempotencyKey: key });
  await send('saved');
  await backUp();
  await send('lost');
  await from.admin.delete(`${topics}/orders/truncate`);
  await from.admin.post(`${topics}/orders/terminate`);
  await restore({ calls: from.calls, scope: scope('orders') });
  t.match([await send('saved'), await send('lost')], [{ isDuplicate: true }, { isDuplicate: false }]);
});

for (const hasMoves of [false, true]) {
  t.test(`a transaction commits before each request of a backup${hasMoves ? ', and its topics move' : ''} → each is whole or absent`, async (t) => {
    const { from, to, backUp, restore } = await setUp(t, retained);
    const inputs = Array.from({ length: 40 }, (_, index) => `${index}`);
    const consumer = await from.client.consumer('in', 's', { type: 'Shared' });
    await from.client.producer('in').sendAll(inputs);
    const messages = await take(inputs.length, consumer);
    const outputs = ['debits', 'credits'];
    for (const topic of outputs) await from.admin.put(`${topics}/${topic}`);
    let turn = Promise.resolve();
    const step = async () => {
      const message = messages.shift();
      await from.client.transaction(async (transaction) => {
        transaction.ack(message);
        for (const topic of outputs) await transaction.send(from.client.producer(topic), message.text);
      });
      if (hasMoves) await from.moveAndTrim(['in', ...outputs][messages.length % 3]);
    };
    from.calls.before = () => {
      turn = turn.then(step);
      return turn;
    };
    await backUp();
    await restore();
    const { backlogMessages } = (await to.admin.get(`${topics}/in/stats`)).subscriptions.s;
    const backlog = await to.backlog(backlogMessages, 'in', 's');
    const done = inputs.filter((text) => !backlog.includes(text));
    t.ok(done.length > 3 && done.length < inputs.length - messages.length, 'some commit before the cut, and some after it');
    for (const topic of outputs) t.same(await to.read(done.length, topic), done);
  });
}

t.test('a consumer is connected while a scalable topic that has split is restored → it gets all messages in order', async (t) => {
  const { from, to, backUp, restore } = await setUp(t);
  const path = 'scalable/public/default/orders';
  await from.admin.put(path);
  await from.admin.put(`${path}/subscriptions/s`);
  const producer = from.client.producer('orders');
  await producer.send('1', { key: 'k' });
  await from.admin.post(`${path}/split/0`);
  await producer.send('2', { key: 'k' });
  await backUp();
  await to.admin.put(path);
  const consumer = await to.client.consumer('orders', 's');
  to.calls.at(/restore\/.*\/start/, async () => {
    await to.broker.scalableTopics.autoScaler.evaluate(parseTopicName('orders'));
    await t.rejects(to.admin.post(`${path}/split/1`), /restore/);
  });
  await restore();
  t.same(
    (await take(2, consumer)).map(({ text }) => text),
    ['1', '2'],
  );
  await until(() => to.admin.post(`${path}/split/1`).then(() => true));
});

t.test('an emptied scalable topic is restored under a connected consumer → it returns to the sealed segment', async (t) => {
  const { from, backUp, restore } = await setUp(t, retained);
  const path = 'scalable/public/default/orders';
  await from.admin.put(path);
  await from.admin.put(`${path}/subscriptions/s`);
  await from.client.producer('orders').send('1', { key: 'k' });
  await from.admin.post(`${path}/split/0`);
  await from.client.producer('orders').send('2', { key: 'k' });
  await backUp();
  await from.admin.delete(`${topics}/orders/truncate`);
  const consumer = await from.client.consumer('orders', 's');
  await restore({ calls: from.calls, scope: scope('orders') });
  t.same(
    (await take(2, consumer)).map(({ text }) => text),
    ['1', '2'],
  );
});

t.test('cancelled, dead and redriven jobs keep their ids and states in a restore', async (t) => {
  const { from, to, backUp, restore } = await setUp(t, retained);
  const pathOf = (id) => `${topics}/orders/subscription/billing/jobs/${encodeURIComponent(id)}`;
  const stateIn = async ({ admin }, id) => (await admin.get(pathOf(id))).state;
  const options = { type: 'Shared', start: 'earliest', deadLetters: { maxRetries: 1, topic: 'failed' } };
  const worker = await from.client.consumer('orders', 'billing', options);
  const [dead, redriven, cancelled] = await sendKeyed(from, 'orders', ['dead', 'redriven', 'cancelled']);
  for (let count = 0; count < 3; count++) (await worker.receive()).nack({ isFinal: true });
  await until(async () => (await from.admin.get(`${topics}/failed/redrive`).catch(() => ({}))).pending === 3);
  await worker.close();
  await from.admin.post(`${pathOf(redriven)}/run`);
  await from.client.cancel('orders', 'billing', cancelled);
  await backUp();
  await restore();
  t.same(await Promise.all([dead, redriven, cancelled].map((id) => stateIn(to, id))), ['dead', 'waiting', 'cancelled']);
  await to.admin.post(`${topics}/orders/subscription/billing/resetcursor/0`);
  const replay = to.client.consumer('orders', 'billing', { type: 'Exclusive' });
  for (const id of [dead, redriven, redriven]) {
    const job = await replay.receive();
    t.equal(job.id, id);
    job.ack();
  }
});
