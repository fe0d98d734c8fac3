import avsc from 'avsc';
import t from 'tap';
import { canonicalForm } from './canonical-form.js';
import { parseAvro } from './definition.js';
import { encodeAvro } from './encoding.js';
import { readingProblem } from './resolution.js';

const record = (fields: string, more = ''): string => `{"type":"record","name":"Trip"${more},"fields":[${fields}]}`;
const field = (type: string, more = ''): string => record(`{"name":"f","type":${type}${more}}`);
const hex = (definition: string, value: string): string => encodeAvro(parseAvro(definition), value).toString('hex');
const reference = (definition: string): avsc.Type => avsc.Type.forSchema(JSON.parse(definition), { wrapUnions: true });

const samples: readonly (readonly [definition: string, value: string])[] = [
  ['"null"', 'null'],
  ['"boolean"', 'true'],
  ['"int"', '-2147483648'],
  ['"long"', '1.5e12'],
  ['"float"', '0.1'],
  ['"double"', '-1e-300'],
  ['"string"', `"${'é😀'.repeat(99)}"`],
  ['"bytes"', '"\\u0000\\u00ff"'],
  ['["null","int"]', 'null'],
  ['["boolean","long","null"]', '{"boolean":false}'],
  ['{"type":"array","items":"int"}', '[1,-64,64]'],
  ['{"type":"array","items":"long"}', '[]'],
  ['{"type":"map","values":"string"}', '{"a":"x","ß":""}'],
  ['{"type":"fixed","name":"F","size":2}', '"ab"'],
  ['{"type":"fixed","name":"F","size":1}', '"a"'],
  ['{"type":"enum","name":"E","symbols":["A","B"]}', '"B"'],
  ['{"type":"enum","name":"E","symbols":["A"]}', '"A"'],
  ['{"type":"enum","name":"G","aliases":["E"],"symbols":["A"],"default":"A"}', '"A"'],
  [record(''), '{"extra":1}'],
  [field('"int"', ',"default":7'), '{}'],
  [record('{"name":"g","aliases":["f"],"type":"long"}'), '{"g":1}'],
  [record('{"name":"next","type":["null","Trip"],"default":null}', ',"namespace":"a.b"'), '{"next":{"a.b.Trip":{}}}'],
];

t.test('Avro: encodings and resolution agree with an independent implementation', async (t) => {
  for (const [reader, value] of samples) {
    const type = reference(reader);
    t.equal(hex(reader, value), type.toBuffer(type.fromString(value)).toString('hex'), reader);
    const readable = samples.filter(([writer]) => {
      try {
        return Boolean(type.createResolver(reference(writer), { ignoreNamespaces: true }));
      } catch {
        return false;
      }
    });
    t.same(
      samples.filter(([writer]) => readingProblem({ reader: parseAvro(reader), writer: parseAvro(writer) }) === undefined),
      readable,
      reader,
    );
  }
});

t.test('Avro: longs keep 64 bits as values and as defaults', async (t) => {
  for (const [value, bytes] of [
    ['9223372036854775807', 'feffffffffffffffff01'],
    ['-9223372036854775808', 'ffffffffffffffffff01'],
    ['-4503599627370497', '8180808080808010'],
    ['9007199254740993.0', '8280808080808020'],
  ]) {
    t.equal(hex(field('{"type":"long","logicalType":"timestamp-nanos"}'), `{"f":${value}}`), bytes);
    t.equal(hex(field('["null","int","long"]', `,"default":${value}`), '{}'), `04${bytes}`);
  }
});

t.test('Avro: a wrong value → an error that names the field', async (t) => {
  for (const value of ['9223372036854775808', '1.5', '"1"', '1e999'])
    t.throws(() => hex(field('"long"'), `{"f":${value}}`), /value\.f must be a 64-bit/);
  t.throws(() => hex(field('"bytes"'), '{"f":"€"}'), /value\.f must be a string with/);
  t.throws(() => hex(field('["null","int"]'), '{"f":1}'), /null or \{"int"/);
  t.throws(() => hex(field('"string"', ',"default":null'), '{}'), /value\.f must be present/);
  t.throws(() => hex(field('"Trip"', ',"default":{}'), '{}'), /nested/);
});

t.test('Avro: definitions from Java tools are accepted, malformed ones are explained', async (t) => {
  const lenient = record('{"name":"距離","type":"float","default":"-Infinity","doc":"http://x/*"}', ',"namespace":"eu-west.Fleet$"');
  t.equal(hex(`// "licence\n${lenient} /* end */`, '{}'), '000080ff');
  t.throws(() => parseAvro(field('"Missing"')), /undefined type "Missing"/);
  t.throws(() => parseAvro(field('["int","int"]')), /duplicate union branch/);
  t.throws(() => parseAvro(field(record(''))), /already defined/);
  t.throws(() => parseAvro(record('{"name":"a-b","type":"int"}')), /invalid name/);
  t.throws(() => parseAvro(record('{"name":"a"}')), /"type" of "a" is missing/);
});

t.test('Avro: only equivalent definitions share a canonical form', async (t) => {
  const form = (definition: string): string => canonicalForm(parseAvro(definition));
  t.equal(
    form(record('{"name":"f","type":["int","Trip"]}', ',"namespace":"x"')),
    form('{"fields":[{"type":[{"type":"int"},"x.Trip"],"order":"ascending","name":"f","doc":"d"}],"name":"x.Trip","type":"record"}'),
  );
  t.not(form(field('"long"', ',"default":9007199254740992')), form(field('"long"', ',"default":9007199254740993')));
  t.not(form(field('"int"')), form(field('{"type":"int","logicalType":"date"}')));
  t.not(form(field('["int","null"]')), form(field('["null","int"]')));
});
