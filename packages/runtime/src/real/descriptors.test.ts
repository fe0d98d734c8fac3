// Level: integration

import { execFileSync } from 'node:child_process';
import t from 'tap';

t.test('a disk operation without a free descriptor waits for one', async (t) => {
  const program = `import { closeSync, openSync } from 'node:fs';
    const { RealDisk } = await import('${new URL('./disk.ts', import.meta.url)}');
    const [disk, folder, held] = [new RealDisk(), process.argv[1], []];
    try {
      for (;;) held.push(openSync('/dev/null', 'r'));
    } catch {}
    setTimeout(() => held.forEach((handle) => closeSync(handle)), 300);
    await Promise.all([disk.open(folder + '/file'), disk.list(folder), disk.syncDirectory(folder)]);
    console.log('done');`;
  const words = ['-c', 'ulimit -n 100; exec "$0" --input-type=module -e "$1" "$2"', process.execPath, program, t.testdir()];
  t.equal(execFileSync('sh', words, { encoding: 'utf8', timeout: 30_000 }), 'done\n');
});
