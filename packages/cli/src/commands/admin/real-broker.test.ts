import { execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { Client } from '@daybook/client';
import t from 'tap';
import { Daybook, plainEnvironment, runDaybook, temporaryFolder } from '../../testing/run-daybook.ts';
import { skipCommand } from './backlog.ts';

const folder = temporaryFolder(t);
const broker = new Daybook(['standalone', '--port', '0', '--data', join(folder, 'data')]);
t.teardown(() => broker.end('SIGKILL'));
const url = await broker.printed(/ready: (http:\S+)/);
const client = new Client({ url });
t.teardown(() => client.close());
const admin = (words: string) => runDaybook(['admin', ...words.split(' ')], { DAYBOOK_URL: url });
async function text(words: string): Promise<string> {
  const { code, output, errors } = await admin(words);
  if (code !== 0) throw new Error(`${words}: ${errors}`);
  return output;
}
const json = async (words: string) => JSON.parse(await text(words));

t.test('a partitioned topic is one topic', async (t) => {
  await text('topics create-partitioned wide 3');
  t.same(await json('topics list public/default --merge-partitions'), ['persistent://public/default/wide']);
  await text('subscriptions create wide s');
  for (const index of [0, 2]) await client.producer(`wide-partition-${index}`).send('x');
  t.equal((await json('topics list public/default')).length, 3, 'a pipe gets each partition');
  t.equal((await json('topics --json')).length, 3);
  t.match(await text('top --once'), /wide-partition-2/);
  t.match(await json('topics --json --merge-partitions'), { length: 1, 0: { topic: /wide$/, msgBacklog: 2, subscriptions: 1 } });
  t.equal((await json('topics list public/default --partitions')).length, 3);
  t.match(await text('topics show wide'), /^s +\w+ +2 /m);
  for (const word of ['stats', 'internal-stats', 'lookup']) t.equal(Object.keys((await json(`topics ${word} wide`)).partitions).length, 3, word);
  t.same(Object.keys(await json('topics terminate wide')), ['0', '1', '2']);
  await text('topics delete wide --force');
  t.same(await json('topics list public/default'), []);
});

t.test('a scalable topic is one topic, by either name', async (t) => {
  const topic = 'topic://public/default/clicks';
  await text(`topics create ${topic}`);
  await text(`subscriptions create ${topic} s`);
  await client.producer(topic).send('before');
  await client.admin.post('scalable/public/default/clicks/split/0');
  await client.producer(topic).send('after');
  for (const name of [topic, 'clicks']) {
    t.match(await text(`subscriptions peek ${name} s --count 2`), /before.*after/s);
    for (const word of ['stats', 'lookup']) t.equal(Object.keys((await json(`topics ${word} ${name}`)).partitions).length, 3, word);
  }
  await text(`topics delete ${topic} --force`);
  t.same(await json('topics list public/default'), []);
});

t.test('mistakes are refused and change nothing', async (t) => {
  await text('topics create-partitioned kept 2');
  await text('policies set kept retention {"retentionTimeInMinutes":7,"retentionSizeInMB":-1,}');
  await text('permissions grant public/default reader consume');
  const mistakes = {
    'policies set kept retention {"minutes":9}': /unknown field "minutes"/,
    'policies set kept retention {}': /no field/,
    'policies unset kept partitions': /not a topic policy/,
    'subscriptions delete kept ..': /cannot be used as names/,
    'permissions revoke public/default ': /<role> must not be empty/,
    'permissions revoke public/default raeder': /nothing was revoked/,
  };
  for (const [words, reason] of Object.entries(mistakes)) await t.rejects(text(words), reason);
  t.same(await json('policies get kept retention'), { retentionTimeInMinutes: 7, retentionSizeInMB: -1 });
  await text('permissions revoke public/default reader');
  t.same(await json('permissions list public/default'), {});
  await text('policies set kept backlogQuota {"limitTime":60,"policy":"producer_exception"}');
  t.same(Object.keys(await json('policies get kept backlogQuota')), ['message_age'], 'an age limit sets no size limit of 0');
});

t.test('control characters in names are escaped', async (t) => {
  await text('subscriptions create odd a\x1b[2J\n\x9bb');
  for (const words of ['topics show', 'explain topic', 'subscriptions list']) t.match(await text(`${words} odd`), 'a\\u001b[2J\\n\\u009bb', words);
});

t.test('schemas', async (t) => {
  const file = join(folder, 'schema');
  const record = (type: string) => `{"type":"record","name":"R","fields":[{"name":"a","type":"${type}"},]}`;
  writeFileSync(file, `\ufeff// a record\r\n${record('int')}`, 'utf16le');
  t.same(await json(`schemas upload typed ${file}`), { version: 0 });
  writeFileSync(file, await text('schemas get typed 0'));
  t.same(await json(`schemas upload typed ${file}`), { version: 0 });
  writeFileSync(file, record('string'));
  t.match(await admin(`schemas check typed ${file}`), { code: 1, errors: /incompatible/ });
  t.equal((await json('schemas list typed')).length, 1);
  await text('schemas delete typed');
  t.equal((await admin('schemas get typed')).code, 1);
});

t.test('peek and skip count messages, also inside a batch', async (t) => {
  await text('subscriptions create batched s');
  await client.producer('batched').sendAll(Array.from({ length: 5000 }, (_, index) => String(index + 1)));
  await text('subscriptions skip batched s 1');
  t.equal(await text('subscriptions peek batched s -n 2'), '2\n3\n');
  await skipCommand().parseAsync(['batched', 's', '4500', '--url', url, '--token', 'unused'], { from: 'user' });
  const peeked = await json('subscriptions peek batched s --json');
  const consumed = await runDaybook(['consume', 'batched', '-s', 's', '-n', '1', '--json', '--url', url]);
  t.match(JSON.parse(consumed.output), { messageId: peeked.messageId, payload: '4502' });
  t.match(await admin('subscriptions skip batched s 9000'), { code: 0, errors: /only 498 of 9000/ });
  for (const what of ['1', '99999:0']) t.match(await admin(`subscriptions skip batched s ${what}`), { code: 1, errors: /nothing was skipped/ });
});

t.test('skip --entries passes whole batches', async (t) => {
  await text('subscriptions create whole s');
  for (const batch of ['abc', 'de']) await client.producer('whole').sendAll([...batch]);
  await text('subscriptions skip whole s 1 --entries');
  t.equal(await text('subscriptions peek whole s -n 9'), 'd\ne\n');
  t.match(await admin('subscriptions skip whole s 5 --entries'), { code: 0, errors: /only 1 of 5 entries/ });
  t.match(await admin('subscriptions skip whole s 1 --entries'), { code: 1, errors: /nothing was skipped/ });
});

t.test('peek and skip merge partitions by publish time', async (t) => {
  await text('topics create-partitioned merged 3');
  await text('subscriptions create merged s');
  for (const [index, partition] of [2, 0, 2, 1, 0].entries()) {
    await client.producer(`merged-partition-${partition}`).send(String(index));
    // Publish times have a resolution of one millisecond.
    await new Promise((resolve) => setTimeout(resolve, 3));
  }
  await text('subscriptions skip merged s 2');
  const { position, payload } = await json('subscriptions peek merged s --json');
  t.equal(payload, '2');
  await text(`subscriptions skip merged s ${position}`);
  t.equal(await text('subscriptions peek merged s -n 9'), '3\n4\n');
});

t.test('every printed message id names one message for scan, skip and seek', async (t) => {
  await text('topics create-partitioned ids 2');
  await text('subscriptions create ids s');
  await client.producer('ids-partition-1').sendAll(['a', 'b', 'c']);
  const peeked = (await text('subscriptions peek ids s -n 3 --json')).trim().split('\n');
  const batch = peeked.map((line) => JSON.parse(line).messageId);
  const messages = ['d', 'e'].map((payload) => ({ payload }));
  const published = await client.admin.call('POST', '/topics/persistent/public/default/ids/partitions/1', { messages });
  const [d, e] = published.messagePublishResults.map(({ messageId }) => messageId);
  const scan = (cursor: string) => client.admin.post('persistent/public/default/ids/scan', { cursor });
  t.equal((await scan(batch[1])).messages.length, 4);
  t.equal((await scan(e)).messages.length, 1, `${e} ends with the partition`);
  for (const id of [batch[1], d]) await text(`subscriptions skip ids s ${id}`);
  t.equal(await text('subscriptions peek ids s -n 9'), 'a\nc\ne\n');
  await text(`subscriptions create ids-partition-1 later ${batch[2]}`);
  t.equal(await text('subscriptions peek ids-partition-1 later -n 9'), 'c\nd\ne\n');
  await client.admin.post('persistent/public/default/ids-partition-1/subscription/later/resetcursor', e);
  t.equal(await text('subscriptions peek ids-partition-1 later -n 9'), 'e\n');
  await text('subscriptions clear-backlog ids s');
  t.equal(await text('subscriptions peek ids s'), '');
  await text('subscriptions replay ids s 1h');
  t.equal(await text('subscriptions peek ids s -n 9'), 'a\nb\nc\nd\ne\n');
});

t.test('files and URLs are read as people type them', async (t) => {
  const file = join(folder, 'typed.json');
  writeFileSync(file, '{"maxTopics": 500}');
  await text(`tenants set-quotas public ${file} --url ${url}/console/#/topics`);
  t.same(await json('tenants quotas public'), { maxTopics: 500 });
  await t.rejects(text('policies set public/default retention missing.json'), /missing.json: no such file/);
  await t.rejects(text('clusters create west --service-url west:8443'), /https:/);
  await text('subscriptions create typed-file s');
  for (const words of [`produce typed-file -f file:${file}`, `export typed-file file:${file}l`, `import typed-copy file://${file}l`])
    t.match(await runDaybook(words.split(' '), { DAYBOOK_URL: url }), { code: 0 }, words);
});

t.test('export escapes controls on a terminal', { skip: process.platform !== 'linux' }, async (t) => {
  await text('subscriptions create controls s');
  await client.producer('controls').send('a\u009b\u200f', { key: '\u202e' });
  const command = `"${process.execPath}" "${fileURLToPath(new URL('../../../bin/daybook.js', import.meta.url))}" export controls -u ${url}`;
  const shown = execFileSync('script', ['-qec', command, '/dev/null'], { env: plainEnvironment(), encoding: 'utf8', timeout: 60_000 });
  for (const escaped of ['a\\u009b\\u200f', '\\u202e']) t.match(shown, escaped);
});
