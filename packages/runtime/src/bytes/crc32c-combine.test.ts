import * as fc from 'fast-check';
import t from 'tap';
import { crc32c } from './crc32c.ts';
import { crc32cCombine } from './crc32c-combine.ts';

const combined = (first, second) => crc32cCombine(crc32c(first), crc32c(second), second.length);

t.test('crc32cCombine: any two ranges → the checksum of both', async () => {
  const bytes = fc.uint8Array({ maxLength: 600, size: 'max' });
  await fc.assert(fc.property(bytes, bytes, (first, second) => combined(first, second) === crc32c(Buffer.concat([first, second]))));
});

t.test('crc32cCombine: lengths at the ends of its tables → the same, also when repeated', async (t) => {
  const first = Buffer.from('header');
  for (const length of [0, 1, 4095, 4096, 4097, 8192, 131_077, 2 ** 23 - 1, 2 ** 23, 2 ** 23 + 4097]) {
    const second = Buffer.alloc(length, 'payload');
    const expected = crc32c(second, crc32c(first));
    t.same([combined(first, second), combined(first, second)], [expected, expected], `${length} bytes`);
  }
});
