// Level: integration

import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { build } from 'esbuild';
import * as fc from 'fast-check';
import t from 'tap';
import { crc32c, crc32cFrom, crc32cParts } from './crc32c.ts';

function bitwise(bytes: Uint8Array, polynomial: number, seed = 0): number {
  let crc = ~seed;
  for (const byte of bytes) {
    crc ^= byte;
    for (let bit = 0; bit < 8; bit++) crc = crc & 1 ? (crc >>> 1) ^ polynomial : crc >>> 1;
  }
  return ~crc >>> 0;
}

t.test('crc32c: published vectors (RFC 3720, B.4)', async (t) => {
  const ascending = Uint8Array.from({ length: 32 }, (_, i) => i);
  t.equal(crc32c(Buffer.from('123456789')), 0xe3069283);
  t.equal(crc32c(Buffer.alloc(32)), 0x8a9136aa);
  t.equal(crc32c(Buffer.alloc(32, 0xff)), 0x62a8ab43);
  t.equal(crc32c(ascending), 0x46dd794e);
  t.equal(crc32c(ascending.toReversed()), 0x113fdb5c);
  t.equal(crc32c(Buffer.alloc(0)), 0);
});

t.test('crc32c: any bytes, any seed → as computed bit by bit', async () => {
  await fc.assert(
    fc.property(
      fc.uint8Array({ maxLength: 3000, size: 'max' }),
      fc.nat(0xffff_ffff),
      (bytes, seed) => crc32c(bytes, seed) === bitwise(bytes, 0x82f63b78, seed),
    ),
  );
});

t.test('crc32c: every length around the limits of its ways, unaligned views → as computed bit by bit', async (t) => {
  const all = Uint8Array.from({ length: 200_000 }, (_, i) => (i * 2_654_435_761) >>> 13);
  const lengths = [
    ...Array(1200).keys(),
    ...Array.from({ length: 140 }, (_, i) => 8190 + i),
    65_535,
    65_536,
    65_537,
    65_536 + 16,
    131_072,
    131_073,
    199_990,
  ];
  for (const length of lengths) {
    const view = all.subarray(3, 3 + length);
    if (crc32c(view) !== bitwise(view, 0x82f63b78)) t.fail(`length ${length}`);
    for (const start of [0, 6, 16, 17]) if (crc32cFrom(view, start) !== crc32c(view.subarray(start))) t.fail(`length ${length} from ${start}`);
  }
});

t.test('crc32c: without SIMD → the same', async (t) => {
  const program = `WebAssembly.validate = () => false;
    const { crc32c } = await import('${new URL('./crc32c.ts', import.meta.url)}');
    console.log(String(crc32c(Buffer.alloc(100_000, 'abc'), 7)));`;
  const printed = execFileSync(process.execPath, ['--input-type=module', '-e', program], { encoding: 'utf8' });
  t.equal(Number(printed), bitwise(Buffer.alloc(100_000, 'abc'), 0x82f63b78, 7));
});

for (const [situation, prefix] of [
  ['without WebAssembly', 'exec "$0" --jitless'],
  ['without address space for WebAssembly', 'ulimit -v 4000000; exec "$0"'],
]) {
  t.test(`crc32c: ${situation} → the same`, async (t) => {
    // Node.js strips types with WebAssembly, so the modules are bundled first.
    const contents = `import { crc32c, crc32cFrom } from './crc32c.ts';
      import { alignedMemory } from '../real/aligned-memory.ts';
      alignedMemory.take();
      console.log(crc32c(Buffer.alloc(100_000, 'abc'), 7) + ' ' + crc32cFrom(Buffer.alloc(1000, 'abc'), 3));`;
    const { outputFiles } = await build({
      stdin: { contents, resolveDir: import.meta.dirname },
      bundle: true,
      write: false,
      platform: 'node',
      format: 'esm',
    });
    const printed = execFileSync('sh', ['-c', `${prefix} --input-type=module`, process.execPath], {
      input: outputFiles[0].text,
      encoding: 'utf8',
      stdio: 'pipe',
      timeout: 30_000,
    });
    t.equal(printed, `${bitwise(Buffer.alloc(100_000, 'abc'), 0x82f63b78, 7)} ${bitwise(Buffer.alloc(997, 'abc'), 0x82f63b78)}\n`);
  });
}

t.test('crc32c: bytes in parts → as in one piece', async () => {
  await fc.assert(
    fc.property(fc.array(fc.uint8Array({ maxLength: 100 }), { maxLength: 10 }), (parts) => crc32cParts(parts) === crc32c(Buffer.concat(parts))),
  );
});

t.test('crc32c: the module in the source → what the script assembles', async (t) => {
  const script = new URL('../../scripts/build-crc32c.mjs', import.meta.url).pathname;
  const source = new URL('./crc32c-module.ts', import.meta.url).pathname;
  t.equal(readFileSync(source, 'utf8'), execFileSync(process.execPath, [script, '--print'], { encoding: 'utf8' }));
});
