import avro from 'avsc';
import t from 'tap';
import { decodeValues } from './value-decoder.ts';
import { messageEncoderOf } from './value-encoder.ts';

const schemaOf = (type, definition = undefined) => ({ type, data: JSON.stringify(definition) ?? '', properties: {} });

t.test('Avro: decodes what another implementation encodes, and refuses every truncation', async (t) => {
  const types = {
    id: 'long',
    price: 'float',
    paid: 'boolean',
    raw: 'bytes',
    next: ['null', 'Order'],
    note: ['null', 'string'],
    state: { type: 'enum', name: 'State', symbols: ['NEW', 'SENT'] },
    code: { type: 'fixed', name: 'Code', size: 2 },
    lines: { type: 'map', values: { type: 'array', items: 'double' } },
  };
  const definition = { type: 'record', name: 'Order', fields: Object.entries(types).map(([name, type]) => ({ name, type })) };
  const text =
    '{"id":-70000,"price":0.1,"paid":true,"raw":"ÿ","next":null,"note":{"string":"€"},"state":"SENT","code":"ab","lines":{"a":[1.5,2],"b":[]}}';
  const other = avro.Type.forSchema(definition);
  const bytes = other.toBuffer(other.fromString(text));
  const [whole, ...cut] = decodeValues(schemaOf('AVRO', definition), [bytes, ...Array.from(bytes, (_, end) => bytes.subarray(0, end))]);
  t.same(whole, { text });
  t.same([...new Set(cut.map(({ error }) => error))], ['the value is truncated']);
});

t.test('Avro: a few bytes cannot expand without limit', async (t) => {
  t.same(decodeValues(schemaOf('AVRO', { type: 'array', items: 'null' }), [Buffer.from('feffffffffff0f', 'hex')]), [
    { error: 'the decoded text is too long' },
  ]);
  const endless = { type: 'record', name: 'R', fields: [{ name: 'r', type: 'R' }] };
  t.match(decodeValues(schemaOf('AVRO', endless), [Buffer.alloc(0)]), [{ error: /nested/ }]);
});

t.test('published texts come back unchanged', async (t) => {
  for (const [type, text, definition] of [
    ['AVRO', '9223372036854775807', 'long'],
    ['INT64', '-9223372036854775808'],
    ['INT16', '-3'],
    ['FLOAT', '0.3'],
    ['BOOLEAN', 'true'],
    ['STRING', 'é'],
  ]) {
    const schema = schemaOf(type, definition);
    t.same(decodeValues(schema, [(await messageEncoderOf(schema))(text, undefined).payload]), [{ text }]);
  }
});
