import * as fc from 'fast-check';
import protobuf from 'protobufjs';
import descriptor from 'protobufjs/ext/descriptor.js';
import t from 'tap';
import { decodeValues } from '../value-decoder.ts';

const { root } = protobuf.parse(`
  syntax = "proto3";
  package my.shop;
  enum State { NEW = 0; SENT = 1; }
  message Order {
    message Line { string article = 1; sint32 count = 2; }
    int64 id = 1; string customer = 2; State state = 3; repeated Line lines = 4; map<string, int32> stock = 5; repeated float weights = 6;
    bytes raw = 7; bool paid = 8; Order next = 9; double price = 10; uint64 big = 11; sfixed32 offset = 12; repeated int32 codes = 13;
  }`);
const Order = root.resolveAll().lookupType('my.shop.Order');
const fileDescriptorSet = Buffer.from(descriptor.FileDescriptorSet.encode(root.toDescriptor('proto3')).finish()).toString('base64');
const native = { type: 'PROTOBUF_NATIVE', data: JSON.stringify({ fileDescriptorSet, rootMessageTypeName: 'my.shop.Order' }), properties: {} };
const encoded = (order: object): Buffer => Buffer.from(Order.encode(Order.fromObject(order)).finish());

t.test('PROTOBUF_NATIVE: decodes what another implementation encodes', async (t) => {
  const text =
    '{"id":-9007199254740993,"customer":"Åse","state":"SENT","lines":[{"article":"A-1","count":-2},{}],"stock":{"a":1,"":0},"weights":[0.1,2],' +
    '"raw":"AP8=","paid":true,"next":{"id":1},"price":"NaN","big":18446744073709551615,"offset":-7,"codes":[-1,300]}';
  const bytes = encoded({ ...JSON.parse(text), id: '-9007199254740993', big: '18446744073709551615' });
  t.same(decodeValues(native, [bytes, Buffer.alloc(0), bytes.subarray(0, -1), Buffer.from('0a00', 'hex')]), [
    { text },
    { text: '{}' },
    { error: 'the value is truncated' },
    { error: 'the field id is not encoded as its type requires' },
  ]);
  // An unpacked list, a map entry without key and value, an unknown field and a group.
  t.same(decodeValues(native, [Buffer.from('680168022a00780783010801' + '8401', 'hex')]), [
    { text: '{"codes":[1,2],"stock":{"":0},"15":7,"16":{"1":1}}' },
  ]);
});

t.test('PROTOBUF: top-level fields have the names that the Java client lists, and others their numbers', async (t) => {
  const listed = [
    { number: 2, name: 'customer', type: 'STRING', label: 'LABEL_OPTIONAL', definition: null },
    { number: 3, name: 'state', type: 'ENUM', label: 'LABEL_OPTIONAL', definition: null },
    { number: 4, name: 'lines', type: 'MESSAGE', label: 'LABEL_REPEATED', definition: null },
  ];
  const bytes = encoded({ customer: 'Åse', state: 'SENT', lines: [{ article: 'A-1' }] });
  const decoded = (info: string) => decodeValues({ type: 'PROTOBUF', data: '', properties: { __PARSING_INFO__: info } }, [bytes]);
  t.same(decoded(JSON.stringify(listed)), [{ text: '{"customer":"Åse","state":1,"lines":[{"1":"A-1"}]}' }]);
  t.same(decoded('damaged'), [{ text: '{"2":"Åse","3":1,"4":{"1":"A-1"}}' }]);
});

t.test('Protobuf: any bytes give JSON or an error, within the limits', async (t) => {
  const likely = fc.oneof(fc.integer({ min: 0, max: 4 }), fc.nat(255));
  await fc.assert(
    fc.property(fc.array(likely, { maxLength: 12 }), (octets) => {
      const [value] = decodeValues(native, [Buffer.from(octets)]);
      return 'error' in value || typeof JSON.parse(value.text) === 'object';
    }),
    { numRuns: 500 },
  );
  let deep = Buffer.alloc(0);
  for (let depth = 0; depth < 200; depth++) deep = Buffer.from(protobuf.Writer.create().uint32(74).bytes(deep).finish());
  t.match(decodeValues(native, [deep, Buffer.alloc(3_000_000, '6801', 'hex')]), [{ error: /nested/ }, { error: /too long/ }]);
});
