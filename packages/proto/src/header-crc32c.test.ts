import { crc32c } from '@daybook/runtime';
import * as fc from 'fast-check';
import t from 'tap';
import { headerCrc32c } from './header-crc32c.ts';

t.test('header CRC-32C: any bytes -> that of the general function', async () => {
  await fc.assert(
    fc.property(fc.uint8Array({ minLength: 40, maxLength: 40 }), fc.nat(4), fc.nat(36), fc.nat(2 ** 32 - 1), (bytes, from, length, seed) => {
      return headerCrc32c(bytes, from, from + length, seed) === crc32c(bytes.subarray(from, from + length), seed);
    }),
  );
});
