import t from 'tap';
import { encodeMessages } from './value-encoder.ts';

const line = { type: 'record', name: 'Line', fields: [{ name: 'count', type: 'int' }] };
const fields = [
  { name: 'id', type: 'long' },
  { name: 'price', type: 'double', default: 0 },
  { name: 'lines', type: ['null', { type: 'array', items: line }], default: null },
  { name: 'at', type: ['null', { type: 'long', logicalType: 'timestamp-millis' }], default: null },
];
const data = JSON.stringify({ type: 'record', name: 'Order', fields });

async function faultOf(type: string, text: string, definition = data): Promise<string | undefined> {
  const [result] = await encodeMessages({ type, data: definition, properties: {} }, [[text]]);
  return 'fault' in result ? result.fault : undefined;
}

t.test('a JSON value → checked against its Avro definition, with unions as ordinary JSON', async (t) => {
  for (const text of ['{"id":9007199254740993}', '{"id":1,"price":2.5,"lines":[{"count":1,"extra":1}],"at":"2030-01-01T00:00Z"}'])
    t.equal(await faultOf('JSON', text), undefined, text);
  for (const [text, fault] of Object.entries({
    '{"id":"abc"}': /value.id must be of the type long/,
    '{"id":1.5}': /value.id must be/,
    '{}': /value.id must be present/,
    '{"id":1,"Price":2}': /value.Price is not a field/,
    '{"id":1,"lines":[{"count":null}]}': /value.lines\[0\].count must be/,
    '[]': /value must be of the type record/,
  }))
    t.match(await faultOf('JSON', text), fault, text);
  t.equal(await faultOf('JSON', '{"any":1}', '{"type":"object"}'), undefined, 'a definition in JSON Schema');
});

t.test('an Avro value with an unknown field → refused, also where the real one has a default', async (t) => {
  t.equal(await faultOf('AVRO', '{"id":1}'), undefined);
  t.match(await faultOf('AVRO', '{"id":1,"Price":2}'), /value.Price is not a field/);
  t.match(await faultOf('AVRO', '{"id":1,"lines":{"array":[{"count":1,"note":""}]}}'), /value.lines\[0\].note is not a field/);
});
