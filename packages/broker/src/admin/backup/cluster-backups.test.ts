import { parseTopicName } from '@daybook/proto';
import t from 'tap';
import { frontEndUnderTest, rest } from '../../front-ends/shared/testing/front-end-under-test.ts';
import { unstamped } from '../../storage/entry-stamp.ts';
import { decodePage, encodePage, encodePayloads } from './page-format.ts';

const name = parseTopicName('a');
const payloads = (letters) => [...letters].map((letter) => Buffer.from(letter));

t.test('a load stores each entry once, however its requests are repeated', async (t) => {
  const { broker } = await frontEndUnderTest(t);
  const { backups } = broker;
  await broker.topics.load(name, { create: true });
  await backups.beginLoad(name, 'one');
  await backups.append(name, 'one', 0, payloads('ab'));
  await backups.append(name, 'one', 0, payloads('ab'));
  await backups.append(name, 'one', 1, payloads('bc'));
  await t.rejects(backups.append(name, 'one', 2, payloads('xd')), /other entries/);
  await t.rejects(backups.append(name, 'one', 4, payloads('e')), /missing/);
  await t.rejects(backups.beginLoad(name, 'two'), /unfinished/);
  t.match(await backups.beginLoad(name, 'one'), { isLoading: true, entriesCount: 3 });
  await backups.finishLoad(name, 'one');
  await backups.finishLoad(name, 'one');
  await t.rejects(backups.append(name, 'one', 3, payloads('d')), /no longer running/);
  await t.rejects(backups.beginTopicRestore(name, 'two', { properties: [] }), { code: 'BACKUP_TOPIC_NOT_EMPTY' });
  const { created, start } = await backups.start(name);
  const page = await backups.read(name, { created, after: start, upTo: (await backups.end(name)).end, isCompacted: false });
  t.equal(page.entries.map((entry) => unstamped(entry).payload).join(''), 'abc');
  const encoded = encodePage(page);
  t.same(decodePage(encoded), page);
  for (let length = 0; length < encoded.length; length++) t.throws(() => decodePage(encoded.subarray(0, length)), { code: 'BACKUP_INVALID' });
});

t.test('malformed requests get 400', async (t) => {
  const { base, errors } = await frontEndUnderTest(t);
  for (const [method, path, body] of [
    ['PUT', 'restore/x', '{'],
    ['PUT', 'restore/x', '{"clusterName":"c","records":[["/ledgers/x","{}"]]}'],
    ['PUT', 'restore/x', '{"clusterName":"c","records":[["/schemas/x","1"]]}'],
    ['GET', 'persistent/public/default/a/entries?after=x'],
    ['PUT', 'persistent/public/default/a/load/x/entries?offset=0', 'abc'],
    ['PUT', 'persistent/public/default/a/restore/x/end', '{}'],
  ])
    t.equal((await rest(base, method, `/admin/v2/backup/${path}`, body, { isUndescribed: true })).status, 400, path);
  t.same(errors, []);
});

t.test('a topic that is being loaded refuses requests and oversized entries, and explains why', async (t) => {
  const { base, broker } = await frontEndUnderTest(t, { limits: { messageBytesMax: 1000 } });
  await broker.topics.load(name, { create: true });
  await broker.backups.beginLoad(name, 'one');
  t.match(await rest(base, 'PUT', '/admin/v2/persistent/public/default/a/subscription/s'), { status: 409, json: { code: 'TOPIC_BEING_LOADED' } });
  t.match((await broker.topics.load(name, { create: false })).explain().publishing, [{ code: 'being-loaded' }]);
  const response = await fetch(`http://${base}/admin/v2/backup/persistent/public/default/a/load/one/entries?offset=0`, {
    method: 'PUT',
    headers: { 'content-type': 'application/octet-stream' },
    body: encodePayloads([Buffer.from('a'), Buffer.alloc(70_000)]),
  });
  t.match(await response.json(), { code: 'BACKUP_ENTRY_TOO_LARGE' });
  t.match(await broker.backups.loadStatus(name), { entriesCount: 0 });
});
