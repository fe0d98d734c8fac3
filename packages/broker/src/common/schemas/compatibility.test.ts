import t from 'tap';
import type { Schema, SchemaStrategy } from '../contract/schemas.ts';
import { checkSchema, identityDigest, objectionTo } from './compatibility.ts';
import { schemaErrors } from './errors.ts';

function record(fields: string, { type = 'AVRO', name = 'R' } = {}): Schema {
  return { type, data: `{"type":"record","name":"${name}","fields":[${fields}]}`, properties: {} };
}
const a = '{"name":"a","type":"int"}';
const b = '{"name":"b","type":"string"}';
const optionalB = '{"name":"b","type":["null","string"],"default":null}';

t.test('schemas: each strategy allows what its readers can read', async (t) => {
  /** [before, after, strategies that take it] */
  const changes: readonly (readonly [string, Schema, Schema, readonly SchemaStrategy[]])[] = [
    ['a field with a default comes', record(a), record(`${a},${optionalB}`), ['BACKWARD', 'FORWARD', 'FULL']],
    ['a field without one comes', record(a), record(`${a},${b}`), ['FORWARD']],
    ['a field goes', record(`${a},${b}`), record(a), ['BACKWARD']],
    ['a number gets wider', record(a), record('{"name":"a","type":"long"}'), ['BACKWARD']],
    ['the class has another name', record(a), record(a, { name: 'other.Name' }), ['BACKWARD', 'FORWARD', 'FULL']],
    ['a field of another type', record(a), record('{"name":"a","type":"string"}'), []],
    ['JSON instead of Avro', record(a), record(a, { type: 'JSON' }), []],
    ['a plain type instead of a record', record(a), { type: 'STRING', data: '', properties: {} }, []],
  ];
  for (const [what, before, after, allowed] of changes) {
    for (const strategy of ['BACKWARD', 'FORWARD', 'FULL', 'ALWAYS_COMPATIBLE', 'ALWAYS_INCOMPATIBLE'] as const) {
      const isAllowed = strategy === 'ALWAYS_COMPATIBLE' || allowed.includes(strategy as 'FULL');
      const objection = await objectionTo(after, [before], strategy);
      t.equal(objection === undefined, isAllowed, `${what}, ${strategy}: ${objection}`);
    }
  }
});

t.test('schemas: transitive strategies look at all versions, others at the last one', async (t) => {
  const versions = [record(`${a},${b}`), record(a)];
  const again = record(`${a},{"name":"b","type":"int","default":0}`);
  t.equal(await objectionTo(again, versions, 'BACKWARD'), undefined);
  t.match(await objectionTo(again, versions, 'BACKWARD_TRANSITIVE'), /BACKWARD_TRANSITIVE/);
});

t.test('schemas: keys and values are compared each, protobuf by its message', async (t) => {
  const both = (key: string, value: string): Schema => ({
    type: 'KEY_VALUE',
    data: `{"key":${key},"value":${value}}`,
    properties: { 'key.schema.type': 'STRING', 'value.schema.type': 'JSON' },
  });
  const before = both('""', record(a).data);
  t.equal(await objectionTo(both('""', record(`${a},${optionalB}`).data), [before], 'FULL'), undefined);
  t.match(await objectionTo(both('""', record(`${a},${b}`).data), [before], 'FULL'), /b/);
  const message = (name: string): Schema => ({ type: 'PROTOBUF_NATIVE', data: `{"rootMessageTypeName":"${name}"}`, properties: {} });
  t.equal(await objectionTo(message('x.A'), [message('x.A')], 'FULL'), undefined);
  t.match(await objectionTo(message('x.B'), [message('x.A')], 'FULL'), /x\.A/);
});

t.test('schemas: what defines nothing is refused, in words', async (t) => {
  const wrong: readonly [string, string][] = [
    ['AVRO', 'not a schema'],
    ['JSON', '{"type":"record","name":"R"}'],
    ['JSON', '{"type":"record","name":"R","fields":[{"name":"a","type":"integer"}]}'],
    ['STRING', 'x'],
    ['KEY_VALUE', '[]'],
    ['PROTOBUF_NATIVE', '{}'],
    ['NONSENSE', ''],
  ];
  for (const [type, data] of wrong)
    await t.rejects(checkSchema({ type, data, properties: {} }), { code: schemaErrors.INVALID.code }, `${type} ${data}`);
  await checkSchema(record(`${a},${optionalB}`));
  await checkSchema({ type: 'INT32', data: '', properties: {} });
  t.equal(identityDigest(record(a)), identityDigest({ ...record(a), data: record(a).data.replaceAll(',', ' ,\n') }), 'white space says nothing');
});

t.test('schemas: unions of 1,500 records → compared', async (t) => {
  const union = (count: number): Schema => {
    const types = Array.from({ length: count }, (_, index) => `{"type":"record","name":"R${index}","fields":[{"name":"f${index}","type":"int"}]}`);
    return record(`{"name":"x","type":[${types}]}`);
  };
  t.equal(await objectionTo(union(1500), [union(1499)], 'BACKWARD'), undefined);
  t.match(await objectionTo(union(1500), [union(1499)], 'FORWARD'), /R1499/);
});

t.test('schemas: key-value pairs are equivalent by the types and definitions of both parts', async (t) => {
  const pair = (keyType: string, fallback: string): Schema => ({
    type: 'KEY_VALUE',
    data: `{"key":"","value":${record(`{"name":"a","type":"long","default":${fallback}}`).data}}`,
    properties: { 'key.schema.type': keyType },
  });
  const versions = [pair('STRING', '9007199254740993'), pair('INT32', '9007199254740992'), pair('INT32', '9007199254740993')];
  t.equal(versions.map(identityDigest).indexOf(identityDigest(pair('INT32', '9007199254740993,"doc":"d"'))), 2);
});

t.test('schemas: type JSON takes a JSON Schema, whose versions share their id', async (t) => {
  const json = (id: string): Schema => ({ type: 'JSON', data: `{"type":"object","id":"${id}"}`, properties: {} });
  await checkSchema(json('a'));
  await checkSchema({ ...json('a'), data: '{"type":"array","items":{"type":"object"}}' });
  await t.rejects(checkSchema({ ...json('a'), type: 'AVRO' }), { code: schemaErrors.INVALID.code });
  t.match(await objectionTo(json('b'), [json('a')], 'FULL'), /different ids/);
  t.equal(await objectionTo(record(a, { type: 'JSON' }), [json('a')], 'FULL'), undefined);
});

t.test('schemas: protobuf descriptors must define the root message', async (t) => {
  const sized = (field: number, ...parts: (string | Buffer)[]): Buffer => {
    const bytes = Buffer.concat(parts.map((part) => Buffer.from(part)));
    return Buffer.concat([Buffer.from([field * 8 + 2, bytes.length]), bytes]);
  };
  const set = sized(1, sized(1, 'shop.proto'), sized(2, 'my.shop'), sized(4, sized(1, 'Order'), sized(3, sized(1, 'Line'))));
  const check = (rootMessageTypeName: string, bytes = set, rootFileDescriptorName = 'shop.proto'): Promise<void> => {
    const data = JSON.stringify({ fileDescriptorSet: bytes.toString('base64'), rootMessageTypeName, rootFileDescriptorName });
    return checkSchema({ type: 'PROTOBUF_NATIVE', data, properties: {} });
  };
  await check('my.shop.Order');
  await check('my.shop.Order.Line');
  await t.rejects(check('my.shop.Line'), /no message my.shop.Line in shop.proto/);
  await t.rejects(check('my.shop.Order', set, 'other.proto'), /no message/);
  await t.rejects(check('my.shop.Order', set.subarray(0, 9)), /not a serialized FileDescriptorSet/);
});
