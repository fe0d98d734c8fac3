import { once } from 'node:events';
import { connect, createServer } from 'node:net';
import { pipeline } from 'node:stream';
import { ZooKeeperServer } from '@daybook/metadata/local-zookeeper';
import { until, withoutZooKeeper } from '@daybook/runtime/testing';
import t from 'tap';
import { Daybook, runDaybook, temporaryFolder } from '../testing/run-daybook.ts';

const readyPattern = /Daybook bookie (\S+) is ready/;

t.test('daybook bookie: against a ZooKeeper server', { skip: withoutZooKeeper }, async (t) => {
  const zookeeper = await ZooKeeperServer.start();
  t.teardown(() => zookeeper.stop());
  const metadata = `zk://${zookeeper.address}/daybook`;
  const wordsFor = (folder: string): string[] => ['bookie', '--metadata', metadata, '--data', folder, '--port', '0', '--http-port', '0'];

  await t.test('bookie: started twice on its folder -> the same id, healthy and ready, ended by SIGTERM with 0', async (t) => {
    const folder = temporaryFolder(t);
    const ids: string[] = [];
    for (let round = 0; round < 2; round++) {
      const bookie = new Daybook(wordsFor(folder));
      ids.push(await bookie.printed(readyPattern));
      const base = await bookie.printed(/(http:\/\/[\d.]+:\d+)\/metrics/);
      for (const path of ['healthz', 'readyz', 'metrics']) t.equal((await fetch(`${base}/${path}`)).status, 200, path);
      t.equal((await bookie.end()).code, 0);
    }
    t.equal(ids[0], ids[1]);
  });

  await t.test('bookie: its autorecovery cannot reach ZooKeeper -> it keeps serving, and autorecovery starts later', async (t) => {
    let admittedCount = 1;
    const gate = createServer((client) => {
      if (admittedCount-- > 0) pipeline(client, connect(zookeeper.port, '127.0.0.1'), client, () => {});
      else client.destroy();
    }).listen(0, '127.0.0.1');
    t.teardown(() => gate.close());
    await once(gate, 'listening');
    const bookie = new Daybook([...wordsFor(temporaryFolder(t)), '--metadata', `zk://127.0.0.1:${gate.address().port}/gated`], {
      DAYBOOK_AUTO_RECOVERY_DAEMON_ENABLED: 'true',
      DAYBOOK_METADATA_START_TIMEOUT_MS: '0',
      DAYBOOK_METADATA_SESSION_TIMEOUT_MS: '5000',
    });
    t.teardown(() => bookie.end('SIGKILL'));
    await bookie.printed(readyPattern);
    await until(() => /retrying|fatal error/.test(bookie.errors), 'the attempt has failed');
    t.notMatch(bookie.errors, /fatal error/);
    admittedCount = Number.POSITIVE_INFINITY;
    await until(() => bookie.errors.includes("is now the cluster's auditor"), 'autorecovery runs');
    t.equal((await bookie.end()).code, 0);
  });

  await t.test('bookie: its folder is in use -> exit code 1, one line that says so', async (t) => {
    const folder = temporaryFolder(t);
    const first = new Daybook(wordsFor(folder));
    await first.printed(readyPattern);
    const { code, errors } = await runDaybook(wordsFor(folder));
    t.equal(code, 1);
    t.match(errors, /^daybook: .* is in use by another process: .*\n$/);
    await first.end();
  });

  await t.test('bookie: wiped and started under its old id -> refused, exit code 1', async (t) => {
    const first = new Daybook([...wordsFor(temporaryFolder(t)), '--bookie-id', 'wiped']);
    t.equal(await first.printed(readyPattern), 'wiped');
    await first.end();
    const { code, errors } = await runDaybook([...wordsFor(temporaryFolder(t)), '--bookie-id', 'wiped']);
    t.equal(code, 1);
    t.match(errors, /daybook: this bookie cannot start: /);
  });

  await t.test('bookie: settings name its folders -> journal and ledgers are there', async (t) => {
    const folder = temporaryFolder(t);
    const bookie = new Daybook(wordsFor(folder), {
      DAYBOOK_JOURNAL_DIRECTORIES: `${folder}/fast`,
      DAYBOOK_LEDGER_DIRECTORIES: `${folder}/big-1,${folder}/big-2`,
    });
    await bookie.printed(readyPattern);
    await bookie.end();
    const { readdirSync } = await import('node:fs');
    t.same(
      readdirSync(folder).filter((name) => /fast|big/.test(name)),
      ['big-1', 'big-2', 'fast'],
    );
  });
});
