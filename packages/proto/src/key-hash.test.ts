import t from 'tap';
import { murmur3 } from './key-hash.ts';

t.test('murmur3: published values of the 32-bit variant, seed 0, without the sign bit', async (t) => {
  const known: [string, number][] = [
    ['', 0],
    ['a', 0x3c2569b2],
    ['abc', 0xb3dd93fa],
    ['test', 0xba6bd213],
    ['Hello, world!', 0xc0363e43],
    ['The quick brown fox jumps over the lazy dog', 0x2e4ff723],
  ];
  for (const [text, hash] of known) t.equal(murmur3(Buffer.from(text)), hash & 0x7fff_ffff, text);
});
