import { decodePulsarFrame, encodePulsarFrame, parseTopicName } from '@daybook/proto';
import t from 'tap';
import { checkSchema, objectionTo } from './compatibility.ts';
import { storedForm, wireForm } from './wire-schema.ts';

/** The schema of a producer whose frame has this number as the type. */
function received(typeNumber: number) {
  const schema = { name: 'x', type: 'STRING' as const, schemaData: Buffer.alloc(0), properties: [] };
  const frame = Buffer.from(encodePulsarFrame('PRODUCER', { topic: 't', producerId: 7n, requestId: 7n, schema }));
  frame[frame.lastIndexOf(Buffer.of(0x20, 1)) + 1] = typeNumber;
  return decodePulsarFrame(frame).command.schema;
}

t.test('the type EXTERNAL → is stored, and follows only itself', async (t) => {
  const external = storedForm(received(22));
  const text = storedForm(received(1));
  await checkSchema(external);
  t.equal(wireForm(parseTopicName('t'), external).type, 'EXTERNAL');
  t.equal(await objectionTo({ ...external, data: 'other' }, [external], 'FULL'), undefined);
  t.match(await objectionTo(external, [text], 'BACKWARD'), 'STRING cannot be read as EXTERNAL');
  t.match(await objectionTo(text, [external], 'BACKWARD'), 'EXTERNAL cannot be read as STRING');
});

t.test('an unknown type → is refused instead of counting as bytes', async (t) => {
  for (const typeNumber of [23, 24, 127]) t.throws(() => storedForm(received(typeNumber)), { code: 'SCHEMA_INVALID' });
});
