import { below } from '@daybook/runtime';
import { EventQueue } from '@daybook/runtime/sim';
import t from 'tap';
import { protoErrors } from '../errors.ts';
import { commandTable } from './commands.ts';
import { decodePulsarFrame, encodePulsarFrame } from './frame.ts';

const samples = { long: -(2n ** 63n), number: -1, int: -5, bool: true, string: 'ü'.repeat(70), bytes: Buffer.of(0, 255), double: 0.5 };
const sampleOf = (kind) => {
  if (typeof kind === 'string') return samples[kind];
  if (Array.isArray(kind)) return kind.at(-1);
  return Object.fromEntries(
    Object.entries(kind).map(([name, [, inner, rule]]) => [name, rule === '*' ? [sampleOf(inner), sampleOf(inner)] : sampleOf(inner)]),
  );
};
const frames = Object.entries(commandTable).map(([type, [, fields]]) => ({ type, command: sampleOf(fields), payload: Buffer.from('rest') }));
const encoded = frames.map(({ type, command, payload }) => encodePulsarFrame(type, command, payload));

function isRefused(bytes) {
  try {
    decodePulsarFrame(bytes);
    return false;
  } catch (error) {
    if (!protoErrors.COMMAND_MALFORMED.is(error)) throw error;
    return true;
  }
}

t.test('every command with every field → the same after a round trip', async (t) => {
  t.strictSame(encoded.map(decodePulsarFrame), frames);
  t.equal(encodePulsarFrame('SUCCESS', { requestId: 2n ** 62n + 1n }).toString('hex'), '000000120000000e080d6a0a08818080808080808040');
});

t.test('truncated or mutated frames → a command or one kind of error (MUTATIONS sets the count)', async (t) => {
  t.ok(encoded.every((frame) => Array.from({ length: frame.length - 4 }, (_, length) => frame.subarray(0, length)).every(isRefused)));
  const { random } = new EventQueue({ seed: 1 });
  const count = Number(process.env.MUTATIONS ?? 10_000);
  let refusedCount = 0;
  for (let i = 0; i < count; i++) {
    const bytes = Buffer.from(encoded[i % encoded.length]);
    for (let left = 1 + below(random, 3); left > 0; left--) bytes[below(random, bytes.length)] = below(random, 256);
    if (isRefused(bytes)) refusedCount++;
  }
  t.ok(refusedCount > count / 10 && refusedCount < count);
});
