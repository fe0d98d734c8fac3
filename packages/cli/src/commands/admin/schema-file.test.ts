import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import t from 'tap';
import { temporaryFolder } from '../../testing/run-daybook.ts';
import { readSchemaFile } from './schema-file.ts';

const path = join(temporaryFolder(t), 'schema');
const record = { type: 'record', name: 'R', fields: [{ name: 'properties', type: 'long' }] };
const schema = JSON.stringify(record);

const listed = { schema: btoa(schema), type: 'AVRO', schemaDefinition: schema };

function read(content: unknown, type?: string) {
  writeFileSync(path, typeof content === 'string' || Buffer.isBuffer(content) ? content : JSON.stringify(content));
  return readSchemaFile(path, type);
}

t.test('a definition is found in every wrapper', async (t) => {
  const stored = { version: 0, type: 'AVRO', data: schema, properties: {} };
  const info = { name: 't', schema: record, type: 'AVRO', properties: {} };
  const wrappers = [stored, [stored], { getSchemaResponses: [stored] }, info, { version: 0, schemaInfo: info }, listed];
  const registries = [{ subject: 's', id: 1, schema }, { schema: record, schemaType: 'AVRO', references: [] }, { SchemaDefinition: schema }];
  for (const content of [record, JSON.stringify(schema), ...wrappers, ...registries])
    t.strictSame(read(content), { type: 'AVRO', schema, properties: {} });
  t.equal(read({ schema }, 'json').type, 'JSON');
  t.equal(read(['null', record]).schema, `["null",${schema}]`);
  t.equal(read({ schema: '"string"' }).schema, '"string"');
  t.match(read('{"type":"AVRO","schema":{"default":9223372036854775807}}').schema, '9223372036854775807');
  const pair = read({ schemaInfo: { type: 'KEY_VALUE', schema: { key: { type: 'INT32', schema: '' }, value: info } } });
  t.strictSame(pair, {
    type: 'KEY_VALUE',
    schema: `{"key":"","value":${schema}}`,
    properties: { 'key.schema.type': 'INT32', 'value.schema.type': 'AVRO' },
  });
});

t.test('a file without one Avro definition is refused with the cause', async (t) => {
  const avroNeeded = /not an Avro definition.*JSON Schema, \.proto and Avro IDL files are not read/;
  for (const [content, message] of [
    [{ type: 'object', properties: {} }, avroNeeded],
    [{ type: 'array', items: { $ref: '#/a' } }, avroNeeded],
    [{ schemaType: 'JSON', schema: '{}' }, avroNeeded],
    [{ schemaType: 'PROTOBUF', schema: 'message A {}' }, avroNeeded],
    [{ protocol: 'P', types: [record] }, avroNeeded],
    [{ schema, references: [{ name: 'a' }] }, /other subjects/],
    [[{ schema }, { schema }], /2 schema versions/],
    [{ type: 'STRING' }, /its type is STRING, but --type is json/],
    [`${JSON.stringify(listed)}\n`.repeat(2), /line 2: invalid JSON: end of file expected/],
    [gzipSync(schema), /not UTF-8 text/],
  ] as const)
    t.throws(() => read(content, 'json'), { code: /^TEXT_/, message });
  for (const [ending, text] of Object.entries({ proto: '// A comment\nmessage A {\n}', avdl: 'protocol P { record R {} }' })) {
    writeFileSync(`${path}.${ending}`, text);
    t.throws(() => readSchemaFile(`${path}.${ending}`, undefined), { code: 'TEXT_UNREADABLE', message: avroNeeded });
  }
});
