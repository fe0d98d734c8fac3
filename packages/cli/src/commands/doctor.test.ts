import { createServer } from 'node:http';
import { Client } from '@daybook/client';
import { clusterErrors } from '@daybook/metadata';
import { silentLogger } from '@daybook/runtime';
import { RealClock } from '@daybook/runtime/real';
import { freePort } from '@daybook/runtime/testing';
import t from 'tap';
import { WaitingRoom } from '../servers/waiting-room.ts';
import { Daybook, runDaybook, temporaryFolder } from '../testing/run-daybook.ts';

const doctor = (url: string, ...words: string[]) => runDaybook(['doctor', '--url', url, ...words]);

t.test('doctor on a standalone → its exit code follows the worst problem, also after kill -9, and names stay text', async (t) => {
  const data = temporaryFolder(t);
  const port = await freePort();
  const url = `http://127.0.0.1:${port}`;
  const start = async (): Promise<Daybook> => {
    const server = new Daybook(['standalone', '--data', data, '--port', String(port), '--set', `brokerServicePort=${await freePort()}`]);
    t.teardown(() => server.end('SIGKILL'));
    await server.printed(/\/console/);
    return server;
  };
  const server = await start();
  t.match(await doctor(url), { code: 0, output: /^No problems found\.\n$/ });
  const client = new Client(url);
  const name = 'red\u001b[31m\nline';
  await client.admin.put(`persistent/public/default/orders/subscription/${encodeURIComponent(name)}`, 'earliest');
  await client.producer('orders').sendAll(['a', 'b', 'c']);
  const warned = await doctor(url, '--min-age', '0');
  t.match(warned, {
    code: 3,
    output: /^WARNING +Subscription red\S+ of public\/default\/orders has no consumers: 3 messages wait \(for \d+ s\)\n +Cause: /,
  });
  t.notOk(warned.output.includes('\u001b'));
  await client.admin.post('namespaces/public/default/backlogQuota', { limitSize: 1, limitTime: -1, policy: 'producer_exception' });
  await client.close();
  await server.end('SIGKILL');
  t.match(await doctor(url), { code: 1, output: /^$/, errors: url });

  await start();
  const { code, output } = await doctor(url, '--json', '--min-age', '0');
  t.equal(code, 4);
  t.match(JSON.parse(output).problems, [{ kind: 'backlog-quota' }, { kind: 'no-consumers', subject: { subscription: name } }]);
  t.match(await (await fetch(`${url}/metrics`)).text(), /^daybook_topics 0$/m);
  t.match(await doctor(url, '--max', '0'), { code: 2, errors: '--max 0' });
});

t.test('doctor on a broker that waits after a metadata rollback → names that problem', async (t) => {
  const port = await freePort();
  const room = new WaitingRoom({ host: '127.0.0.1', port, clock: new RealClock(), logger: silentLogger });
  t.teardown(() => room.close());
  await room.waitFor(clusterErrors.METADATA_OLDER('a bookie has newer ledgers'));
  t.match(await doctor(`http://127.0.0.1:${port}`), { code: 4, output: /rolled back.*newer ledgers.*reconcile --dry-run.*incomplete/s });
});

t.test('doctor with an incomplete report, or on another server → exit code 1', async (t) => {
  const port = await freePort();
  const answers: [number, object][] = [
    [200, { atMs: 0, scope: 'cluster', problems: [], omittedCount: 0, incomplete: ['broker b: silent'] }],
    [404, { reason: 'Not Found' }],
  ];
  const server = createServer((_, response) => {
    const [status = 500, body] = answers.shift() ?? [];
    response.writeHead(status).end(JSON.stringify(body));
  }).listen(port, '127.0.0.1');
  t.teardown(() => server.close());
  t.match(await doctor(`http://127.0.0.1:${port}`), { code: 1, output: 'but the check is incomplete:\n  broker b: silent' });
  t.match(await doctor(`http://127.0.0.1:${port}`), { code: 1, errors: 'not a Daybook broker' });
});

t.test('doctor → a printed command reaches the same cluster without showing a token, and scaling decisions are listed', async (t) => {
  const problem = (command: string) => ({ severity: 'info', summary: 's', cause: 'c', since: null, remedy: { text: 't', command } });
  const problems = ['daybook admin bookies', 'daybook autorecovery --metadata zk://z/p'].map(problem);
  const decisions = [{ atMs: 0, from: 3, to: 6, reason: 'disks fill' }];
  const scaling = { mode: 'apply', replicas: 6, desired: 6, reason: 'enough', daysUntilFull: 12.3, decisions };
  const report = JSON.stringify({ atMs: 300_000, scope: 'cluster', problems, omittedCount: 0, incomplete: [], scaling });
  const port = await freePort();
  const server = createServer((_, response) => response.setHeader('content-type', 'application/json').end(report)).listen(port, '127.0.0.1');
  t.teardown(() => server.close());
  const url = `http://127.0.0.1:${port}`;
  const { output } = await doctor(url, '--token', 'secret');
  t.match(output, `Run:    DAYBOOK_URL=${url} daybook admin bookies\n`);
  t.match(output, 'Run:    daybook autorecovery --metadata zk://z/p\n');
  t.match(output, /6 bookies, 6 desired\n +Reason: enough\n +Full: +in 12 days.*\n +5 min ago, 3 to 6: disks fill\n/);
  const file = `${t.testdir({ 'my token': 'secret' })}/my token`;
  t.match((await doctor(url, `--token=file:${file}`)).output, `DAYBOOK_TOKEN='file:${file}' daybook admin bookies`);
});
