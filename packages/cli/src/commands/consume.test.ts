import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createServer } from 'node:http';
import { fileURLToPath } from 'node:url';
import t, { type Test } from 'tap';
import { WebSocketServer } from 'ws';
import { Daybook, plainEnvironment, runDaybook, temporaryFolder } from '../testing/run-daybook.ts';

const daybook = fileURLToPath(new URL('../../bin/daybook.js', import.meta.url));
const ready = /Daybook is ready: (http:\/\/[\d.]+:\d+)/;

async function standalone(t: Test, folder = temporaryFolder(t), port = '0') {
  const server = new Daybook(['standalone', '--port', port, '--data', folder, '--log-level', 'warn']);
  t.teardown(() => server.end('SIGKILL'));
  return { server, url: await server.printed(ready) };
}

t.test('daybook consume: nobody reads what it prints any more → it ends quietly, and what was not printed comes again', async (t) => {
  const { url } = await standalone(t);
  const texts = Array.from({ length: 200 }, (_, i) => `message ${i}`);
  t.equal((await runDaybook(['produce', 'orders', '-q', '-u', url, '-m', ...texts])).code, 0);
  const reading = spawn(process.execPath, [daybook, 'consume', 'orders', '-s', 's', '-p', 'Earliest', '-u', url], { env: plainEnvironment() });
  reading.stdout.destroy();
  let errors = '';
  reading.stderr.on('data', (part: Buffer) => {
    errors += part;
  });
  t.equal(await new Promise<number | null>((resolve) => void reading.once('close', resolve)), 0);
  t.equal(errors, '');
  t.equal((await runDaybook(['consume', 'orders', '-s', 's', '-u', url, '-n', '1'])).output, 'message 0\n');
});

t.test('daybook standalone: nobody reads its log any more → it goes on without', async (t) => {
  const words = ['standalone', '--port', '0', '--data', temporaryFolder(t), '--log-level', 'debug'];
  const server = spawn(process.execPath, [daybook, ...words], { env: plainEnvironment() });
  t.teardown(() => server.kill('SIGKILL'));
  const url = await new Promise<string>((resolve) => server.stdout.on('data', (part: Buffer) => resolve(ready.exec(String(part))?.[1] ?? '')));
  server.stderr.destroy();
  for (const text of ['a', 'b', 'c']) t.equal((await runDaybook(['produce', `orders-${text}`, '-q', '-u', url, '-m', text])).code, 0);
  t.equal(server.exitCode, null);
});

t.test('daybook consume: a new subscription on a topic with messages → says that it begins at the end, and how to get them', async (t) => {
  const { url } = await standalone(t);
  await runDaybook(['produce', 'orders', '-q', '-u', url, '-m', 'one']);
  for (const [name, position, says] of [
    ['a', 'Latest', /a is new.*-p Earliest/],
    ['b', 'Earliest', /^$/],
    ['a', 'Latest', /^$/],
  ] as const) {
    const consumer = new Daybook(['consume', 'orders', '-s', name, '-p', position, '-u', url]);
    const stats = async () => JSON.stringify(await (await fetch(`${url}/admin/v2/persistent/public/default/orders/stats`)).json());
    for (const endMs = Date.now() + 20_000; !/"consumers":\[\{/.test(await stats()) && Date.now() < endMs;);
    t.match((await consumer.end('SIGINT')).errors, says, `${name} ${position}`);
  }
});

t.test('daybook consume: the broker goes away and comes back → both are said, and it goes on', async (t) => {
  const folder = temporaryFolder(t);
  const { server, url } = await standalone(t, folder);
  const consumer = new Daybook(['consume', 'orders', '-s', 's', '-u', url]);
  t.teardown(() => consumer.end('SIGKILL'));
  const stats = async () => (await fetch(`${url}/admin/v2/persistent/public/default/orders/stats`)).text();
  for (const endMs = Date.now() + 20_000; !/"consumers":\[\{/.test(await stats()) && Date.now() < endMs;);
  await runDaybook(['produce', 'orders', '-q', '-u', url, '-m', 'before']);
  await consumer.printed(/(before)/);
  await server.end();
  await standalone(t, folder, new URL(url).port);
  await runDaybook(['produce', 'orders', '-q', '-u', url, '-m', 'after']);
  t.equal(await consumer.printed(/(after)/), 'after');
  t.match((await consumer.end('SIGINT')).errors, /lost; reconnecting[\s\S]*reconnected/);
});

t.test('daybook shell: nobody reads what it prints → it ends quietly', async (t) => {
  const printing = spawn(process.execPath, [daybook, '--help'], { env: plainEnvironment() });
  printing.stdout.destroy();
  let errors = '';
  printing.stderr.on('data', (part: Buffer) => {
    errors += part;
  });
  const code = await new Promise<number | null>((resolve) => void printing.once('close', resolve));
  t.same([code, errors], [0, '']);
});

t.test('daybook produce and consume: the handshake is refused → only 503 is retried, up to five attempts', async (t) => {
  let refusals = [];
  const server = createServer((_, response) => response.writeHead(404).end()).listen(0, '127.0.0.1');
  const sockets = new WebSocketServer({ server, verifyClient: (_, done) => done(false, refusals.shift() ?? 500, '{"reason":"no"}') });
  t.teardown(() => sockets.close(() => server.close()));
  await once(server, 'listening');
  const url = `http://127.0.0.1:${server.address().port}`;
  for (const command of ['produce orders -m x', 'consume orders -s s']) {
    for (const statuses of [[503, 503, 403], Array(5).fill(503)]) {
      refusals = [...statuses];
      t.match(await runDaybook([...command.split(' '), '-u', url]), { code: 1, errors: `refused with ${statuses.at(-1)}` });
      t.same(refusals, []);
    }
  }
});
