// Level: integration

import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { createServer } from 'node:net';
import { promisify } from 'node:util';
import t from 'tap';
import { freePort } from './free-port.ts';

t.test('freePort: consecutive ports → each can be bound', async (t) => {
  const first = await freePort('127.0.0.1', 3);
  for (const port of [first, first + 1, first + 2]) {
    const server = createServer().listen(port, '127.0.0.1');
    t.teardown(() => server.close());
    await t.resolves(once(server, 'listening'));
  }
});

t.test('freePort: two processes → no port twice, although none is bound', { skip: process.platform !== 'linux' && 'needs Linux' }, async (t) => {
  // Without reservations, two draws of 200 from 4,536 ports would share about nine.
  const ours = await Promise.all(Array.from({ length: 200 }, () => freePort()));
  const program = `import { freePort } from '${new URL('free-port.ts', import.meta.url)}';
    console.log(JSON.stringify(await Promise.all(Array.from({ length: 200 }, () => freePort()))));`;
  const { stdout } = await promisify(execFile)(process.execPath, ['--input-type=module', '-e', program], { timeout: 60_000 });
  t.equal(new Set([...ours, ...JSON.parse(stdout)]).size, 400);
});
