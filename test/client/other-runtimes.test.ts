// Level: long

import { execFileSync, spawn } from 'node:child_process';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import { frontEndUnderTest, tokenOf, withTokens } from '@daybook/broker/front-end/testing';
import t from 'tap';
import { TcpProxy } from '../chaos/tcp-proxy.ts';

const program = fileURLToPath(new URL('program-for-runtimes.ts', import.meta.url));
const runtimes = [
  { name: 'deno', words: ['run', '--allow-net', '--allow-env', '--allow-read', program] },
  { name: 'bun', words: ['run', program] },
];

function isThere(name: string): boolean {
  try {
    execFileSync(name, ['--version'], { stdio: 'ignore' });
    return true;
  } catch {
    return false;
  }
}

for (const { name, words } of runtimes) {
  const skip = !isThere(name) && `no ${name} here: npm install --global ${name}, and this runs`;
  t.test(`client in ${name} → works, goes on after its connections broke, and ends`, { skip }, async (t) => {
    const { base } = await frontEndUnderTest(t, { config: { ...withTokens, brokerDeduplicationEnabled: true } });
    const proxy = await TcpProxy.start(() => Number(base.split(':')[1]));
    t.teardown(() => proxy.close());
    const running = spawn(name, [...words, `http://127.0.0.1:${proxy.port}`, await tokenOf('root')], { stdio: ['ignore', 'pipe', 'pipe'] });
    t.teardown(() => running.kill('SIGKILL'));
    const ended = new Promise((resolve) => running.once('close', resolve));
    let errors = '';
    running.stderr.on('data', (part) => {
      errors += part;
    });
    const lines: string[] = [];
    for await (const line of createInterface(running.stdout)) {
      if (line === 'cut') {
        proxy.set('reset');
        proxy.set('none');
      } else if (line === 'silence') proxy.set('both');
      else if (line === 'noticed') proxy.set('none');
      else lines.push(line);
    }
    t.equal(await ended, 0, errors);
    t.same(lines, [
      '500 in order',
      'lost: true',
      'rows: 3',
      'record: 7, version 0',
      'clusters: true',
      'refused: REFUSED 401 true',
      'the silence is over',
      'closed',
    ]);
  });
}
