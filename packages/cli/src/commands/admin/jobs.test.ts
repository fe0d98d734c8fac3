import { frontEndUnderTest } from '@daybook/broker/front-end/testing';
import { Client } from '@daybook/client';
import t from 'tap';
import { runDaybook } from '../../testing/run-daybook.ts';

t.test('admin jobs: list and cancel take the ids of the client library', async (t) => {
  const url = `http://${(await frontEndUnderTest(t)).base}`;
  const client = new Client(url);
  t.teardown(() => client.close());
  const run = (word: string, ...more: string[]) => runDaybook(['admin', 'jobs', word, 'orders', 'billing', ...more, '-u', url]);
  await client.admin.put('persistent/public/default/orders/partitions', 2);
  await client.admin.put('persistent/public/default/orders/subscription/billing', 'earliest');
  const producer = client.producer('orders');
  const [first, second] = await Promise.all([producer.send('a', { key: 'ann' }), producer.send('b', { key: 'ann' })]);
  const later = await producer.send('c', { key: 'b\u001b[2Job', deliverAfterMs: 3_600_000, idempotencyKey: 'c' });
  const { output } = await run('list', '--state', 'delayed');
  t.match(
    output,
    /^0 running, 0 retrying, 2 waiting, 1 delayed, 0 dead, 0 cancelled\n\nid +state +key +failures +time +consumer +payload +reason\n\S+ +delayed +b\\\S+ +0 +2\S+Z +- +c +-\n$/,
  );
  t.same(
    JSON.parse((await run('list', '--json')).output).jobs.map(({ id }) => id),
    [first, second, later],
  );
  const [, after = ''] = /--after (\S+)\n$/.exec((await run('list', '--search', 'ANN', '-n', '1')).output) ?? [];
  t.match(JSON.parse((await run('list', '--search', 'ANN', '--after', after, '--json')).output), {
    jobs: [{ id: second, text: 'b' }],
    next: undefined,
  });
  t.match(await run('cancel', second), { code: 0, output: /^cancelled a waiting job\n$/ });
  t.match(await run('cancel', second), { code: 0, output: /^the job was already cancelled\n$/ });
  t.match(await run('cancel', '999999:0'), { code: 1 });

  const duplicate = await producer.send('c', { key: 'b\u001b[2Job', idempotencyKey: 'c' });
  t.same([duplicate.duplicate, await client.cancel('orders', 'billing', duplicate)], [true, 'waiting']);
  const job = await client.consumer('orders', 'billing', { type: 'Shared' }).receive();
  t.same([job.id, await client.cancel('orders', 'billing', job.id)], [first, 'running']);
  await t.rejects(client.cancel('orders', '', first), { code: 'BAD_ARGUMENT' });
  await t.rejects(client.cancel('orders', 'nobody', first), { code: 'REFUSED', status: 404 });
});
