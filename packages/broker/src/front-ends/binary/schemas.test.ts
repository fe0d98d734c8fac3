import { paths } from '@daybook/metadata';
import { parseTopicName, type WireSchema } from '@daybook/proto';
import t from 'tap';
import { createRecord } from '../../cluster/policies/records.ts';
import { frontEndUnderTest, rest, TestClient } from '../shared/testing/front-end-under-test.ts';
import { RawClient } from './testing/raw-client.ts';

const schemaOf = (type: WireSchema['type'], data: string | Buffer = ''): WireSchema => ({
  name: 's',
  type,
  schemaData: Buffer.from(data),
  properties: [],
});
const record = (fields: string): WireSchema => schemaOf('AVRO', `{"type":"record","name":"R","fields":[${fields}]}`);
const withA = record('{"name":"a","type":"int"}');

async function started(test: Parameters<typeof frontEndUnderTest>[0]) {
  const { base, frontEnd, store } = await frontEndUnderTest(test, { binary: { port: 0 } });
  const client = new RawClient(frontEnd.binary.urls.brokerServiceUrl as string);
  await client.connect();
  let id = 0n;
  const ask = async (...request: Parameters<RawClient['ask']>) =>
    (await client.ask(...request)).command as { error?: string; schemaVersion?: Uint8Array; schema?: WireSchema };
  return {
    base,
    store,
    /** The version in hex, or the error. */
    produce: async (topic: string, schema: WireSchema) => {
      const { error, schemaVersion = [] } = await ask('PRODUCER', { topic, schema, producerId: ++id, requestId: id });
      return error ?? Buffer.from(schemaVersion).toString('hex');
    },
    subscribe: async (topic: string, schema: WireSchema) =>
      (await ask('SUBSCRIBE', { topic, schema, subscription: 's', subType: 'Shared', consumerId: ++id, requestId: id })).error ?? 'accepted',
    get: async (topic: string, version: string) =>
      (await ask('GET_SCHEMA', { topic, requestId: ++id, schemaVersion: Buffer.from(version, 'hex') })).schema,
  };
}

t.test('a producer that names plain bytes as its schema → a version that consumers can look up; a typed one may follow', async (t) => {
  const { produce, get } = await started(t);
  t.equal(await produce('t', schemaOf('NONE')), '0000000000000000');
  t.equal((await get('t', '0000000000000000'))?.type, 'NONE');
  t.equal(await produce('t', withA), '0000000000000001');
  t.equal(await produce('t', schemaOf('NONE')), '', 'now it counts as a producer without a schema');
  t.equal((await get('t', ''))?.type, 'NONE');
});

t.test('a typed consumer on a topic with untyped messages → refused, except for dead letters', async (t) => {
  const { base, subscribe } = await started(t);
  for (const topic of ['t', 't-s-DLQ']) {
    await rest(base, 'PUT', `/admin/v2/persistent/public/default/${topic}/subscription/s`);
    const producer = await TestClient.open(base, `producer/persistent/public/default/${topic}`);
    producer.send({ payload: 'eA==' });
    await producer.take(1);
    producer.socket.terminate();
  }
  t.equal(await subscribe('t', withA), 'IncompatibleSchema');
  t.equal(await subscribe('t', schemaOf('AUTO_CONSUME')), 'accepted');
  t.equal(await subscribe('t-s-DLQ', withA), 'accepted');
  t.equal(await subscribe('empty', withA), 'accepted');
});

t.test('a consumer with an earlier version that cannot read the latest → refused', async (t) => {
  const { base, produce, subscribe } = await started(t);
  await rest(base, 'PUT', '/admin/v2/namespaces/public/default/schemaCompatibilityStrategy', '"BACKWARD"');
  await produce('t', withA);
  t.equal(await produce('t', record('')), '0000000000000001');
  t.equal(await subscribe('t', withA), 'IncompatibleSchema');
  t.equal(await subscribe('t', record('')), 'accepted');
});

t.test('a key whose Avro definition is a primitive type → stored and returned as sent', async (t) => {
  const { produce, get } = await started(t);
  const sized = (text: string): Buffer => Buffer.concat([Buffer.from([0, 0, 0, text.length]), Buffer.from(text)]);
  const data = Buffer.concat([sized('"string"'), sized('"long"')]);
  const properties = ['key', 'value'].map((part) => ({ key: `${part}.schema.type`, value: 'AVRO' }));
  const version = await produce('t', { ...schemaOf('KEY_VALUE', data), properties });
  t.strictSame(Buffer.from((await get('t', version))?.schemaData ?? []), data);
});

t.test('a stored schema that would be refused today → its producers and consumers still connect', async (t) => {
  const { store, produce, subscribe } = await started(t);
  const data = '{"rootMessageTypeName":"A"}';
  await createRecord(store, paths.schemaVersion(parseTopicName('t'), 0), { type: 'PROTOBUF_NATIVE', data, properties: {}, timestamp: 0 });
  t.equal(await produce('t', schemaOf('PROTOBUF_NATIVE', data)), '0000000000000000');
  t.equal(await subscribe('t', schemaOf('PROTOBUF_NATIVE', data)), 'accepted');
  t.equal(await produce('new', schemaOf('PROTOBUF_NATIVE', data)), 'IncompatibleSchema');
});
