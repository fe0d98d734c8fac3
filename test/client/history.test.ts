import type { Socket } from 'node:net';
import { setTimeout } from 'node:timers/promises';
import { rest, tokenOf } from '@daybook/broker/front-end/testing';
import { compareIds, recordSchema } from '@daybook/client';
import t from 'tap';
import { numbers, take, textsOf, topics } from './two-brokers.ts';
import { securedBrokers, statusOf, userToken } from './users.ts';

const { root, admin, clientOf, near } = await securedBrokers(t);
const sockets = new Set<Socket>();
near.frontEnd.server.on('upgrade', (_request, socket) => sockets.add(socket));
const cut = () => {
  for (const socket of sockets) socket.destroy();
};
const scalable = 'scalable/public/default';

/** Creates the topic, and returns what changes its shape while messages are sent. */
const shapes = {
  plain: async (topic) => () => admin.put(`${topics}/${topic}/unload`),
  partitioned: async (topic) => {
    await admin.put(`${topics}/${topic}/partitions`, 3);
    return () => admin.put(`${topics}/${topic}/unload`);
  },
  scalable: async (topic) => {
    await root.producer(`topic://public/default/${topic}`).ready();
    const changes = ['split/0', 'split/1', 'merge/3/4'];
    return () => admin.post(`${scalable}/${topic}/${changes.shift()}`);
  },
};

/** Every message that a client gets by paging backward, oldest first. */
async function pages(client, topic, options) {
  const messages = [];
  for (let { before } = options, isFirst = true; isFirst || before !== undefined; isFirst = false) {
    const page = await client.history(topic, { ...options, before });
    if (page.before !== undefined && page.messages.length !== options.count) throw new Error('a page is short');
    if (!isFirst && page.messages.length === 0) throw new Error('a page has promised older messages');
    messages.unshift(...page.messages);
    ({ before } = page);
  }
  return messages;
}

const ofKey = (messages, key) => textsOf(messages.filter((message) => message.key === key));
const keys = ['ann', 'bob', 'cid', 'dee', 'eve'];

for (const [shape, create] of Object.entries(shapes)) {
  t.test(`a ${shape} topic with batches and transactions`, async (t) => {
    const change = await create(shape);
    const producer = root.producer(shape);
    const sent = [];
    // Neighbours with one key share a batch.
    const next = () => [`${sent.length}`, { key: keys[Math.floor((sent.push(`${sent.length}`) - 1) / 4) % keys.length] }];
    let middle: Date;
    for (let round = 0; round < 4; round++) {
      if (round === 2) middle = await setTimeout(2, undefined).then(() => new Date());
      await Promise.all(numbers(15).map(() => producer.send(...next())));
      for (let left = 3; left > 0; left--) await producer.send(...next());
      await root.transaction((tx) => tx.send(producer, 'aborted', { key: 'ann' }).then(() => Promise.reject(new Error('no')))).catch(() => {});
      await root.transaction((tx) => Promise.all([tx.send(producer, ...next()), tx.send(producer, ...next())]));
      if (round < 3) await change();
    }
    const stored = await take(80, root.reader(shape, { startAfter: 'earliest' }));
    const all = await pages(root, shape, { count: 7 });
    t.equal(all.length, 80);
    t.ok(
      (await admin.post(`${topics}/${shape}/scan`, {})).messages.some(({ position }) => /:.*:/.test(position)),
      'there are batches',
    );
    for (const key of keys) t.same(ofKey(all, key), ofKey(stored, key), `the pages keep ${key} in order`);
    t.same(all.map(({ id }) => id).sort(), stored.map(({ id }) => id).sort(), 'with the ids of a reader');

    await Promise.all(
      [1, 8, 27, 50, 80, 1000].map(async (last) => {
        const messages = await take(Math.min(last, 80), root.reader(shape, { last, prefetchCount: 10 }));
        t.same(textsOf(messages), textsOf(all.slice(-last)), `last ${last}`);
        t.same(textsOf([...(await pages(root, shape, { count: 30, before: messages[0].id })), ...messages]), textsOf(all), 'and the pages before');
      }),
    );
    const later = await take(40, root.reader(shape, { startTime: middle }));
    t.same(textsOf(later).sort(), sent.slice(40).sort(), 'startTime');

    const ann = clientOf(await userToken('ann', [{ topic: shape, actions: ['consume'], filter: "key IN ('ann', 'bob')" }]));
    const allowed = all.filter(({ key }) => key === 'ann' || key === 'bob');
    t.same(textsOf(await pages(ann, shape, { count: 5 })), textsOf(allowed), "under the token's filter");
    t.same(textsOf(await pages(ann, shape, { count: 5, filter: "NOT key = 'bob'" })), ofKey(all, 'ann'), 'and its own');
    t.same(await ann.history(shape, { filter: "key = 'cid'" }), { messages: [], before: undefined });

    const reader = await ann.reader(shape, { last: 28, prefetchCount: 6 });
    const idle = await ann.reader(shape, { last: 3 });
    const first = [await reader.receive(), await reader.receive()];
    await producer.send('live', { key: 'bob' });
    cut();
    await admin.put(`${topics}/${shape}/unload`);
    const [rest, ofIdle] = await Promise.all([take(27, reader), take(4, idle)]);
    t.same(textsOf([...first, ...rest]).sort(), [...textsOf(allowed.slice(-28)), 'live'].sort(), 'it continues live');
    t.same(textsOf(ofIdle).sort(), [...textsOf(allowed.slice(-3)), 'live'].sort());

    const half = root.reader(shape, { startAfter: 'earliest' });
    const seen = [];
    while (seen.length < 33) seen.push(await half.receive());
    const exact = await take(48, root.reader(shape, { startAfter: half.position }));
    t.same(textsOf([...seen, ...exact]).sort(), [...sent, 'live'].sort(), 'a position resumes exactly');
    const afterId = await take(48, root.reader(shape, { startAfter: seen.at(-1).id }));
    t.same([...new Set(textsOf([...seen, ...afterId]))].sort(), [...sent, 'live'].sort(), 'an id skips nothing');
    t.notOk(textsOf(afterId).includes(seen.at(-1).text));
  });

  t.test(`every form of id on a ${shape} topic`, async (t) => {
    const topic = `${shape}-ids`;
    await create(topic);
    const publish = async (payload) => {
      const body = JSON.stringify({ messages: [{ payload, key: 'k' }] });
      const headers = { authorization: `Bearer ${await tokenOf('root')}` };
      return (await rest(near.base, 'POST', `/topics/${topics}/${topic}`, body, { headers })).json.messagePublishResults[0].messageId;
    };
    const restId = [await publish('a'), await publish('b')][1];
    const producer = root.producer(topic);
    await Promise.all(['c', 'd', 'e'].map((text) => producer.send(text, { key: 'k' })));
    const { messages, end, cursor } = await admin.post(`${topics}/${topic}/scan`, { count: 4 });
    await producer.send('f', { key: 'k' });
    const { messageId, position } = messages[3];
    const [ledger, entry, index] = position.split(':');
    const forms = [
      [restId, 'a', 'bcdef'],
      [restId.replace(/:-?\d+$/, ''), 'a', 'bcdef'],
      [messageId, 'abc', 'def'],
      [position, 'abc', 'def'],
      [`${ledger}:${entry}:-1:${index}`, 'abc', 'def'],
    ];
    const joined = (list) => textsOf(list).join('');
    const after = async (startAfter, count) => joined(await take(count, root.reader(topic, { startAfter })));
    await Promise.all(
      forms.map(async ([id, older, rest], at) => {
        t.equal(await after(id, rest.length - 1), rest.slice(1), `startAfter ${id}`);
        t.equal(joined((await root.history(topic, { before: id })).messages), older, 'before');
        const consumer = await root.consumer(topic, `s${at}`);
        await consumer.seek({ id });
        t.equal(joined(await take(rest.length, consumer)), rest, 'seek');
        t.equal(compareIds(id, messages[older.length].messageId), 0);
        t.ok(compareIds(messages[0].messageId, id) < 0);
      }),
    );
    t.same(await Promise.all([after(end, 1), after(cursor, 2)]), ['f', 'ef'], "after a scan's end and cursor");
    t.equal(joined((await root.history(topic, { before: end })).messages), 'abcde');
  });
}

t.test('history: typed values, large messages, missing topics and refusals', async (t) => {
  const schema = recordSchema({ type: 'record', name: 'Line', fields: [{ name: 'text', type: 'string' }] });
  await root.producer('typed', { schema }).send({ text: 'é' }, { key: 'k', properties: { a: 'b' }, eventTime: new Date(5) });
  const [message] = (await root.history('typed', { schema })).messages;
  t.match(message, { value: { text: 'é' }, key: 'k', properties: { a: 'b' }, eventTime: new Date(5), topic: `persistent://public/default/typed` });

  await admin.put(`${topics}/large/partitions`, 4);
  const producer = root.producer('large');
  for (const text of numbers(4)) await producer.send(text.repeat(1_100_000), { key: 'k' });
  const page = await root.history('large');
  const older = await root.history('large', { before: page.before });
  t.same(
    [older, page].map(({ messages }) => messages.map(({ text }) => text.at(-1))),
    [
      ['0', '1'],
      ['2', '3'],
    ],
    'a page ends at 2 MiB',
  );
  t.equal(older.before, undefined);

  t.same(await root.history('missing'), { messages: [], before: undefined });
  const early = await root.reader('new', { last: 5 });
  await root.producer('new').send('first');
  t.same(textsOf(await take(1, early)), ['first']);

  const eve = clientOf(await userToken('eve', [{ topic: 'typed', actions: ['produce'] }]));
  t.equal(await statusOf(eve.history('typed')), 403);
  for (const options of [{ count: 1001 }, { before: 'nonsense!' }, { filter: 'key =' }]) t.equal(await statusOf(root.history('typed', options)), 400);
  t.equal(await statusOf(root.history('large', { before: message.id })), 409, 'an id of another topic');
  t.equal(await statusOf(root.reader('typed', { last: 1001 })), 400);
  for (const options of [{ last: 0 }, { startTime: new Date('x') }, { last: 1, startAfter: 'latest' }])
    t.throws(() => root.reader('typed', options), { code: 'BAD_ARGUMENT' });
});

t.test("another topic's id or cursor → refused", async (t) => {
  for (const topic of ['older', 'newer']) for (const text of numbers(3)) await root.producer(topic).send(text);
  const { messages, before } = await root.history('newer', { count: 1 });
  for (const foreign of [messages[0].id, before]) t.equal(await statusOf(root.history('older', { before: foreign })), 409);
});
