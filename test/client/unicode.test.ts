import { once } from 'node:events';
import { frontEndUnderTest } from '@daybook/broker/front-end/testing';
import { Client } from '@daybook/client';
import t, { type Test } from 'tap';
import { WebSocket } from 'ws';
import { take, topics } from './two-brokers.ts';

const halves = ['a\ud83d', '\ude00a', '\ude00\ud83d', '\\\ud83d'];
const optionsWith = (text: string) => [{ key: text }, { properties: { a: text } }, { properties: { [text]: 'a' } }, { idempotencyKey: text }];

async function started(t: Test) {
  const { base } = await frontEndUnderTest(t);
  const client = new Client(`http://${base}`);
  t.teardown(() => client.close({ timeoutMs: 100 }));
  const post = (path: string, body: string) =>
    fetch(`http://${base}/${path}`, { method: 'POST', headers: { 'content-type': 'application/json' }, body });
  const open = async (path: string) => {
    const socket = new WebSocket(`ws://${base}${path}`);
    t.teardown(() => socket.terminate());
    await once(socket, 'open');
    return async (frame: string | Buffer) => {
      socket.send(frame);
      return String((await once(socket, 'message'))[0]);
    };
  };
  return { client, post, open };
}

t.test('half a surrogate pair in any text of the library → BAD_ARGUMENT', async (t) => {
  const { client } = await started(t);
  const producer = await client.producer('t');
  for (const text of halves) {
    const filter = `key = '${text}'`;
    const calls = [
      () => producer.send(text),
      () => producer.sendAll([text]),
      ...optionsWith(text).map((options) => () => producer.send('a', options)),
      () => client.producer(text),
      () => client.producer('t', { name: text }),
      () => client.consumer('t', text),
      () => client.consumer(['t', text], 's'),
      () => client.consumer({ pattern: `persistent://public/default/${text}` }, 's'),
      () => client.consumer('t', 's', { name: text }),
      () => client.consumer('t', 's', { filter }),
      () => client.consumer('t', 's', { type: 'Shared', deadLetters: { maxRetries: 1, topic: text } }),
      () => client.reader('t', { filter }),
      () => client.history('t', { filter }),
      () => client.inbox('t', { filter }),
      () => client.presence(text),
      () => client.admin.put(`${topics}/${text}`),
      () => client.admin.get('tenants/{tenant}', { tenant: text }),
    ];
    for (const call of calls) await t.rejects(async () => await call(), { code: 'BAD_ARGUMENT', message: /surrogate/ }, String(call));
  }
  t.same((await client.history('t')).messages, []);
});

t.test('half a surrogate pair in a JSON payload or an error → the value is kept, and the failure is reported', async (t) => {
  const { client } = await started(t);
  await client.producer('t').send({ halves });
  const consumer = client.consumer('t', 's', { type: 'Shared', deadLetters: { maxRetries: 1 } });
  (await consumer.receive())?.nack({ reason: 'a\ud83d', isFinal: true });
  const letter = await client.reader('t-s-DLQ', { startAfter: 'earliest' }).receive();
  t.same([letter?.value, letter?.properties.FAILURE_REASON], [{ halves }, 'a\ufffd']);
});

t.test('half a surrogate pair over WebSocket or REST → refused; escaped pairs and backslashes → stored', async (t) => {
  const { client, post, open } = await started(t);
  const publish = await open(`/ws/v2/producer/${topics}/t`);
  const command = await open('/ws/v2/multiplex');
  for (const text of halves) {
    for (const options of optionsWith(text)) {
      const list = Buffer.from(JSON.stringify([{ size: 0, ...options }]));
      const message = { payload: '', ...options };
      for (const frame of [JSON.stringify(message), JSON.stringify([message]), Buffer.concat([Buffer.of(0, 0, 0, list.length), list])])
        t.match(await publish(frame), /send-error:7.*surrogate/);
    }
    for (const options of [{ payload: text }, ...optionsWith(text)])
      t.equal((await post(`topics/${topics}/t`, JSON.stringify({ messages: [{ payload: '', ...options }] }))).status, 400);
    await t.rejects(client.admin.put(`${topics}/t/properties`, { a: text }), { status: 400 });
    t.match(await command(JSON.stringify({ path: `/ws/v2/consumer/${topics}/t/${text}`, open: halves.indexOf(text) + 1 })), /"status":400/);
  }
  await post(`topics/${topics}/t`, String.raw`{"messages":[{"payload":"\uD83D\ude00 \\ud83d \ud7ff"}]}`);
  t.match(await take(1, client.reader('t', { startAfter: 'earliest' })), { length: 1, 0: { text: '\u{1f600} \\ud83d \ud7ff' } });
});

t.test('half a surrogate pair in the JSON of an Avro value → refused', async (t) => {
  const { client, post } = await started(t);
  const schema = JSON.stringify({ type: 'record', name: 'R', fields: [{ name: 'a', type: 'string' }] });
  await client.admin.post('schemas/public/default/t/schema', { type: 'AVRO', schema, properties: {} });
  const response = await post(`topics/${topics}/t`, JSON.stringify({ messages: [{ payload: JSON.stringify({ a: halves[0] }) }] }));
  t.match(await response.text(), /surrogate/);
});
