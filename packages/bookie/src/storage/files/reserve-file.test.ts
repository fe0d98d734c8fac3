import { deflateRawSync } from 'node:zlib';
import { EventQueue, SimClock, SimDisk } from '@daybook/runtime/sim';
import t from 'tap';
import { ReserveFile } from './reserve-file.ts';

t.test('a new reserve, and the zeros of an earlier release → filled with bytes that cannot be compressed or shared', async (t) => {
  const queue = new EventQueue({ seed: 1 });
  const disk = new SimDisk({ clock: new SimClock(queue) });
  const bytes = 10_000;
  for (const directory of ['/new', '/old']) await queue.complete(disk.makeDirectory(directory));
  await queue.complete((await queue.complete(disk.open('/old/reserve'))).writeAt(0, Buffer.alloc(bytes)));
  for (const directory of ['/new', '/old']) {
    const reserve = new ReserveFile(disk, directory);
    await queue.complete(reserve.bytes());
    t.equal(reserve.isZeros, directory === '/old');
    t.ok(await queue.complete(reserve.fill(bytes)));
    await queue.complete(reserve.shrinkTo(bytes / 2));
    t.ok(await queue.complete(reserve.fill(bytes)));
  }
  t.ok(deflateRawSync(Buffer.concat([disk.peek('/new/reserve'), disk.peek('/old/reserve')])).length >= 2 * bytes);
});
