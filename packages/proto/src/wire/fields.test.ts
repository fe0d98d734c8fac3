import t from 'tap';
import { FieldCodec, WireWriter } from './fields.ts';
import { WireReader } from './reader.ts';

const codec = new FieldCodec({ id: [1, 'long', '!'], names: [2, 'string', '*'], inner: [3, { mode: [1, ['OFF', 'ON']] }] });
const read = (hex: string) => codec.read(new WireReader(Buffer.from(hex, 'hex')));

t.test('field codec: scalars, lists, enums and nested messages → protobuf, and back', async (t) => {
  const message = { id: 300n, names: ['a', 'b'], inner: { mode: 'ON' } };
  const out = new WireWriter();
  codec.writeFields(message, out);
  const hex = Buffer.from(out.bytes.subarray(0, out.end)).toString('hex');
  t.equal(hex, '08ac021201611201621a020801');
  t.same(read(hex), message);
});

t.test('field codec: an unknown field → skipped; a missing required one → an error that names it', async (t) => {
  t.equal(read('48070805').id, 5n);
  t.throws(() => read('120161'), /\bid\b/);
});
