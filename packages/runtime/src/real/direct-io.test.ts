// Level: integration

import { readdirSync, readFileSync, readlinkSync } from 'node:fs';
import t from 'tap';
import { SimRandom } from '../sim/random.ts';
import { alignedMemory } from './aligned-memory.ts';
import { RealDisk } from './disk.ts';

function descriptorsOf(path: string): string[] {
  return readdirSync('/proc/self/fd').filter((name) => {
    try {
      return readlinkSync(`/proc/self/fd/${name}`) === path;
    } catch {
      return false;
    }
  });
}

t.test('direct and cached transfers at any offset and of any length → the same bytes', async (t) => {
  const random = new SimRandom(process.env.TEST_SEED ?? 1);
  const upTo = (limit: number) => Buffer.from(random.bytes(4)).readUInt32BE() % (limit + 1);
  const nearBlock = (limit: number) => Math.max(0, Math.min(limit, upTo(limit >> 12) * 4096 + [0, 0, -1, 1, upTo(4095)][upTo(4)]!));
  const path = `${t.testdir()}/file`;
  const disk = new RealDisk();
  const writer = await disk.open(path, { mode: 'create' });
  const reader = await disk.open(path, { mode: 'read' });
  let model = Buffer.alloc(0);
  const wrong: string[] = [];
  for (let round = 0; round < 60; round++) {
    const lengthMax = round % 20 === 19 ? 17 * 1024 * 1024 : 40_000;
    const at = round % 2 === 0 ? model.length : nearBlock(model.length);
    const source = Buffer.alloc(nearBlock(lengthMax), random.bytes(251));
    await writer.writeAt(at, source, { isDirect: upTo(3) > 0 });
    model = Buffer.concat([model.subarray(0, at), source, model.subarray(at + source.length)]);
    // More reads at once than there are aligned buffers.
    const reads = Array.from({ length: 10 }, async (_, index) => {
      const from = nearBlock(model.length + 5000);
      const target = Buffer.alloc(nearBlock(lengthMax));
      const count = await reader.readAt(from, target, { isDirect: index > 0 });
      if (!target.subarray(0, count).equals(model.subarray(from, from + target.length))) wrong.push(`${round}: ${target.length} at ${from}`);
    });
    await Promise.all(reads);
  }
  t.strictSame(wrong, []);
  await Promise.all([writer.close(), reader.close()]);
  t.ok(readFileSync(path).equals(model));
  if (process.platform === 'linux') t.strictSame(descriptorsOf(path), []);
});

t.test('direct writes from aligned memory, whole or in part, at any offset → the same bytes', async (t) => {
  const path = `${t.testdir()}/file`;
  const source = alignedMemory.take().fill(new SimRandom(1).bytes(251));
  t.teardown(() => alignedMemory.give(source));
  const parts = [source, source.subarray(4096, 20_000), source.subarray(20_000), source, source.subarray(7, 20_000)];
  const file = await new RealDisk().open(path, { mode: 'create' });
  for (const part of parts) await file.writeAt(await file.bytes(), part, { isDirect: true });
  await file.close();
  t.ok(readFileSync(path).equals(Buffer.concat(parts)));
});

t.test('a direct write after the file was renamed and replaced → goes to the open file', async (t) => {
  const folder = t.testdir({ other: 'other' });
  const disk = new RealDisk();
  const file = await disk.open(`${folder}/a`, { mode: 'create' });
  await disk.rename(`${folder}/a`, `${folder}/b`);
  await disk.rename(`${folder}/other`, `${folder}/a`);
  await file.writeAt(0, Buffer.alloc(8192, 1), { isDirect: true });
  await file.close();
  t.equal(readFileSync(`${folder}/a`, 'utf8'), 'other');
  t.ok(readFileSync(`${folder}/b`).equals(Buffer.alloc(8192, 1)));
});
