import avsc from 'avsc';
import t from 'tap';
import { canonicalForm } from './canonical-form.ts';
import { parseAvro } from './definition.ts';
import { encodeAvro } from './encoding.ts';
import { readingProblem } from './resolution.ts';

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
  ['{"type":"enum","name":"G","aliases":["E"],"symbols":["A"],"default":"A"}', '"A"'],
  [record(''), '{}'],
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

const named = (kind: string, name: string, more: string): string => `{"type":"${kind}","name":"${name}",${more}}`;
const symbols = (name: string, list = '"A","B"', aliases = ''): string => named('enum', name, `"symbols":[${list}],"aliases":[${aliases}]`);
const holding = (name: string, member: string): string => named('record', name, `"fields":[${member}]`);
const x = '{"name":"x","type":"int"}';
const renamedX = '{"name":"z","aliases":["x"],"type":"int"}';

t.test("Avro: a changed type is readable exactly where Pulsar 4.0.8's check says so", async (t) => {
  for (const [writer, reader, isReadable] of [
    [symbols('a.E'), symbols('a.E', '"A"'), true],
    [symbols('a.E'), symbols('b.E'), true],
    [symbols('a.E'), symbols('a.F'), false],
    [symbols('a.E'), symbols('a.F', undefined, '"E"'), true],
    [symbols('a.E'), symbols('b.F', undefined, '"E"'), false],
    [symbols('a.E'), symbols('b.F', undefined, '"a.E"'), true],
    [symbols('a.E'), `["null",${symbols('b.E')}]`, false],
    [`["null",${symbols('a.E')}]`, `["null",${symbols('b.E')}]`, true],
    [`["null",${symbols('b.E')}]`, `["null",${symbols('a.E', '"A"')}]`, false],
    [named('fixed', 'b.X', '"size":2'), named('fixed', 'a.Y', '"size":2,"aliases":["X"]'), false],
    [holding('a.P', x), `["null",${holding('a.Q', x)}]`, true],
    [holding('a.P', x), `[${holding('b.P', '{"name":"x","type":"string"}')},${holding('c.P', x)}]`, true],
    [holding('a.P', x), holding('a.P', renamedX), true],
    [holding('a.Q', x), holding('a.P', renamedX), false],
  ] as const) {
    const problem = readingProblem({ reader: parseAvro(field(reader)), writer: parseAvro(field(writer)) });
    t.equal(problem === undefined, isReadable, `${writer} as ${reader}: ${problem}`);
  }
});

t.test("Avro: a default makes a new field readable exactly where Pulsar 4.0.8's check says so", async (t) => {
  for (const [type, value, isReadable] of [
    ['["null","string"]', 'null', true],
    ['["null","string"]', '"x"', false],
    ['["int","string"]', '{"int":1}', false],
    ['"int"', '1.5', true],
    ['"int"', '"1"', false],
    ['"double"', '"NaN"', true],
    [named('fixed', 'X', '"size":2'), '"x"', true],
    [symbols('E'), '"x"', false],
    ['{"type":"array","items":"int"}', 'null', true],
    ['{"type":"array","items":"int"}', '["x"]', false],
    ['{"type":"map","values":"int"}', '[1]', false],
    [holding('P', x), '{}', false],
    [holding('P', x), '{"x":1}', true],
  ] as const) {
    const problem = readingProblem({ reader: parseAvro(field(type, `,"default":${value}`)), writer: parseAvro(record('')) });
    t.equal(problem === undefined, isReadable, `${type} = ${value}: ${problem}`);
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
