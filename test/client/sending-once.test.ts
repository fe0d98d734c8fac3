import { rest, TestClient, tokenOf } from '@daybook/broker/front-end/testing';
import { Client } from '@daybook/client';
import { decodeMessageIdText } from '@daybook/proto';
import { until } from '@daybook/runtime/testing';
import t from 'tap';
import { TcpProxy } from '../chaos/tcp-proxy.ts';
import { TwoBrokers } from './jumping-cluster.ts';
import { namespace, numbers, take, textsOf, topics } from './two-brokers.ts';
import { securedBrokers, userToken } from './users.ts';

const scalable = 'scalable/public/default/t';
const shapes = {
  plain: { create: (admin) => admin.put(`${topics}/t`), change: async () => {} },
  partitioned: { create: (admin) => admin.put(`${topics}/t/partitions`, 3), change: (admin) => admin.post(`${topics}/t/partitions`, 5) },
  scalable: { create: (admin) => admin.put(`${scalable}?numInitialSegments=2`), change: (admin) => admin.post(`${scalable}/split/0`) },
};

async function start(t, shape = shapes.plain) {
  const cluster = await TwoBrokers.start();
  const proxy = await TcpProxy.start(() => cluster.brokers[0].frontEnd.port);
  const client = new Client(cluster.urls);
  const proxied = new Client(`http://127.0.0.1:${proxy.port}`);
  t.teardown(async () => {
    await Promise.all([client, proxied].map((one) => one.close({ timeoutMs: 100 })));
    await proxy.close();
    await cluster.close();
  });
  await client.admin.post(`${namespace}/deduplication`, false);
  await shape.create(client.admin);
  await client.admin.put(`${topics}/t/subscription/keep`);
  const read = (count) => {
    const reader = client.reader('t', { startAfter: 'earliest' });
    return take(count, reader).finally(() => reader.close());
  };
  const killBoth = async () => {
    for (const index of [0, 1]) await cluster.kill(index);
  };
  const post = async (...messages) => {
    const options = { headers: { connection: 'close' } };
    return (await rest(cluster.brokers[1].base, 'POST', `/topics/${topics}/t`, JSON.stringify({ messages }), options)).json.messagePublishResults;
  };
  return { cluster, client, admin: client.admin, proxy, proxied, read, killBoth, post };
}

for (const [name, shape] of Object.entries(shapes)) {
  for (const outage of ['a cut', 'a failover and a new layout']) {
    t.test(`${name}: receipts are lost in ${outage} → each message is stored once, and its send has the real id`, async (t) => {
      const { admin, proxy, proxied, read, killBoth } = await start(t, shape);
      const producer = proxied.producer('t', { name: 'shop' });
      const send = (text) => producer.send(text, Number(text) % 10 < 5 ? {} : { key: `k${Number(text) % 4}` });
      const sends = [send('0')];
      await sends[0];
      proxy.set('to-client');
      sends.push(...numbers(300).slice(1).map(send));
      await read(300);
      proxy.set('both');
      sends.push(...numbers(320).slice(300).map(send));
      await read(300);
      proxy.set('reset');
      if (outage !== 'a cut') await shape.change(admin).then(killBoth);
      proxy.set('none');
      const ids = await Promise.all(sends);
      const stored = (await read(320)).sort((a, b) => Number(a.text) - Number(b.text));
      t.same(textsOf(stored), numbers(320));
      t.same(
        stored.map(({ id }) => id),
        ids,
      );
    });
  }

  t.test(`${name}: a receipt is lost, its message is deleted, and the brokers die → the resend is not stored`, async (t) => {
    const { admin, proxy, proxied, read, killBoth, client } = await start(t, shape);
    const producer = await proxied.producer('t');
    proxy.set('to-client');
    const sent = producer.send('pay');
    const [{ id }] = await read(1);
    proxy.set('reset');
    await admin.delete(`${topics}/t/truncate`);
    await killBoth();
    proxy.set('none');
    t.equal(await sent, id);
    t.same((await client.history('t')).messages, []);
  });

  t.test(`${name}: an idempotency key holds across producers, REST, unloads and failovers, until its window ends`, async (t) => {
    const { cluster, client, admin, read, killBoth, post } = await start(t, shape);
    const sendAll = async () => {
      const producer = client.producer('t');
      const results = await Promise.all([...numbers(8), '0'].map((text) => producer.send(text, { idempotencyKey: text })));
      await producer.close();
      return results.filter(({ duplicate }) => duplicate).length;
    };
    t.equal(await sendAll(), 1);
    await killBoth();
    t.equal(await sendAll(), 9, 'after a crash without a snapshot');
    await admin.put(`${namespace}/unload`);
    if (shape === shapes.scalable) await shape.change(admin);
    t.equal(await sendAll(), 9);
    const results = await post(...numbers(9).map((text) => ({ payload: text, idempotencyKey: text })));
    t.same(
      results.map(({ duplicate = false }) => duplicate),
      numbers(9).map((text) => text !== '8'),
    );
    t.same(textsOf(await read(9)).sort(), numbers(9));
    cluster.clock.jump(61 * 60_000);
    t.equal(await sendAll(), 1);
  });
}

for (const [name, shape] of Object.entries(shapes))
  t.test(`${name}: a repeat has another route, front end or broker → it has the id of its original`, async (t) => {
    const { cluster, client, admin, read, killBoth, post } = await start(t, shape);
    const other = new Client(cluster.urls[1]);
    t.teardown(() => other.close({ timeoutMs: 100 }));
    // Enough for the keys to leave memory.
    const rows = numbers(400);
    const sendAll = async (sender, route) => {
      const producer = sender.producer('t');
      const results = await Promise.all(rows.map((row) => producer.send(row, { key: `${route}${row}`, idempotencyKey: row })));
      await producer.close();
      return results;
    };
    const [one, rival] = await Promise.all([sendAll(client, 'a'), sendAll(other, 'b')]);
    const stored = (await read(400)).sort((a, b) => Number(a.text) - Number(b.text));
    const ids = stored.map(({ id }) => id);
    t.same([one.map(String), rival.map(String)], [ids, ids]);
    t.ok(rows.every((_, at) => one[at].duplicate !== rival[at].duplicate));
    await admin.put(`${namespace}/unload`);
    await shape.change(admin);
    await killBoth();
    t.same((await sendAll(client, 'c')).map(String), ids);

    const { ledgerId, entryId, partition = -1 } = decodeMessageIdText(ids[7]);
    const byProperty = { key: 'd', properties: { 'daybook.idempotencyKey': '7' } };
    t.match(await post({ payload: 'x', ...byProperty }), [{ messageId: `${ledgerId}:${entryId}:${partition}`, duplicate: true }]);
    for (const { base } of cluster.brokers) {
      const socket = await TestClient.open(base, `producer/${topics}/t`);
      socket.send({ payload: 'eA==', ...byProperty });
      t.match(await socket.take(1), [{ messageId: ids[7], duplicate: true }]);
      socket.socket.close();
      await until(() => socket.closed !== undefined);
    }
    t.equal((await admin.get(`${topics}/t/unconsumed`)).count, 400);
  });

t.test('all partitions are unloaded during sends with keys → none fails, and each is stored once', async (t) => {
  const { client, admin } = await start(t, shapes.partitioned);
  const producer = await client.producer('t');
  const sends = [];
  for (const round of numbers(6)) {
    const unloaded = admin.put(Number(round) % 2 ? `${namespace}/unload` : `${topics}/t/unload`);
    sends.push(...numbers(10).map((row) => producer.send(row, { idempotencyKey: `${round}-${row}` })));
    await unloaded;
  }
  t.equal(new Set(await Promise.all(sends)).size, 60);
  t.equal((await admin.get(`${topics}/t/unconsumed`)).count, 60);
});

t.test('a topic is made scalable, merged, and then recreated → its keys hold until it is deleted', async (t) => {
  const { client, admin } = await start(t, shapes.partitioned);
  const repeatsCount = async () => {
    const producer = client.producer('t');
    const results = await Promise.all(numbers(400).map((row) => producer.send(row, { idempotencyKey: row })));
    await producer.close();
    return results.filter(({ duplicate }) => duplicate).length;
  };
  await repeatsCount();
  await admin.post(`${scalable}/migrate`);
  t.equal(await repeatsCount(), 400);
  await admin.post(`${scalable}/merge/3/4`);
  t.equal(await repeatsCount(), 400);
  await admin.delete(`${scalable}?force=true`);
  await shapes.partitioned.create(admin);
  t.equal(await repeatsCount(), 0);
});

t.test('a backlog quota holds a message with a key and its repeat → one is stored', async (t) => {
  const { client, admin, read } = await start(t);
  const producer = await client.producer('t');
  await admin.post(`${topics}/t/backlogQuota`, { limitSize: 1, policy: 'producer_request_hold' });
  await producer.send('full');
  const sends = ['a', 'a', 'b'].map((text) => producer.send(text, { idempotencyKey: text }));
  await admin.post(`${topics}/t/subscription/keep/skip_all`);
  await admin.delete(`${topics}/t/backlogQuota`);
  t.same(
    (await Promise.all(sends)).map(({ duplicate }) => duplicate),
    [undefined, true, undefined],
  );
  t.same(textsOf(await read(3)), ['full', 'a', 'b']);
});

t.test('keys outlive their messages, and leave no cursor after their window', async (t) => {
  const { cluster, admin, killBoth, post } = await start(t);
  const cursorNames = async () => Object.keys((await admin.get(`${topics}/t/internalStats`)).cursors);
  await post({ payload: 'plain' });
  t.same(await cursorNames(), ['keep']);
  await post({ payload: 'x', idempotencyKey: 'k' });
  await admin.delete(`${topics}/t/truncate`);
  await killBoth();
  t.match(await post({ payload: 'x', idempotencyKey: 'k' }), [{ duplicate: true }]);
  cluster.clock.jump(61 * 60_000);
  await admin.put(`${topics}/t/unload`);
  await until(async () => (await cursorNames()).length === 1);
});

t.test("one user's key does not pre-empt that of another user or role; single frames say duplicate", async (t) => {
  const { near, root, clientOf } = await securedBrokers(t);
  await root.admin.put(`${topics}/t/subscription/keep`);
  const users = await Promise.all(['ann', 'bob'].map((user) => userToken(user, [{ topic: 't', actions: ['produce'] }])));
  for (const client of [...users.map((token) => clientOf(token)), root])
    t.type(await client.producer('t').send('x', { idempotencyKey: 'k' }), 'string');
  const socket = await TestClient.open(near.base, `producer/${topics}/t?token=${await tokenOf('root')}`);
  t.teardown(() => socket.socket.terminate());
  socket.send({ payload: 'eA==', idempotencyKey: 'k' });
  t.match(await socket.take(1), [{ result: 'ok', duplicate: true }]);
});

t.test('an idempotency key or sequence id that can have no effect → refused', async (t) => {
  const { client, post, read } = await start(t);
  const producer = client.producer('t');
  for (const idempotencyKey of ['', 'k'.repeat(257), 7]) await t.rejects(producer.send('x', { idempotencyKey }), { code: 'BAD_ARGUMENT' });
  t.match(await post({ payload: 'x', idempotencyKey: 'k'.repeat(257) }), [{ errorCode: 2, errorMsg: /1 to 256 characters/ }]);
  await t.rejects(producer.sendAll(['x', 'y'], { idempotencyKey: 'k' }), { code: 'BAD_ARGUMENT' });
  await t.rejects(
    client.transaction((tx) => tx.send(producer, 'x', { idempotencyKey: 'k' })),
    { code: 'BAD_ARGUMENT' },
  );
  await t.rejects(client.producer('non-persistent://public/default/n').send('x', { idempotencyKey: 'k' }), { code: 'SEND_FAILED' });
  await t.rejects(producer.send('x', { sequenceId: 1 }), { code: 'SEND_FAILED', message: /without the deduplication policy/ });
  await producer.send('stored');
  t.same(textsOf(await read(1)), ['stored']);
});

t.test('a dropped sequence id → a repeat says duplicate, and an id that was skipped fails', async (t) => {
  const { client, admin } = await start(t);
  await admin.post(`${topics}/t/deduplicationEnabled`, true);
  const producer = client.producer('t', { name: 'outbox' });
  for (const sequenceId of [1, 3]) t.type(await producer.send('row', { sequenceId }), 'string');
  t.equal((await producer.send('row', { sequenceId: 3 })).duplicate, true);
  await t.rejects(producer.send('row', { sequenceId: 2 }), { code: 'SEND_FAILED', message: /higher sequenceId/ });
});

t.test('REST: a misspelt or misplaced idempotency key → refused, and nothing is stored', async (t) => {
  const { cluster, admin } = await start(t);
  const messages = [{ payload: 'x' }];
  for (const [query, body, headers] of [
    ['', { messages: [{ payload: 'x', idempotency_key: 'k' }] }, {}],
    ['', { messages, idempotencyKey: 'k' }, {}],
    ['', { messages }, { 'idempotency-key': 'k' }],
    ['?idempotencyKey=k', { messages }, {}],
  ]) {
    const answer = await rest(cluster.brokers[1].base, 'POST', `/topics/${topics}/t${query}`, JSON.stringify(body), { headers });
    t.match(answer, { status: 400, json: { reason: /give each message an "idempotencyKey"/ } });
  }
  t.equal((await admin.get(`${topics}/t/unconsumed`)).count, 0);
});
