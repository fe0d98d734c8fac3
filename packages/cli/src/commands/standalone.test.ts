import { cpSync, rmSync } from 'node:fs';
import { createServer } from 'node:net';
import { Client } from '@daybook/client';
import t from 'tap';
import { Daybook, runDaybook, temporaryFolder } from '../testing/run-daybook.ts';

const readyPattern = /Daybook is ready: (http:\/\/[\d.]+:\d+)/;

t.test('daybook standalone: started, used, ended, started again -> everything is still there', async (t) => {
  const folder = temporaryFolder(t);
  const start = (): Daybook => new Daybook(['standalone', '--port', '0', '--data', folder, '--log-level', 'warn']);
  const first = start();
  const url = await first.printed(readyPattern);
  t.ok(((await (await fetch(`${url}/admin/v2/tenants`)).json()) as string[]).includes('public'));
  const produced = await runDaybook(['produce', 'orders', '-m', 'one', 'two', '--url', url]);
  t.equal(produced.code, 0);
  t.equal(produced.output.trim().split('\n').length, 2, 'an id for each');
  t.equal((await fetch(`${url}/admin/v2/brokers/shutdown?forcedTerminateTopic=true`, { method: 'POST' })).status, 204);
  const { code, errors } = await first.ended;
  t.equal(code, 0, 'SIGTERM is a wish, not a failure');
  t.equal(errors, '');

  const second = start();
  const consumed = await runDaybook(['consume', 'orders', '-s', 's', '-p', 'Earliest', '-n', '2', '--url', await second.printed(readyPattern)]);
  t.equal(consumed.output, 'one\ntwo\n');
  t.equal(consumed.code, 0);
  t.equal((await second.end('SIGINT')).code, 0);
});

t.test(
  'daybook standalone: an older copy of its metadata is put back -> refused; accepted -> no id twice, what it does not know is kept',
  async (t) => {
    const folder = temporaryFolder(t);
    const start = (...words: string[]): Daybook => new Daybook(['standalone', '--port', '0', '--data', folder, '--log-level', 'warn', ...words]);
    const first = start();
    await first.printed(readyPattern);
    await first.end();
    cpSync(`${folder}/metadata`, `${folder}/older`, { recursive: true });
    const second = start();
    const produced = await runDaybook(['produce', 'a', '-m', 'one', 'two', '--url', await second.printed(readyPattern)]);
    t.equal(produced.code, 0);
    // Without the bookie's copies of records, nothing tells of the ledger but the journal.
    await second.end('SIGKILL');
    rmSync(`${folder}/ledgers/METADATA`);
    rmSync(`${folder}/metadata`, { recursive: true });
    cpSync(`${folder}/older`, `${folder}/metadata`, { recursive: true });

    const refused = await runDaybook(['standalone', '--port', '0', '--data', folder]);
    t.equal(refused.code, 1);
    t.match(refused.errors, /^daybook: the metadata is older than the disks .*acceptOlderMetadata=true/);

    const third = start('--set', 'acceptOlderMetadata=true');
    const url = await third.printed(readyPattern);
    await runDaybook(['produce', 'b', '-m', 'three', '--url', url]);
    const consumed = await runDaybook(['consume', 'b', '-s', 's', '-p', 'Earliest', '-n', '1', '--url', url]);
    t.equal(consumed.output, 'three\n', 'nothing of topic a');
    await third.end();
    const shell = (...words: string[]) => runDaybook(['shell', 'unknownledgers', ...words, '--data', folder, '--json']);
    const [ledger, ...others] = JSON.parse((await shell('list')).output) as { ledgerId: number; entriesCount: number }[];
    t.match(ledger, { entriesCount: 1 }, 'what was sent together is one entry');
    t.same(others, []);
    t.equal((await shell('drop')).code, 1, 'only with --force');
    t.equal((await shell('drop', String(ledger?.ledgerId), '--force')).code, 0);
    t.same(JSON.parse((await shell('list')).output), []);
  },
);

t.test('daybook standalone: a client sends messages that cannot be taken among others -> only those fail, its producer goes on', async (t) => {
  const standalone = new Daybook(['standalone', '--port', '0', '--data', temporaryFolder(t)]);
  const producer = new Client(await standalone.printed(readyPattern)).producer('orders');
  const results = await Promise.allSettled([
    producer.send('first'),
    producer.send(new Uint8Array(30_000_000), { key: 'far too large' }),
    producer.send(new Uint8Array(5_300_000)),
    producer.send('', { properties: { large: 'x'.repeat(70_000) } }),
    producer.send('', { properties: { large: 'x'.repeat(5_300_000) } }),
    producer.send('last'),
  ]);
  t.match(
    results.map((result) => (result.status === 'fulfilled' ? 'ok' : result.reason)),
    [
      'ok',
      { code: 'SEND_FAILED', message: /5242880/ },
      { code: 'SEND_FAILED', message: /5242880/ },
      'ok',
      { code: 'SEND_FAILED', message: /5242880/ },
      'ok',
    ],
  );
  await producer.close();
  await standalone.end();
});

t.test('daybook standalone: its folder is in use -> exit code 1, one line that says so', async (t) => {
  const folder = temporaryFolder(t);
  const first = new Daybook(['standalone', '--port', '0', '--data', folder]);
  await first.printed(readyPattern);
  const { code, output, errors } = await runDaybook(['standalone', '--port', '0', '--data', folder]);
  t.equal(code, 1);
  t.equal(output, '');
  t.match(errors, /^daybook: .* is in use by another process: stop it first, or choose another directory\n$/);
  await first.end();
});

t.test('daybook standalone: its port is in use -> exit code 1, one line, nothing was opened', async (t) => {
  const server = createServer();
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  t.teardown(() => server.close());
  const { port } = server.address() as { port: number };
  const { code, errors } = await runDaybook(['standalone', '--port', String(port), '--data', temporaryFolder(t)]);
  t.equal(code, 1);
  t.equal(
    errors,
    `daybook: cannot listen on 127.0.0.1:${port}: the port is in use. Choose another port or address, or stop the process that uses it\n`,
  );
});

t.test('daybook standalone: --log-format json -> each line of the log is an object', async (t) => {
  const standalone = new Daybook(['standalone', '--port', '0', '--data', temporaryFolder(t), '--log-format', 'json']);
  await standalone.printed(readyPattern);
  const { errors } = await standalone.end();
  const lines = errors.trim().split('\n');
  t.ok(lines.length > 0);
  for (const line of lines) t.doesNotThrow(() => JSON.parse(line), line);
});
