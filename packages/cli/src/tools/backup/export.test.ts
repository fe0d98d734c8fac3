import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { versionBytes } from '@daybook/broker/internal';
import { decodeMessage } from '@daybook/proto';
import t from 'tap';
import { temporaryFolder } from '../../testing/run-daybook.ts';
import { TopicExport } from './export-topic.ts';
import { cancelImport, importTopic } from './import-topic.ts';
import { entry, namespace, openTransaction, silent, site, topics, variedEntries } from './testing/site.ts';

const here = await site(t);
const { calls, admin } = here;
const path = join(temporaryFolder(t), 'file');

async function exported(topic) {
  let text = '';
  for await (const chunk of new TopicExport(calls, topic, silent).chunks()) text += chunk;
  return text;
}

function imported(topic, content, options = {}) {
  writeFileSync(path, content);
  return importTopic({ calls, topic, file: { path, name: 'file' }, progress: silent, ...options });
}

const messagesIn = (text) =>
  text
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line))
    .flatMap(({ id, ...message }) => (id === undefined ? [] : [message]));

t.test('every field and the partition of a message survive an export and import', async (t) => {
  await admin.put(`${topics}/varied/partitions`, 2);
  await here.publish('varied-partition-1', variedEntries);
  const text = await exported('varied');
  const common = { partition: 1, publishTime: 1000, producer: 'p' };
  t.strictSame(messagesIn(text).slice(-2), [
    { ...common, sequenceId: '0', key: 'a', text: '1' },
    { ...common, sequenceId: '1', text: '2' },
  ]);
  t.equal(await imported('copy', text), 10, 'two chunks are one message, and the encrypted batch is three');
  t.equal(await imported('copy', text), undefined);
  t.strictSame(messagesIn(await exported('copy')), messagesIn(text));
  const stored = await here.stored('copy-partition-1');
  for (const [index, { metadata, payload }] of variedEntries.slice(0, -1).map(decodeMessage).entries())
    t.same(stored[index], entry(payload, { uncompressedBytes: payload.length, ...metadata }));
  await admin.put(`${topics}/three/partitions`, 3);
  await t.rejects(imported('three', text), /the file has 2 partitions/);
  await t.rejects(exported('missing'), { status: 404 });
});

t.test('an export is read-committed', async (t) => {
  await (await openTransaction(here.client, 'tx', 'committed'))(true);
  await (await openTransaction(here.client, 'tx', 'aborted'))(false);
  const end = await openTransaction(here.client, 'tx', 'open');
  await here.publish('tx', [entry('plain')]);
  const text = await exported('tx');
  await end(false);
  await imported('tx', text, { append: true });
  t.same(await here.read(4, 'tx'), ['committed', 'plain', 'committed', 'plain']);
});

t.test("messages get the target's version of their schema", async (t) => {
  const schema = 'schemas/public/default/typed/schema';
  await admin.post(schema, { type: 'INT32' });
  await admin.delete(schema);
  await admin.post(schema, { type: 'STRING' });
  await here.publish('typed', [entry('x', { schemaVersion: versionBytes(2) })]);
  await imported('retyped', await exported('typed'));
  t.match(await admin.get('schemas/public/default/retyped/schema'), { version: 0, type: 'STRING' });
  t.equal(messagesIn(await exported('retyped'))[0].schemaVersion, 0);
});

t.test('a bad file is refused with its line, and nothing is created', async (t) => {
  const header = '{"export":{"version":1,"topic":"a","partitions":0}}\n';
  for (const [content, message] of [
    ['', /no messages/],
    ['{"text":"a"}\n{"text":"b', /line 2: expected one complete JSON object/],
    ['{"name":"a"}', /unknown field "name"/],
    ['{"key":"a"}', /exactly one of/],
    ['{"base64":"a*b="}', /"base64" must be/],
    ['{"text":"a","sequenceId":9007199254740993}', /in quotes/],
    ['{"text":"a","publishTime":"2024-01-02"}', /milliseconds/],
    [Buffer.from('{"text":"ü"}', 'latin1'), /not UTF-8/],
    [`{"text":"${'x'.repeat(6_000_000)}"}`, /the limit is/],
    [`${header}{"text":"a"}`, /truncated/],
    [`${header}{"end":{"messages":1}}`, /expected 1 messages, found 0/],
    [header.replace('1', '2'), /reads version 1/],
  ])
    await t.rejects(imported('refused', content), { message });
  await t.rejects(admin.get(`${topics}/refused/stats`), { status: 404 });
  t.equal(await imported('windows', Buffer.from('\ufeff{"text":"ü","key":null}\r\n\r\n', 'utf16le')), 1);
  t.same(await here.read(1, 'windows'), ['ü']);
});

t.test('an interrupted import continues without duplicates, or is cancelled', async (t) => {
  await admin.post(`${namespace}/deduplication`, true);
  const text = [...'01234'].map((digit) => JSON.stringify({ producer: 'p', sequenceId: 9, text: digit.repeat(1024 * 1024) })).join('\n');
  for (const [topic, finish, expected] of [
    ['resumed', () => imported('resumed', text), 'a01234z'],
    ['cancelled', () => cancelImport(calls, 'cancelled'), 'a01z'],
  ]) {
    await admin.put(`${topics}/${topic}/subscription/s`);
    await here.publish(topic, [entry('a')]);
    await t.rejects(imported(topic, text), /add --append/);
    calls.at(/entries/, () => assert.fail('interrupted'), 2);
    await t.rejects(imported(topic, text, { append: true }), /interrupted/);
    await t.rejects(imported(topic, '{"text":"other"}', { append: true }), /unfinished/);
    t.equal(messagesIn(await exported(topic)).length, 3, 'the topic can still be copied');
    await finish();
    await here.publish(topic, [entry('z', { sequenceId: 1n })]);
    t.equal((await here.backlog(expected.length, topic, 's')).map((one) => one[0]).join(''), expected);
  }
});
