import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { deflateSync, gzipSync } from 'node:zlib';
import { decodeMessage, javaStringHash } from '@daybook/proto';
import t from 'tap';
import { temporaryFolder } from '../../testing/run-daybook.ts';
import { TopicExport } from './export-topic.ts';
import { importTopic } from './import-topic.ts';
import { batch, silent, site, topics } from './testing/site.ts';

const here = await site(t);
const { calls, admin } = here;
const path = join(temporaryFolder(t), 'file');
const lines = (...objects: object[]): string => objects.map((one) => `${JSON.stringify(one)}\n`).join('');
let topicsCount = 0;

/** Imports `content`, and returns the stored messages as an export shows them. */
async function imported(content: string | Buffer, topic = `t${topicsCount++}`) {
  writeFileSync(path, content);
  const warnings: string[] = [];
  const count = await importTopic({ calls, topic, file: { path, name: 'file' }, progress: { ...silent, warn: (text) => warnings.push(text) } });
  let text = '';
  for await (const chunk of new TopicExport(calls, topic, silent).chunks()) text += chunk;
  const [{ export: header }, ...rest] = JSON.parse(`[${text.trim().split('\n')}]`);
  return { topic, count, warnings: warnings.join('\n'), partitions: header.partitions, messages: rest.filter(({ id }) => id !== undefined) };
}

t.test('arrays, indented objects and gzip are read', async (t) => {
  const messages = [{ text: 'a}"\\' }, { text: 'b', properties: { p: '[' } }];
  const indented = messages.map((one) => JSON.stringify(one, undefined, 2));
  const forms = [JSON.stringify(messages), JSON.stringify(messages, undefined, '\t'), indented.join('\r\n'), indented.join('\ufeff')];
  for (const content of [...forms, lines(...messages).replace('}}', '},}'), gzipSync(lines(...messages))])
    t.match(await imported(content), { count: 2, warnings: /^$/, messages });
  for (const [content, message] of [
    ['[\n{"text":"a"},\n', /truncated/],
    ['[\n{"text":"a"},\n{\n"text":1 2}]', /line 3: expected one complete/],
    ['{"text":"a"\n{"text":"b"}', /line 1: expected one complete/],
    ['["a"]', /use daybook produce/],
    [gzipSync(lines(...messages)).subarray(0, -9), /gzip data is damaged/],
    [Buffer.from('28b52ffd2400', 'hex'), /not UTF-8 text.*only with gzip/],
  ] as const)
    await t.rejects(imported(content), { message });
});

t.test('numbers, booleans and objects become text as they are spelled', async (t) => {
  const { messages } = await imported('{"key":12345678901234567890,"text":{"a":1.50},"properties":{"n":1e3,"b":true,"gone":null}}');
  t.match(messages, [{ key: '12345678901234567890', text: '{"a":1.50}' }]);
  t.strictSame(messages[0].properties, { n: '1e3', b: 'true' });
});

t.test('times in other units are converted with a warning, except in an export', async (t) => {
  const ms = 1_767_225_600_123;
  for (const field of ['publishTime', 'eventTime', 'deliverAt']) {
    const times = [
      ms / 1000,
      ms * 1000,
      ms * 1e6,
      String(ms),
      '2026-01-01T02:00:00.123+02:00',
      '2026-01-01 02:00:00.123+0200',
      '2025-12-31 23:00:00.123-01',
    ];
    const { messages, warnings } = await imported(lines(...times.map((time) => ({ text: 'a', [field]: time }))));
    t.same(new Set(messages.map((one) => one[field])), new Set([ms]));
    t.match(warnings, new RegExp(`^file, line 1: ${field} .* as seconds.*\n.*line 2.* microseconds.*\n.*line 3.* nanoseconds.*$`));
  }
  const kept = await imported(lines({ id: '1:0', text: 'a', publishTime: ms * 1000 }));
  t.match(kept, { warnings: /publishTime .* as milliseconds/, messages: [{ publishTime: ms * 1000 }] });
  const message = await here.client.reader(kept.topic, { startAfter: 'earliest' }).receive();
  t.equal(message.publishTime.getTime(), ms * 1000);
});

t.test('kcat: keys, headers, times, tombstones and binary data', async (t) => {
  await admin.put(`${topics}/kafka/partitions`, 3);
  const record = { topic: 'k', partition: 7, offset: 0, tstype: 'create', ts: 1_767_225_600_000, broker: 1, key: 'c', payload: 'ü' };
  const headers = [['a', '1', 'b', null], { a: ['1'], b: [null] }, { a: 1, b: '' }, [{ key: 'a', value: '1' }, { key: 'b' }]];
  const text = lines(...headers.map((headers) => ({ ...record, headers })), { ...record, tstype: 'logappend', payload: null });
  const { messages } = await imported(`${text}% Reached end of topic k [7] at offset 5: exiting\n`, 'kafka');
  const common = { partition: javaStringHash('c') % 3, key: 'c', publishTime: record.ts };
  t.match(messages, [
    ...headers.map(() => ({ ...common, eventTime: record.ts, text: 'ü', properties: { a: '1', b: /^$/ } })),
    { ...common, eventTime: undefined, nullValue: true },
  ]);
  const binary = await imported(Buffer.from(lines({ ...record, key: '\xff', headers: ['\xc3\xbc', '\xfe'], payload: '\0\xff\n' }), 'latin1'));
  t.match(binary, { partitions: 0, messages: [{ key: '/w==', keyIsBase64: true, properties: { ü: '/g==' }, base64: 'AP8K' }] });
  await t.rejects(imported(lines({ ...record, payload: null, payload_error: 'no schema' })), /line 1: kcat could not decode/);
  await t.rejects(imported(lines({ ...record, headers: ['a'] })), /"headers" must be/);
});

t.test('the output of consume --json', async (t) => {
  const printed = { messageId: 'CAIQAA==', key: 'k', properties: { a: 'b' }, publishTime: '1970-01-01T00:00:01.000Z', redeliveryCount: 0 };
  const { messages } = await imported(lines({ ...printed, payload: 'YQ==' }, { ...printed, payload: '/w==', payloadEncoding: 'base64' }));
  t.match(messages, [{ key: 'k', properties: { a: 'b' }, publishTime: 1000, text: 'YQ==' }, { base64: '/w==' }]);
});

t.test('a payload that consumers could not unpack is refused, or left out of a whole export', async (t) => {
  const faults = [
    ...['ZSTD', 'ZLIB', 'LZ4', 'SNAPPY'].map((compression) => ({ compression })),
    { batchSize: 2 },
    { compression: 'LZ4', uncompressedSize: 2 ** 31 },
  ];
  for (const fault of faults) await t.rejects(imported(lines({ text: 'a' }, { text: 'plain', ...fault })), /line 2: .*(compress|batchSize)/);
  const whole = lines({ export: { version: 1, topic: 'a', partitions: 0 } }, { text: 'a', batchSize: 2 }, { text: 'b' }, { end: { messages: 2 } });
  t.match(await imported(whole), { count: 1, warnings: /line 2: not imported/, messages: { length: 1 } });
  const { metadata, payload } = decodeMessage(batch('x', 'y'));
  const packed = { base64: payload.toString('base64'), compression: 'ZLIB', uncompressedSize: metadata.uncompressedBytes, batchSize: 2 };
  t.match(await imported(lines(packed)), { count: 2, messages: [{ text: 'x' }, { text: 'y' }] });
});

t.test('only complete chunked messages are stored and counted', async (t) => {
  const chunk = (uuid: string, chunkId: number, more = {}) => ({ text: `${uuid}${chunkId}`, uuid, chunkId, chunks: 2, totalChunkSize: 4, ...more });
  const zipped = deflateSync('unzipped');
  const zippedChunks = [zipped.subarray(0, 5), zipped.subarray(5)].map((part, index) =>
    chunk('z', index, { text: null, base64: part.toString('base64'), compression: 'ZLIB', uncompressedSize: 8, totalChunkSize: zipped.length }),
  );
  const unusable = [
    [chunk('a', 0)],
    [chunk('b', 1)],
    [chunk('c', 1), chunk('c', 0)],
    [0, 1].map((id) => chunk('d', id, { totalChunkSize: 9 })),
    [0, 1].map((id) => chunk('e', id, { compression: 'ZSTD' })),
    [chunk('g', 0, { chunks: 0 })],
    [chunk('f', 0)],
  ].flat();
  const { topic, count, warnings, messages } = await imported(lines(...unusable, chunk('f', 0), { text: 'plain' }, chunk('f', 1), ...zippedChunks));
  t.same([count, messages.length, await here.read(3, topic)], [3, 5, ['plain', 'f0f1', 'unzipped']]);
  t.match(warnings, /line 2 and 2 more: not imported/);
  await t.rejects(imported(lines(chunk('a', 1))), /no messages.*incomplete/);
});

t.test('chunks of merged partitions or of two clusters share a uuid → their messages stay apart', async (t) => {
  const keyed = (key) => ({ key, partition: javaStringHash(key) % 2 });
  for (const [topic, sources] of Object.entries({ merged: [keyed('a'), keyed('b')], replicated: [{}, { replicatedFrom: 'west' }] })) {
    const chunks = [0, 1].flatMap((chunkId) =>
      sources.map((source, i) => ({
        ...source,
        id: `${i}:${chunkId}`,
        text: `${'ab'[i]}${chunkId}`,
        uuid: 'u',
        chunkId,
        chunks: 2,
        totalChunkSize: 4,
      })),
    );
    await here.load(topic);
    await imported(lines(...chunks), topic);
    t.same(await here.read(2, topic), ['a0a1', 'b0b1']);
  }
});

t.test('text is encoded with the schema of the file or the topic', async (t) => {
  const data = '{"type":"record","name":"R","fields":[{"name":"id","type":"long"}]}';
  const schema = (type: string, more = {}) => ({ schema: { version: 3, type, data: '', properties: {}, ...more } });
  const avro = schema('AVRO', { data });
  const payloads = [
    { schemaVersion: 3, text: '{"id":7}' },
    { text: { id: 7 } },
    { schemaVersion: 3, base64: 'Dg==' },
    { id: '1:0', schemaVersion: 3, text: '\x0e' },
  ];
  const encoded = payloads.map(() => ({ schemaVersion: 0, text: /^.$/ }));
  for (const content of [lines(avro, ...payloads), lines(...payloads, avro)]) t.match((await imported(content)).messages, encoded);
  await admin.post('schemas/public/default/typed/schema', { type: 'AVRO', schema: data });
  const typed = await imported(lines({ text: '{"id":7}' }, { text: 'untyped' }), 'typed');
  t.match(typed, { warnings: /line 2: .*cannot decode/, messages: [{ schemaVersion: 0, text: '\x0e' }, { schemaVersion: undefined }] });
  await t.rejects(imported(lines(avro, { text: { ID: 7 } })), { message: /line 2: .*value.ID is not a field/ });
  const numbers = await imported(lines(schema('INT32'), { schemaVersion: 3, text: '1234' }, { id: '1:0', schemaVersion: 3, text: '1234' }));
  t.match(numbers.messages, [{ base64: 'AAAE0g==' }, { text: '1234' }]);
  const edited = await imported(lines(avro, { id: '1:0', schemaVersion: 3, text: '{"id":7}' }));
  t.match(edited, { warnings: /line 2: .*so it was encoded/, messages: [{ text: '\x0e' }] });
  const inline = schema('KEY_VALUE', { data: '{"key":"","value":""}', properties: { 'kv.encoding.type': 'INLINE' } });
  const pair = '\0\0\0\x01k\0\0\0\x05value';
  for (const text of ['value', pair]) t.equal((await imported(lines(inline, { schemaVersion: 3, key: 'k', text }))).messages[0].base64, btoa(pair));
  for (const [first, payload, message] of [
    [avro, { text: '{"id":"x"}' }, /line 2: .*value.id must be/],
    [avro, { base64: btoa('{"id":7}') }, /line 2: .*not a value of the AVRO/],
    [schema('JSON', { data }), { text: '{id' }, /line 2: .*JSON/],
    [schema('PROTOBUF', { data }), { text: '{"id":7}' }, /line 2: .*cannot be encoded from text/],
  ] as const)
    await t.rejects(imported(lines(first, { schemaVersion: 3, ...payload })), { message });
});

t.test("a filtered export's keys go where producers will send them", async (t) => {
  for (const [key, sourceCount, targetCount] of [
    ['carol', 8],
    ['carol', 8, 3],
    ['carol', 8, 11],
  ] as const) {
    const topic = `keys-${sourceCount}-${targetCount}`;
    if (targetCount !== undefined) await admin.put(`${topics}/${topic}/partitions`, targetCount);
    const partition = javaStringHash(key) % sourceCount;
    const { partitions, messages } = await imported(lines({ id: '1:0', partition, key, text: 'a' }), topic);
    t.equal(messages[0].partition, javaStringHash(key) % partitions);
  }
  const chosen = await imported(lines({ partition: 0, key: 'k', text: 'a' }, { partition: 1, key: 'k', text: 'b' }));
  t.match(chosen, { partitions: 2, warnings: /other partitions/, messages: [{ partition: 0 }, { partition: 1 }] });
});

t.test('a file is imported again → skipped only while the topic has lost nothing', async (t) => {
  const content = lines({ text: 'a' }, { text: 'b' }, { text: 'c' });
  await admin.put(`${topics}/again/partitions`, 2);
  t.equal((await imported(content, 'again')).count, 3);
  await admin.post(`${topics}/again/partitions`, 3);
  t.match(await imported(content, 'again'), { count: undefined, messages: { length: 3 } });
  await admin.delete(`${topics}/again-partition-0/truncate`);
  await t.rejects(imported(content, 'again'), /messages have been removed from the topic since/);
  await admin.delete(`${topics}/again/truncate`);
  t.match(await imported(content, 'again'), { count: 3, messages: { length: 3 } });
  t.match(await imported(content, 'again'), { count: undefined, messages: { length: 3 } });
});
