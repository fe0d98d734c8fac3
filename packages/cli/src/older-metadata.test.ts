// Level: long

import { cpSync, readdirSync, readFileSync, rmSync, statSync, truncateSync } from 'node:fs';
import { join } from 'node:path';
import { Client } from '@daybook/client';
import { ZooKeeperServer } from '@daybook/metadata/local-zookeeper';
import { freePort, until, withoutZooKeeper } from '@daybook/runtime/testing';
import t, { type Test } from 'tap';
import { Daybook, type Ended, runDaybook, temporaryFolder } from './testing/run-daybook.ts';

t.setTimeout(400_000);
const page = readFileSync(new URL('../../../docs/failures.md', import.meta.url), 'utf8');
const set = (settings: object) => Object.entries(settings).flatMap(([name, value]) => ['--set', `${name}=${value}`]);
const noRetention = set({ defaultRetentionTimeInMinutes: 0, defaultRetentionSizeInMB: 0 });
const smallLedgers = [...set({ managedLedgerMaxEntriesPerLedger: 5, managedLedgerMinLedgerRolloverTimeMinutes: 0 }), ...noRetention];
const oneReplica = set({ managedLedgerDefaultEnsembleSize: 1, managedLedgerDefaultWriteQuorum: 1, managedLedgerDefaultAckQuorum: 1 });
const numbered = (prefix: string, count: number) => Array.from({ length: count }, (_, index) => `${prefix}${index}`);

/** The dry run and the real run from a section of the page. */
function documented(title: string, run: (words: string[]) => Promise<Ended>): (() => Promise<Ended>)[] {
  const [, block = ''] = /```sh\n([^`]*)```/.exec(page.slice(page.indexOf(`### ${title}\n`))) ?? [];
  return block
    .trim()
    .split('\n')
    .map((line) => () => run(line.split(' ').slice(1)));
}

async function send(client: Client, topic: string, texts: readonly string[]): Promise<void> {
  const producer = client.producer(topic);
  for (const text of texts) await producer.send(text);
  await producer.close();
}

/** Publishes one more message, and returns what the subscription gets before it. */
async function drain(client: Client, topic: string, subscription: string): Promise<string[]> {
  await send(client, topic, ['end']);
  const consumer = client.consumer(topic, subscription);
  const texts: string[] = [];
  for (;;) {
    const message = await consumer.receive();
    message.ack();
    if (message.text === 'end') break;
    texts.push(message.text);
  }
  await consumer.close();
  return texts;
}

const pathOf = (topic: string) => `persistent/public/default/${topic}`;
const ledgersOf = async (client: Client, topic: string) =>
  ((await client.admin.get(`${pathOf(topic)}/internalStats`)) as { ledgers: { ledgerId: number }[] }).ledgers.map(({ ledgerId }) => ledgerId);
const textOf = (url: string) =>
  fetch(url).then(
    (response) => response.text(),
    () => '',
  );

function hasRecordCopies(bookieData: string, ledgerIds: readonly number[]): boolean {
  const copies = readFileSync(join(bookieData, 'ledgers', 'METADATA'), 'utf8');
  return ledgerIds.every((ledgerId) => copies.includes(`[${ledgerId},"`));
}

function start(t: Test, words: readonly string[]): Daybook {
  const daybook = new Daybook(words);
  t.teardown(async () => {
    const { code, errors } = await daybook.end('SIGKILL');
    if (!t.passing()) console.error(`${words[0]} (exit code ${code}) logged:\n${errors.split('\n').slice(-18).join('\n')}`);
  });
  return daybook;
}

t.test('ZooKeeper is rolled back under running processes', { skip: withoutZooKeeper, timeout: 240_000 }, async (t) => {
  const zookeeper = await ZooKeeperServer.start();
  t.teardown(() => zookeeper.stop());
  const metadata = `zk://${zookeeper.address}/daybook`;
  const port = await freePort();
  const httpPort = await freePort();
  const backup = temporaryFolder(t);
  const common = ['--metadata', metadata, ...set({ metadataSessionTimeoutMs: 4_000 })];
  const broker = start(t, ['broker', ...common, '--port', `${port}`, ...set({ brokerServicePort: -1 }), ...smallLedgers, ...oneReplica]);
  const readiness = () => textOf(`http://127.0.0.1:${port}/readyz`);
  await until(async () => /holds no cluster/.test(await readiness()), 'a broker does not found a cluster');
  const bookieData = temporaryFolder(t);
  const bookieWords = ['bookie', ...common, '--data', bookieData, '--port', '0', '--http-port', `${httpPort}`];
  const bookie = start(t, [...bookieWords, ...set({ gcWaitTime: 1_000, autoRecoveryDaemonEnabled: true })]);
  await bookie.printed(/is ready/);
  await broker.printed(/is ready/);
  const client = new Client(`http://127.0.0.1:${port}`);
  t.teardown(() => client.close());
  for (const topic of ['waiting', 'consumed']) await client.admin.put(`${pathOf(topic)}/subscription/main`);
  await send(client, 'waiting', numbered('old', 7));
  await send(client, 'consumed', numbered('old', 12));
  const [collected] = await ledgersOf(client, 'consumed');
  const files = join(zookeeper.dataDirectory, 'data', 'version-2');
  cpSync(files, backup, { recursive: true });

  await drain(client, 'consumed', 'main');
  await client.admin.put(`${pathOf('consumed')}/unload`);
  await send(client, 'consumed', ['new']);
  await send(client, 'waiting', numbered('new', 12));
  await client.admin.put('namespaces/public/later');
  await client.admin.put('persistent/public/later/created/subscription/main');
  await send(client, 'persistent://public/later/created', numbered('new', 3));
  const held = async () => (JSON.parse(await textOf(`http://127.0.0.1:${httpPort}/api/v1/bookie/ledgers`)) as { ledgers: number[] }).ledgers;
  await until(async () => !(await held()).includes(collected as number), 'the consumed ledger is collected');
  const idMax = Math.max(...(await held()));
  const latest = temporaryFolder(t);
  const restore = async (copy: string, saveTo?: string): Promise<void> => {
    await zookeeper.kill9();
    if (saveTo !== undefined) cpSync(files, saveTo, { recursive: true });
    rmSync(files, { recursive: true });
    cpSync(copy, files, { recursive: true });
    await zookeeper.restart();
  };
  await restore(backup, latest);
  await until(async () => /reconcile/.test(await readiness()), 'the broker stops');
  await restore(latest);
  await until(async () => broker.output.split('is ready').length > 2, 'the broker resumes on the latest metadata');
  await send(client, 'waiting', ['resumed']);
  // A bookie copies a ledger's record shortly after its creation, and cannot once ZooKeeper is gone.
  const resumed = await ledgersOf(client, 'waiting');
  await until(() => hasRecordCopies(bookieData, resumed.slice(-1)), 'the bookie has copied the record of the new ledger');
  await restore(backup);

  await until(async () => /daybook shell reconcile --dry-run/.test(await readiness()), 'the broker names the command');
  await until(async () => /^daybook_metadata_rolled_back 1$/m.test(await textOf(`http://127.0.0.1:${httpPort}/metrics`)));
  const [dryRun, run] = documented('Reconcile a cluster', (words) => runDaybook(words, { DAYBOOK_METADATA: metadata }));
  const planned = await dryRun?.();
  t.match(planned?.output, new RegExp(`^gone: ledger ${collected} of public/default/persistent/consumed, \\d+ entries$`, 'm'));
  t.match(planned?.output, /^namespace missing: run `daybook admin namespaces create public\/later`/m);
  t.match(await readiness(), /reconcile/, 'a dry run changes nothing');
  t.match(await runDaybook(['shell', 'reconcile', '-m', metadata, '--without', 'typo']), { code: 1, errors: /is not part of this cluster/ });
  const done = await run?.();
  const findings = (ended: Ended | undefined) => ended?.output.split('\n').filter((line) => /^(reattached|topic)/.test(line));
  t.match(done, { code: 0, output: /^Reconciled: /m });
  t.same(findings(done), findings(planned));

  t.same(await drain(client, 'waiting', 'main'), [...numbered('old', 7), ...numbered('new', 12), 'resumed']);
  const reattached = await ledgersOf(client, 'waiting');
  await client.admin.put(`${pathOf('waiting')}/unload`);
  await client.admin.post(`${pathOf('waiting')}/trim`);
  t.equal((await ledgersOf(client, 'waiting'))[0], reattached[0], 'the retention of the copy deletes nothing yet');
  t.equal(reattached[0], resumed[0]);
  t.equal((await drain(client, 'consumed', 'main')).at(-1), 'new');
  await client.admin.put('namespaces/public/later');
  t.same(await drain(client, 'persistent://public/later/created', 'recovered'), numbered('new', 3));
  t.ok(((await ledgersOf(client, 'waiting')).at(-1) as number) > idMax);
  await until(async () => /^auditor_ELECTED 1$/m.test(await textOf(`http://127.0.0.1:${httpPort}/metrics`)), 'autorecovery resumes');
  t.match(await run?.(), { code: 0, output: /nothing to reconcile/ });
  await client.close();
  t.match(await broker.end(), { code: 0 });
  t.match(await bookie.end(), { code: 0 });

  const elsewhere = bookieWords.with(2, `${metadata}-empty`);
  t.match(await runDaybook(elsewhere), { code: 1, errors: /its disks belong to cluster .+, but the metadata store is empty/ });
  t.match(await runDaybook(['shell', 'whatisinstanceid', '-m', `${metadata}-empty`]), { code: 1, errors: /there is no cluster/ });
});

for (const way of ['the command', 'acceptOlderMetadata']) {
  t.test(`standalone loses the tail of its metadata, and recovers with ${way}`, { timeout: 120_000 }, async (t) => {
    const data = temporaryFolder(t);
    const port = await freePort();
    const words = [
      'standalone',
      '--data',
      data,
      '--port',
      `${port}`,
      ...smallLedgers,
      ...set({ brokerServicePort: -1, gcWaitTime: 1_000, brokerDeduplicationEnabled: true }),
    ];
    const first = start(t, words);
    await first.printed(/is ready/);
    let client = new Client(`http://127.0.0.1:${port}`);
    t.teardown(() => client.close());
    const compact = async (topic: string, keys: string, value: number) => {
      await client.admin.post(`${pathOf(topic)}/compactionThreshold`, 1_000_000);
      const producer = client.producer(topic);
      for (const key of keys) await producer.send({ value }, { key });
      await client.admin.put(`${pathOf(topic)}/compaction`);
      await until(async () => ((await client.admin.get(`${pathOf(topic)}/compaction`)) as { status: string }).status === 'SUCCESS');
      await producer.close();
    };
    const tableOf = async (topic: string) => {
      const table = client.tableView<{ value: number }>(topic);
      await table.ready();
      return [...'abcdefghijklm'].map((key) => table.get(key)?.value ?? '-').join('');
    };
    await client.admin.put(`${pathOf('orders')}/subscription/main`);
    await send(client, 'orders', numbered('old', 3));
    for (const topic of ['prices', 'settled']) {
      await client.admin.put(pathOf(topic));
      await compact(topic, 'abcdefg', 1);
    }
    const log = join(data, 'metadata', readdirSync(join(data, 'metadata')).find((name) => name.startsWith('log-')) as string);
    const keptBytes = statSync(log).size;

    await compact('prices', 'ahijkl', 2);
    await client.admin.put(pathOf('created'));
    await compact('created', 'abcdefg', 2);
    for (const topic of ['prices', 'settled', 'created']) {
      await client.admin.put(`${pathOf(topic)}/unload`);
      await client.admin.post(`${pathOf(topic)}/trim`);
      t.equal((await ledgersOf(client, topic)).length, 1, `only the view of ${topic} has its messages`);
    }
    const producer = client.producer('orders');
    await client.transaction(async (tx) => void (await tx.send(producer, 'committed')));
    const aborted = client.transaction(async (tx) => {
      await tx.send(producer, 'aborted');
      throw new Error('abort');
    });
    await t.rejects(aborted, /abort/);
    await send(client, 'orders', numbered('new', 12));
    const collectionsCount = async () =>
      Number(/^daybook_bookie_gc_seconds_count (\d+)/m.exec(await textOf(`http://127.0.0.1:${port}/metrics`))?.[1]);
    const countBefore = await collectionsCount();
    await until(async () => (await collectionsCount()) >= countBefore + 3, 'the first view and the compacted messages are collected');
    await client.close();
    await first.end('SIGKILL');
    truncateSync(log, keptBytes);

    t.match(await runDaybook(words), { code: 1, errors: /older than the disks.+daybook shell reconcile/ });
    if (way === 'the command') {
      const [dryRun, run] = documented('Reconcile standalone', (words) => runDaybook(words.map((word) => (word === './data' ? data : word))));
      t.match(await dryRun?.(), { code: 0, output: /^reattached: ledger \d+ of public\/default\/persistent\/orders.+^Dry run: /ms });
      t.match(await runDaybook(words), { code: 1 }, 'a dry run accepts nothing');
      t.match(await run?.(), { code: 0, output: /^gone: ledger \d+ of public\/default\/persistent\/settled.+^Reconciled: /ms });
    }
    await start(t, [...words, ...set({ acceptOlderMetadata: way !== 'the command' })]).printed(/is ready/);
    client = new Client(`http://127.0.0.1:${port}`);
    const again = client.producer('orders');
    await client.transaction(async (tx) => void (await tx.send(again, 'later')));
    t.same(await drain(client, 'orders', 'main'), [...numbered('old', 3), 'committed', ...numbered('new', 12), 'later']);
    t.same([await tableOf('prices'), await tableOf('settled'), await tableOf('created')], ['211111122222-', '1111111------', '2222222------']);
    await compact('prices', 'm', 3);
    t.equal(await tableOf('prices'), '2111111222223');
  });
}

t.test('the metadata predates all transactions → aborted and open ones stay hidden, and the open one times out', { timeout: 120_000 }, async (t) => {
  const data = temporaryFolder(t);
  const port = await freePort();
  const words = ['standalone', '--data', data, '--port', `${port}`, ...set({ brokerServicePort: -1 }), ...noRetention];
  const first = start(t, words);
  await first.printed(/is ready/);
  let client = new Client(`http://127.0.0.1:${port}`);
  t.teardown(() => client.close());
  for (const topic of ['trimmed', 'open', 'recreated']) await client.admin.put(`${pathOf(topic)}/subscription/main`);
  await send(client, 'recreated', ['old']);
  await client.admin.post(`${pathOf('trimmed')}/compactionThreshold`, 1_000_000);
  const log = join(data, 'metadata', readdirSync(join(data, 'metadata')).find((name) => name.startsWith('log-')) as string);
  const keptBytes = statSync(log).size;

  await client.admin.delete(`${pathOf('recreated')}?force=true`);
  await client.admin.put(`${pathOf('recreated')}/subscription/main`);
  await client.transaction((tx) => tx.send(client.producer('recreated'), 'new'));
  await send(client, 'recreated', ['plain']);
  await client.admin.put(`${pathOf('recreated')}/unload`);
  await client.producer('trimmed').send('1', { key: 'a' });
  await client.admin.put(`${pathOf('trimmed')}/unload`);
  const producer = client.producer('trimmed');
  await producer.send('2', { key: 'b' });
  await t.rejects(
    client.transaction((tx) => tx.send(producer, 'aborted').then(() => Promise.reject(new Error('abort')))),
    /abort/,
  );
  await producer.close();
  await drain(client, 'trimmed', 'main');
  await client.admin.put(`${pathOf('trimmed')}/compaction`);
  await until(async () => (await client.admin.get(`${pathOf('trimmed')}/compaction`)).status === 'SUCCESS');
  await client.admin.put(`${pathOf('trimmed')}/unload`);
  await client.admin.post(`${pathOf('trimmed')}/trim`);
  await send(client, 'trimmed', ['plain']);
  // Unloading writes a checkpoint, and the next transaction a snapshot.
  await client.admin.put(`${pathOf('trimmed')}/unload`);
  await client.transaction((tx) => tx.send(client.producer('trimmed'), 'committed'));
  await new Promise((sent, failed) => {
    const neverEnds = (tx) => tx.send(client.producer('open'), 'open').then(() => new Promise(() => sent()));
    client.transaction(neverEnds, { timeoutMs: 8000 }).catch(failed);
  });
  await send(client, 'open', ['plain']);
  await send(client, 'newest', ['plain']);
  const newest = await ledgersOf(client, 'newest');
  await until(() => hasRecordCopies(data, newest), 'the bookie has copied the records');
  await first.end('SIGKILL');
  await client.close({ timeoutMs: 100 });
  truncateSync(log, keptBytes);

  await start(t, [...words, ...set({ acceptOlderMetadata: true })]).printed(/is ready/);
  client = new Client(`http://127.0.0.1:${port}`);
  const table = client.tableView('trimmed');
  await table.ready();
  t.same([table.get('a'), table.get('b')], [1, 2]);
  t.same(await drain(client, 'trimmed', 'main'), ['1', 'plain', 'committed']);
  t.same(await drain(client, 'recreated', 'main'), ['old', 'new', 'plain']);
  t.same(await drain(client, 'open', 'main'), ['plain']);
});
