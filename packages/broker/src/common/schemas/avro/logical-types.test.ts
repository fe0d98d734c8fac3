import t from 'tap';
import { encodeMessages } from '../value-encoder.ts';
import { decodeAvro } from './decoding.ts';
import { parseAvro } from './definition.ts';

const decimal = { type: 'bytes', logicalType: 'decimal', precision: 6, scale: 2 };
const fixed = (size, more) => ({ name: 'F', ...more, type: 'fixed', size });
const bigDecimal = { type: 'bytes', logicalType: 'big-decimal' };
const uuid = '"123e4567-e89b-12d3-a456-426614174000"';
const duration = fixed(12, { logicalType: 'duration' });

/** The stored bytes in hex, or the refusal. */
async function stored(definition, text, type = 'AVRO') {
  const [result] = await encodeMessages({ type, data: JSON.stringify(definition), properties: {} }, [[text]]);
  return 'fault' in result ? result.fault : Buffer.from(result.payload).toString('hex');
}

t.test('a value of a logical type → the bytes that Avro specifies, which are shown as that value', async (t) => {
  for (const [definition, text, hex, shown = text] of [
    [decimal, '"12.50"', '0404e2'],
    [decimal, '12.5', '0404e2', '"12.50"'],
    [decimal, '"1.25000e1"', '0404e2', '"12.50"'],
    [decimal, '"-0.01"', '02ff'],
    [decimal, '"1.28"', '040080'],
    [decimal, '"-1.28"', '0280'],
    [decimal, '"0.00"', '0200'],
    [decimal, '"9999.99"', '060f423f'],
    [['null', decimal], '{"bytes":"12.50"}', '020404e2'],
    [fixed(4, decimal), '"-12.50"', 'fffffb1e'],
    [{ ...decimal, precision: 20, scale: undefined }, '"9007199254740993"', '0e20000000000001'],
    [{ ...decimal, scale: 7 }, '"ab"', '046162'],
    [bigDecimal, '"12.50"', '080404e204'],
    [bigDecimal, '1e2', '06020103', '"100"'],
    [fixed(16, { logicalType: 'uuid' }), uuid, '123e4567e89b12d3a456426614174000'],
    [{ type: 'string', logicalType: 'uuid' }, uuid, `48${Buffer.from(JSON.parse(uuid)).toString('hex')}`],
    [duration, '{"months":1,"days":2,"milliseconds":3}', '010000000200000003000000'],
    [{ type: 'int', logicalType: 'time-millis' }, '1', '02'],
    [{ type: 'record', name: 'R', fields: [{ name: 'f', type: decimal, default: '\u0004\u00e2' }] }, '{}', '0404e2', '{"f":"12.50"}'],
  ]) {
    t.equal(await stored(definition, text), hex, text);
    t.equal(decodeAvro(parseAvro(JSON.stringify(definition)), Buffer.from(hex, 'hex'), { left: 1000 }), shown);
  }
});

t.test('a value that its type cannot hold → refused with what it must be', async (t) => {
  for (const [definition, text, fault, type] of [
    ...['"12.505"', '"10000"', '"abc"', '""', 'true', '1e999'].map((text) => [decimal, text, /at most 4 digits before the point and 2 after/]),
    [fixed(1, decimal), '"12.50"', /must be a decimal/],
    [bigDecimal, `"${'9'.repeat(2000)}"`, /at most 1000 digits/],
    [{ type: 'string', logicalType: 'uuid' }, '"nope"', /must be a UUID/],
    [{ type: 'string', logicalType: 'uuid' }, '"nope"', /must be a UUID/, 'JSON'],
    [fixed(16, { logicalType: 'uuid' }), '"sixteen letters!"', /must be a UUID/],
    [duration, '"P1Y2M3DT4H5S"', /must be a duration/],
    [{ type: 'int', logicalType: 'time-millis' }, '86400000', /time of day/],
    [{ type: 'long', logicalType: 'time-micros' }, '-1', /time of day/],
    [{ type: 'int', logicalType: 'date' }, '"2030-01-01"', /32-bit integer/],
    ['float', '1e60', /range of a float/],
    ['float', '1e-60', /range of a float/],
    ['double', '1e400', /range of a double/],
    ['float', '1e60', /type float/, 'JSON'],
    ['', '1e60', /range of a float/, 'FLOAT'],
    ['', '4.2', /whole number of 32 bits/, 'INT32'],
  ])
    t.match(await stored(definition, text, type), fault, text.slice(0, 20));
  t.equal(await stored('float', '"Infinity"'), '0000807f');
  t.equal(await stored('float', '0e-60'), '00000000');
});
