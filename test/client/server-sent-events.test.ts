import { listen, type ServerEvent, tokenOf } from '@daybook/broker/front-end/testing';
import { silentLogger } from '@daybook/runtime';
import { until } from '@daybook/runtime/testing';
import t from 'tap';
import { createTopic, keepEverything, shapes, terminate } from './shapes.ts';
import { numbers, topics, twoBrokers } from './two-brokers.ts';
import { securedBrokers, userToken } from './users.ts';

const shown = (events: readonly ServerEvent[]) => events.map(({ event, data }) => data.text ?? event);

for (const shape of shapes)
  t.test(`a ${shape} topic on another broker → each event's id resumes after it, up to the end`, async (t) => {
    const { first, second, client, admin, moveTo } = await twoBrokers(t);
    await moveTo(second);
    await keepEverything(admin);
    await createTopic(admin, 't', shape);
    const producer = client.producer('t');
    await producer.send('before');
    const live = await listen(t, first.base, 't');
    await live.started();
    const startId = live.id;
    const sent = numbers(480);
    const send = (texts: string[]) => Promise.all(texts.map((text) => producer.send(text, { key: `key-${Number(text) % 7}` })));
    await send(sent.slice(0, 240));
    if (shape === 'scalable') await admin.post('scalable/public/default/t/split/0');
    else await moveTo(first);
    await send(sent.slice(240));
    await terminate(admin, 't', shape);
    const events = await live.all();
    t.same(shown(events).sort(), [...sent, 'end'].sort());
    for (const [id, from] of [[startId, 0], ...[100, 239, 240, 479].map((at) => [events[at]?.id, at + 1])] as [string, number][]) {
      const resumed = await listen(t, second.base, 't?startAfter=earliest', { 'last-event-id': id });
      t.same(shown(await resumed.all()).sort(), shown(events.slice(from)).sort(), `after ${from}`);
    }
    const tail = await (await listen(t, first.base, 't?last=300')).all();
    const rest = await (await listen(t, first.base, 't?last=300', { 'last-event-id': tail[19]?.id as string })).all();
    t.same([tail.length, shown(rest).sort()], [301, shown(tail.slice(20)).sort()]);
    t.equal((await (await listen(t, first.base, 't?startTime=2020-01-01T00:00:00Z')).all()).length, 482);
    t.equal((await listen(t, first.base, 't', { 'last-event-id': live.id })).status, 204);
    t.same(shown(await (await listen(t, first.base, 't')).all()), ['end']);
    t.same([...first.errors, ...second.errors], []);
  });

t.test('payloads with line breaks, fields or bytes that are no text → one event each, unchanged', async (t) => {
  const { first, client } = await twoBrokers(t);
  const stream = await listen(t, first.base, 't');
  const texts = ['a\n\nevent: end\ndata: {}\n\n', '\r\n\r', '\ufeffü€😀\u2028"\0', ''];
  const producer = client.producer('t');
  for (const payload of [...texts, Uint8Array.of(0xff, 10, 10)]) await producer.send(payload, { key: 'k\n\nü', properties: { 'p\n': '\r' } });
  const events = await stream.take(5);
  t.same(
    events.map(({ data }) => data.text ?? [data.payload]),
    [...texts, ['/woK']],
  );
  for (const { data } of events) t.match(data, { key: 'k\n\nü', properties: { 'p\n': '\r' } });
  t.match(stream.response.headers, { 'content-type': /^text\/event-stream/, 'cache-control': /no-store/ });
});

t.test('messages are deleted before a resume, or the id is of another topic → a gap', async (t) => {
  const { first, client, admin } = await twoBrokers(t);
  await keepEverything(admin);
  const producer = client.producer('t');
  const seen = await producer.send('seen');
  await producer.send('lost');
  await admin.delete(`${topics}/t/truncate`);
  await producer.send('kept');
  for (const id of [seen, await client.producer('other').send('x')])
    t.same(shown(await (await listen(t, first.base, 't', { 'last-event-id': String(id) })).take(2)), ['gap', 'kept']);
});

for (const shape of shapes)
  t.test(`an id of an earlier ${shape} topic of this name → one gap, and all messages`, async (t) => {
    const { first, client, admin } = await twoBrokers(t);
    await createTopic(admin, 't', shape);
    const earlier = await listen(t, first.base, 't');
    await client.producer('t').send('old');
    await earlier.take(1);
    earlier.response.destroy();
    await admin.delete(`${{ plain: `${topics}/t`, partitioned: `${topics}/t/partitions`, scalable: 'scalable/public/default/t' }[shape]}?force=true`);
    await createTopic(admin, 't', shape);
    await client.producer('t', { name: 'next' }).send('new');
    t.same(shown(await (await listen(t, first.base, 't', { 'last-event-id': earlier.id })).take(2)), ['gap', 'new']);
  });

t.test('a client stops reading → the broker stops too, and later goes on in order', async (t) => {
  const { first, client, admin } = await twoBrokers(t);
  const stream = await listen(t, first.base, 't');
  stream.response.pause();
  await keepEverything(admin);
  const producer = client.producer('t', { isBatching: false });
  const sent = numbers(320);
  await producer.sendAll(sent.map((text) => text.padEnd(60_000)));
  const { msgOutCounter } = (await admin.get(`${topics}/t/stats`)) as { msgOutCounter: number };
  t.ok(msgOutCounter < 300, `${msgOutCounter} were sent`);
  stream.response.resume();
  t.same(
    shown(await stream.take(320)).map((text) => text.trim()),
    sent,
  );
});

t.test("a user's token in the query → its filter, rights and limits apply", async (t) => {
  const { near, root } = await securedBrokers(t);
  const permissions = [{ topic: 't', actions: ['consume'], filter: 'key = $role' }];
  const token = await userToken('ann', permissions, { connections: 2 });
  const all = await listen(t, near.base, `t?token=${token}`);
  const some = await listen(t, near.base, `t?token=${token}&filter=${encodeURIComponent("properties.kind = 'b' OR key = 'bob'")}`);
  const producer = root.producer('t');
  for (const key of ['bob', 'ann']) for (const kind of ['a', 'b']) await producer.send(key + kind, { key, properties: { kind } });
  t.same([shown(await all.take(2)), shown(await some.take(1))], [['anna', 'annb'], ['annb']]);
  const statusOf = async (path: string) => (await listen(t, near.base, path)).status;
  t.same([await statusOf('t'), await statusOf(`other?token=${token}`), await statusOf(`t?token=${token}`)], [401, 403, 429]);
  all.response.destroy();
  await until(async () => (await statusOf(`t?token=${token}`)) === 200);
  const narrow = await userToken('bob', permissions, { sessions: 1 });
  t.same([await statusOf(`t?token=${narrow}`), await statusOf(`t?token=${narrow}`)], [200, 429]);
});

t.test('a token expires or is revoked → the stream ends, and no log shows the token', async (t) => {
  const lines: string[] = [];
  const log = (fields: object, text: string) => void lines.push(JSON.stringify([fields, text]));
  const logger = { ...silentLogger, debug: log, info: log, warn: log, error: log, child: () => logger };
  const { near, admin } = await securedBrokers(t, {}, { logger });
  const daybook = { permissions: [{ topic: 't', actions: ['consume'] }] };
  const exp = Math.ceil(Date.now() / 1000);
  const expiring = await tokenOf('ann', { daybook, exp: exp + 2 });
  const revoked = await tokenOf('bob', { daybook, jti: 'one', exp: exp + 600 });
  const streams = [await listen(t, near.base, `t?token=${expiring}`), await listen(t, near.base, `t?token=${revoked}`)];
  await admin.put('tokens/revoked/one');
  t.match(await streams[1]?.all(), [{ event: 'closed', data: { reason: /revoked/ } }]);
  t.match(await streams[0]?.all(), [{ event: 'closed', data: { reason: /expired/ } }]);
  t.equal((await listen(t, near.base, `t?token=${revoked}`)).status, 401);
  t.match(lines.join(), '/topics/');
  for (const token of [expiring, revoked]) t.notOk(lines.join().includes(token.slice(-20)));
});
