import { parseTopicName } from '@daybook/proto';
import t from 'tap';
import { frontEndUnderTest, rest, TestClient } from '../shared/testing/front-end-under-test.ts';

t.test(
  'access modes: a producer waits for the topic → its socket opens, and what it sends is stored when the other has gone; with fencing it goes at once',
  async (t) => {
    const { base, broker } = await frontEndUnderTest(t);
    const open = (accessMode: string) => TestClient.open(base, `producer/persistent/public/default/access?accessMode=${accessMode}`);
    await t.rejects(open('Mine'), { message: /refused with 400/ });
    const first = await open('Exclusive');
    await t.rejects(open('Exclusive'), { message: /refused with 409/ });
    await t.rejects(open('Shared'), { message: /refused with 409/ });
    const waiting = await open('WaitForExclusive');
    waiting.send({ payload: '', context: 'second' });
    first.send({ payload: '', context: 'first' });
    t.match(await first.take(1), [{ result: 'ok' }]);
    t.same(waiting.frames, []);
    const name = parseTopicName('persistent://public/default/access');
    await broker.topics.unload(name);
    first.send({ payload: '', context: 'still' });
    t.match(await first.take(1), [{ result: 'ok' }], 'an unload changes nothing');
    first.socket.close();
    t.match(await waiting.take(1), [{ result: 'ok', context: 'second' }]);
    const last = await open('ExclusiveWithFencing');
    t.match(await waiting.end(), { code: 4409 });
    last.send({ payload: '' });
    t.match(await last.take(1), [{ result: 'ok' }]);
  },
);

t.test('a client encrypts its messages → they are delivered as they are, with what is needed to decrypt them', async (t) => {
  const { base } = await frontEndUnderTest(t);
  const path = 'persistent/public/default/secret';
  const consumer = await TestClient.open(base, `consumer/${path}/s`);
  const base64 = (text: string) => Buffer.from(text).toString('base64');
  const keys = { k: { keyValue: base64('wrapped key'), metadata: { version: '1' } } };
  const producer = await TestClient.open(base, `producer/${path}?encryptionKeys=${encodeURIComponent(base64(JSON.stringify(keys)))}`);
  const message = { payload: base64('secret'), key: 'ü', properties: { a: 'b' }, encryptionParam: base64('iv') };
  producer.send({ ...message, compressionType: 'ZLIB', uncompressedMessageSize: 100 });
  producer.send({ ...message, compressionType: 'ZLIB', context: 'half' });
  producer.send({ ...message, encryptionParam: '*' });
  producer.send([message, message]);
  t.match(await producer.take(4), [
    { result: 'send-error:7', errorMsg: /both empty or both non-empty/, context: 'half' },
    { result: 'send-error:7', errorMsg: /Invalid Base64 encryptionParam/ },
    { result: 'ok' },
    [{ result: 'ok' }, { result: 'ok' }],
  ]);
  const [first, ...others] = await consumer.take(3);
  const delivered = { payload: message.payload, key: 'ü', properties: { a: 'b' } };
  t.match(first, {
    ...delivered,
    encryptionContext: { keys, param: message.encryptionParam, compressionType: 'ZLIB', uncompressedMessageSize: 100 },
  });
  t.match(others, [{ ...delivered, encryptionContext: { keys, compressionType: 'NONE' } }, delivered]);
  await rest(base, 'POST', '/admin/v2/namespaces/public/default/encryptionRequired', 'true');
  await t.rejects(TestClient.open(base, 'producer/persistent/public/default/clear'), { message: /refused with 403: .*Encryption is required/ });
});

t.test('messages of a list say their schema version → it is stored and delivered; those with another one have an entry of their own', async (t) => {
  const { base } = await frontEndUnderTest(t);
  const path = 'persistent/public/default/schemas';
  const consumer = await TestClient.open(base, `consumer/${path}/s`);
  const producer = await TestClient.open(base, `producer/${path}`);
  producer.send([1, 1, 2].map((schemaVersion) => ({ payload: '', schemaVersion })));
  producer.send({ payload: '', schemaVersion: 3 });
  const frames = await consumer.take(4);
  t.same(
    frames.map(({ schemaVersion }) => schemaVersion),
    [1, 1, 2, undefined],
  );
  const own = await TestClient.open(base, `producer/${path}?schemaVersion=7`);
  own.send([{ payload: '' }, { payload: '', schemaVersion: 8 }]);
  own.send({ payload: '' });
  await own.take(2);
  producer.send({ payload: '' });
  t.same(
    (await consumer.take(4)).map(({ schemaVersion }) => schemaVersion),
    [7, 8, 7, undefined],
    'or the address of the socket says it for all',
  );
  await t.rejects(TestClient.open(base, `producer/${path}?schemaVersion=x`), { message: /refused with 400/ });
});
