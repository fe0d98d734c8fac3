import { parseTopicName } from '@daybook/proto';
import t from 'tap';
import { frontEndUnderTest, rest, TestClient, TestCluster } from '../shared/testing/front-end-under-test.ts';

interface Answer {
  messagePublishResults: { messageId?: string; errorCode: number; errorMsg?: string }[];
  schemaVersion: number;
}

async function publish(base: string, path: string, body: unknown): Promise<{ status: number; json: Answer }> {
  const { status, json } = await rest(base, 'POST', `/topics/${path}`, JSON.stringify(body));
  return { status, json: json as Answer };
}

async function read(t: { teardown(end: () => void): void }, base: string, topic: string, count: number): Promise<Record<string, unknown>[]> {
  const reader = await TestClient.open(base, `reader/persistent/public/default/${topic}?messageId=earliest`);
  t.teardown(() => reader.socket.terminate());
  return reader.take(count);
}

const payloads = (frames: readonly Record<string, unknown>[]) => frames.map(({ payload }) => Buffer.from(String(payload), 'base64').toString());

t.test('HTTP: messages are published as they are described, each with an answer of its own', async (t) => {
  const { base, errors } = await frontEndUnderTest(t);
  const { status, json } = await publish(base, 'persistent/public/default/t', {
    producerName: 'mine',
    messages: [
      { payload: 'one', key: 'k', properties: { a: 'b' }, eventTime: 1603045262772, sequenceId: 7 },
      { payload: 'two' },
      { payload: '3', eventTime: 'never' },
    ],
  });
  t.equal(status, 200);
  t.match(json, {
    messagePublishResults: [
      { messageId: /^\d+:0:-1$/, errorCode: 0 },
      { messageId: /^\d+:1:-1$/, errorCode: 0 },
      { errorCode: 2, errorMsg: /64-bit integer/ },
    ],
    schemaVersion: -1,
  });
  const [one, two] = await read(t, base, 't', 2);
  t.match(one, { payload: 'b25l', key: 'k', properties: { a: 'b' }, eventTime: '2020-10-18T18:21:02.772Z' });
  t.same(payloads([two as Record<string, unknown>]), ['two']);
  const [ledger] = (json.messagePublishResults[0]?.messageId ?? '').split(':');
  const { headers } = await rest(base, 'GET', `/admin/v2/persistent/public/default/t/ledger/${ledger}/entry/0`);
  t.match([headers.get('x-pulsar-producer-name'), headers.get('x-pulsar-sequence-id')], ['mine', '7']);

  t.equal((await publish(base, 'persistent/public/default/t', { messages: 'x' })).status, 400);
  t.equal((await publish(base, 'persistent/public/none/t', { messages: [{ payload: '' }] })).status, 404);
  t.same((await publish(base, 'persistent/public/default/t', { messages: [] })).json.messagePublishResults, []);
  const many = Array.from({ length: 20 }, (_, index) =>
    publish(base, 'persistent/public/default/t', { producerName: 'mine', messages: [{ payload: String(index) }] }),
  );
  for (const answer of await Promise.all(many))
    t.equal(answer.json.messagePublishResults[0]?.errorCode, 0, 'calls of one producer wait for each other');
  t.match((await publish(base, 'non-persistent/public/default/n', { messages: [{ payload: 'x' }] })).json, {
    messagePublishResults: [{ errorCode: 0 }],
  });
  t.same(errors, []);
});

t.test('HTTP: values are written as the schema of the topic has them', async (t) => {
  const { base } = await frontEndUnderTest(t);
  const avro = {
    type: 'AVRO',
    schema: '{"type":"record","name":"R","fields":[{"name":"a","type":"int"},{"name":"b","type":["null","string"],"default":null}]}',
  };
  const records = await publish(base, 'persistent/public/default/avro', {
    valueSchema: JSON.stringify({ ...avro, schema: Buffer.from(avro.schema).toString('base64') }),
    messages: [{ payload: '{"a":3,"b":{"string":"x"}}' }, { payload: '{"a":"x"}' }],
  });
  t.match(records.json, {
    messagePublishResults: [{ errorCode: 0 }, { errorCode: 2, errorMsg: /^The value is not a valid AVRO/ }],
    schemaVersion: 0,
  });
  t.match(await read(t, base, 'avro', 1), [{ payload: Buffer.from([6, 2, 2, 0x78]).toString('base64') }]);
  t.match((await rest(base, 'GET', '/admin/v2/schemas/public/default/avro/schema')).json, { version: 0, type: 'AVRO', data: avro.schema });
  const other = { valueSchema: '{"type":"INT32"}', messages: [{ payload: '1' }] };
  t.equal((await publish(base, 'persistent/public/default/avro', other)).status, 409, 'which is another type');
  t.match((await publish(base, 'persistent/public/default/avro', { messages: [{ payload: '{"a":4,"b":null}' }] })).json, {
    messagePublishResults: [{ errorCode: 0 }],
  });
  t.equal((await publish(base, 'persistent/public/default/avro', { schemaVersion: 5, messages: [] })).status, 404);

  const pairs = { keySchema: '{"type":"STRING"}', valueSchema: '{"type":"INT32"}', schemaVersion: '', messages: [{ key: 'k', payload: '258' }] };
  t.match((await publish(base, 'persistent/public/default/pairs', pairs)).json, { messagePublishResults: [{ errorCode: 0 }] });
  t.match(await read(t, base, 'pairs', 1), [{ key: 'aw==', payload: Buffer.from([0, 0, 1, 2]).toString('base64') }]);

  await rest(base, 'POST', '/admin/v2/namespaces/public/default/isAllowAutoUpdateSchema', 'false');
  t.equal((await publish(base, 'persistent/public/default/new', other)).status, 409);
});

t.test('HTTP: a partitioned topic on two brokers gets each message once, those of a key in one partition', async (t) => {
  const cluster = new TestCluster();
  const { base } = await frontEndUnderTest(t, { cluster });
  const { base: second } = await frontEndUnderTest(t, { cluster });
  await rest(base, 'PUT', '/admin/v2/persistent/public/default/p/partitions', '8');
  const messages = Array.from({ length: 40 }, (_, index) => ({ payload: `m${index}`, ...(index < 20 && { key: 'same' }) }));
  const { json } = await publish(base, 'persistent/public/default/p', { messages });
  t.ok(json.messagePublishResults.every(({ errorCode }) => errorCode === 0));
  const partitionsOf = (from: number, to: number) =>
    new Set(json.messagePublishResults.slice(from, to).map(({ messageId }) => messageId?.split(':')[2]));
  t.equal(partitionsOf(0, 20).size, 1);
  t.equal(partitionsOf(20, 40).size, 8);
  const direct = await publish(second, 'persistent/public/default/p/partitions/3', { messages: [{ payload: 'direct' }] });
  t.match(direct.json.messagePublishResults, [{ messageId: /:3$/ }]);
  t.equal((await publish(base, 'persistent/public/default/p/partitions/8', { messages: [{ payload: 'x' }] })).status, 404);
  t.match((await rest(base, 'GET', '/admin/v2/persistent/public/default/p/partitioned-stats')).json, { msgInCounter: 41 });
});

t.test('HTTP: requests of one producer name through two brokers → all are stored, and none as a duplicate', async (t) => {
  const cluster = new TestCluster();
  const bases = [(await frontEndUnderTest(t, { cluster })).base, (await frontEndUnderTest(t, { cluster })).base];
  await rest(bases[0] as string, 'POST', '/admin/v2/namespaces/public/default/deduplication', 'true');
  await rest(bases[0] as string, 'PUT', '/admin/v2/scalable/public/default/segmented?numInitialSegments=4');
  for (const topic of ['persistent/public/default/plain', 'topic/public/default/segmented']) {
    const body = { producerName: 'mine', messages: ['a', 'b', 'c'].map((key) => ({ key, payload: 'x' })) };
    const answers = await Promise.all(Array.from({ length: 20 }, (_, index) => publish(bases[index % 2] as string, topic, body)));
    const ids = answers.flatMap(({ json }) => json.messagePublishResults.map(({ messageId }) => messageId));
    t.equal(new Set(ids.filter((id) => /^\d+:\d+:/.test(id ?? ''))).size, 60, topic);
  }
});

t.test('HTTP: numbers in place of strings keep their spelling; other types → an error that names the member', async (t) => {
  const { base } = await frontEndUnderTest(t);
  const path = '/topics/persistent/public/default/numbers';
  const message = '{"payload":1.50,"key":9007199254740993,"properties":{"try":0,"last":true},"sequenceId":9007199254740993}';
  t.match((await rest(base, 'POST', path, `{"messages":[${message}]}`)).json, { messagePublishResults: [{ errorCode: 0 }] });
  t.match(await read(t, base, 'numbers', 1), [{ payload: btoa('1.50'), key: '9007199254740993', properties: { try: '0', last: 'true' } }]);
  t.match(await rest(base, 'POST', path, '{"messages":[{"payload":"","key":{}}]}'), { status: 400, text: /key must be/ });
  t.match((await rest(base, 'POST', path, '{"messages":[{"payload":"","sequenceId":18446744073709551617}]}')).text, /64-bit integer/);
});

t.test('HTTP: a transaction id is refused', async (t) => {
  const { base } = await frontEndUnderTest(t);
  for (const body of [{ txnId: '0:1', messages: [{ payload: 'a' }] }, { messages: [{ payload: 'a', txnId: '0:1' }] }])
    t.match(await publish(base, 'persistent/public/default/t', body), { status: 400, json: { reason: /transactions/ } });
});

t.test('HTTP: an inline key-value schema, named or by default → the payload has both parts', async (t) => {
  const { base } = await frontEndUnderTest(t);
  for (const encoding of ['INLINE', undefined]) {
    const post = (path, body) => rest(base, 'POST', `/admin/v2/schemas/public/default/${encoding}/${path}`, JSON.stringify(body));
    await post('schema', { type: 'KEY_VALUE', schema: '{"key":"","value":""}', properties: { 'kv.encoding.type': encoding } });
    await publish(base, `persistent/public/default/${encoding}`, { messages: [{ key: 'k', payload: 'v' }, { payload: 'w' }] });
    const stored = (await read(t, base, `${encoding}`, 2)).map(({ payload }) => payload);
    t.same(stored, ['\0\0\0\x01k\0\0\0\x01v', '\xff\xff\xff\xff\0\0\0\x01w'].map(btoa));
    t.same((await post('schema/0/decode', [...stored, btoa('value alone')])).json, [{ text: 'v' }, { text: 'w' }, { text: 'value alone' }]);
  }
});

t.test('HTTP: schema properties of other JSON types → they are served as strings', async (t) => {
  const { base, broker } = await frontEndUnderTest(t);
  const valueSchema = JSON.stringify({ type: 'STRING', properties: { flag: true, list: [1], text: 'x' } });
  await publish(base, 'persistent/public/default/t', { valueSchema, messages: [{ payload: 'v' }] });
  t.strictSame((await broker.schemas.find(parseTopicName('t'))).properties, { flag: 'true', list: '[1]', text: 'x' });
});

t.test('HTTP: a topic without a schema stays so, and can get any schema later', async (t) => {
  const { base, broker } = await frontEndUnderTest(t);
  const { json } = await publish(base, 'persistent/public/default/t', { messages: [{ payload: 'ü' }] });
  t.match(json, { schemaVersion: -1, messagePublishResults: [{ errorCode: 0 }] });
  t.equal(await broker.schemas.find(parseTopicName('t')), undefined);
  const frames = await read(t, base, 't', 1);
  t.same([payloads(frames), frames[0]?.schemaVersion], [['ü'], undefined]);
  const typed = await publish(base, 'persistent/public/default/t', { valueSchema: '{"type":"INT32"}', messages: [{ payload: 1 }] });
  t.match(typed, { status: 200, json: { schemaVersion: 0 } });
});

t.test('HTTP: the definition null of a STRING schema → the same schema as without a definition', async (t) => {
  const { base } = await frontEndUnderTest(t);
  const upload = (type: string, schema: string) => rest(base, 'POST', '/admin/v2/schemas/public/default/t/schema', JSON.stringify({ type, schema }));
  for (const schema of ['null', '']) t.same((await upload('STRING', schema)).json, { version: { version: 0 } });
  for (const schema of ['null', btoa('null')]) {
    const body = { valueSchema: JSON.stringify({ type: 'STRING', schema }), messages: [{ payload: 'v' }] };
    t.match(await publish(base, 'persistent/public/default/t', body), { status: 200, json: { schemaVersion: 0 } });
  }
  for (const [type, schema] of [
    ['STRING', 'text'],
    ['INT32', 'null'],
  ] as const)
    t.match((await upload(type, schema)).text, /needs no definition/);
});
