import { frontEndUnderTest } from '@daybook/broker/front-end/testing';
import { Client, type ClientError, type ConnectionEvent, type TableChange, type TableView } from '@daybook/client';
import { until } from '@daybook/runtime/testing';
import t, { type Test } from 'tap';
import { TcpProxy } from '../chaos/tcp-proxy.ts';

async function started(t: Test) {
  const { base } = await frontEndUnderTest(t);
  const proxy = await TcpProxy.start(() => Number(base.split(':')[1]));
  const client = new Client(`http://${base}`);
  /** Why its connections ended. */
  const ends: (number | undefined)[] = [];
  const onConnection = ({ kind, error }: ConnectionEvent) => kind === 'lost' && ends.push((error as ClientError).status);
  const behindProxy = new Client({ url: `http://127.0.0.1:${proxy.port}`, onConnection });
  t.teardown(() => proxy.close());
  t.teardown(() => Promise.all([client, behindProxy].map((one) => one.close({ timeoutMs: 100 }))));
  const producer = client.producer('prices');
  const put = (key: string, value: unknown) => producer.send(value === undefined ? '' : JSON.stringify(value), { key });
  const compact = async () => {
    const path = 'persistent/public/default/prices/compaction';
    await client.admin.put(path);
    while (((await client.admin.get(path)) as { status: string }).status === 'RUNNING') await new Promise((resolve) => setTimeout(resolve, 5));
    t.match(await client.admin.get(path), { status: 'SUCCESS' });
  };
  return { client, behindProxy, ends, proxy, producer, put, compact };
}

const sorted = <T>(view: TableView<T>) => [...view].sort(([a], [b]) => (a < b ? -1 : 1));

async function take<T>(count: number, changes: AsyncIterableIterator<TableChange<T>>): Promise<unknown[]> {
  const taken: unknown[] = [];
  while (taken.length < count) {
    const { value } = await changes.next();
    taken.push([value?.key, value?.value]);
  }
  return taken;
}

t.test('table view → the newest value of each key, also where the last message was compacted away; then every change', async (t) => {
  const { client, producer, put, compact } = await started(t);
  await Promise.all([put('apple', 1), put('pear', 2), put('apple', 3), put('plum', 4), producer.send('no key'), put('plum', undefined)]);
  const before = client.tableView<number>('prices');
  t.throws(() => before.get('apple'), { code: 'BAD_ARGUMENT', message: /ready/ });
  await before.ready();
  await compact();
  const view = client.tableView<number>('prices');
  const first = view.changes();
  await view.ready();
  for (const one of [before, view]) t.same(sorted(one), Object.entries({ apple: 3, pear: 2 }));
  t.same(
    [view.size, view.has('pear'), view.has('plum'), view.get('plum'), [...view.keys()].length, [...view.values()].length],
    [2, true, false, undefined, 2, 2],
  );
  t.same((await take(2, first)).sort(), [
    ['apple', 3],
    ['pear', 2],
  ]);

  const changes = view.changes();
  await Promise.all([put('fig', 5), put('pear', 6), put('pear', 7), put('fig', undefined), put('unknown', undefined), put('last', 8)]);
  while (!view.has('last')) await first.next();
  t.same(
    await take(3, changes),
    [
      ['pear', 7],
      ['fig', undefined],
      ['last', 8],
    ],
    'who is slow gets the newest of each key',
  );
  await producer.send('{no JSON', { key: 'pear' });
  await t.rejects(take(1, changes), { code: 'BAD_VALUE', message: /is not valid JSON/ });
  t.throws(() => view.get('pear'), { code: 'BAD_VALUE' });
  await producer.send('{no JSON', { key: 'pear' });
  await put('last', 9);
  const { value: bad } = await changes.next();
  t.throws(() => bad?.value, { code: 'BAD_VALUE' }, 'only who looks at it: a loop goes on');
  t.same(await take(1, changes), [['last', 9]]);
  t.equal(view.get('last'), 9, 'others are not concerned');
  await client.close();
  t.equal(view.get('last'), 9);
  t.same(await changes.next(), { done: true, value: undefined });
  t.same(await view.changes().next(), { done: true, value: undefined });
});

t.test('table view: its connection breaks → it goes on where it was, and notices also what was deleted and compacted away meanwhile', async (t) => {
  const { client, behindProxy, proxy, put, compact } = await started(t);
  const topic = 'persistent/public/default/prices';
  const deliveredCount = async () => ((await client.admin.get(`${topic}/stats`)) as { msgOutCounter: number }).msgOutCounter;
  await Promise.all([put('a', 1), put('b', 1), put('c', 1)]);
  const view = behindProxy.tableView<number>('prices');
  await view.ready();
  const changes = view.changes();
  proxy.set('reset');
  await Promise.all([put('a', undefined), put('b', 2)]);
  await compact();
  t.equal(view.get('a'), 1, 'without a connection the last known values stay');
  proxy.set('none');
  t.same(await take(2, changes), [
    ['a', undefined],
    ['b', 2],
  ]);
  t.same(sorted(view), Object.entries({ b: 2, c: 1 }));
  t.equal(await deliveredCount(), 3 + 2, 'the others did not come again');

  proxy.set('reset');
  await put('b', undefined);
  await compact();
  await client.admin.put(`${topic}/unload`);
  await put('d', 4);
  await client.admin.post(`${topic}/trim`);
  proxy.set('none');
  t.same((await take(2, changes)).sort(), [
    ['b', undefined],
    ['d', 4],
  ]);
  t.same(sorted(view), Object.entries({ c: 1, d: 4 }), 'also where nothing is left of a deletion');
});

t.test('table view: its connection breaks → nothing comes again unless something is gone that it needs, or less is left of all', async (t) => {
  const { client, behindProxy, ends, proxy, producer, put, compact } = await started(t);
  const admin = 'persistent/public/default/prices';
  const deliveredCount = async () => ((await client.admin.get(`${admin}/stats`)) as { msgOutCounter: number }).msgOutCounter;
  const unload = async () => {
    await client.admin.put(`${admin}/unload`);
    await producer.ready();
    await client.admin.post(`${admin}/trim`);
  };
  const cut = async (meanwhile: () => Promise<unknown>) => {
    proxy.set('reset');
    await meanwhile();
    proxy.set('none');
  };
  await Promise.all([put('a', 1), put('a', 2), put('b', 2)]);
  const view = behindProxy.tableView<number>('prices');
  await view.ready();
  await cut(async () => {
    for (let i = 0; i < 100; i++) await put('c', i);
    await compact();
  });
  await until(() => view.get('c') === 99);
  t.same(sorted(view), Object.entries({ a: 2, b: 2, c: 99 }));
  t.equal(await deliveredCount(), 3 + 3, 'none of the hundred: three are left of all');
  t.same(ends.splice(0), [1006, 1013]);

  // Its messages are trimmed, and new ledgers made: it has had all of them.
  await cut(unload);
  await cut(unload);
  await put('d', 3);
  await until(() => view.has('d'));
  t.same(sorted(view), Object.entries({ a: 2, b: 2, c: 99, d: 3 }));
  t.equal(await deliveredCount(), 1);
  t.notOk(ends.includes(1013));
});

t.test('table view: its connection breaks while it reads the topic for the first time → it goes on; so does one of a single partition', async (t) => {
  const { client, behindProxy, proxy } = await started(t);
  const count = 20_000;
  await client.admin.put('persistent/public/default/large/partitions', 2);
  const producer = client.producer('large');
  await Promise.all(Array.from({ length: count }, (_, i) => producer.send({ i, text: 'x'.repeat(500) }, { key: `${i}` })));
  const deliveredCount = async () =>
    ((await client.admin.get('persistent/public/default/large/partitioned-stats')) as { msgOutCounter: number }).msgOutCounter;
  const cut = () => {
    proxy.set('reset');
    proxy.set('none');
  };
  const view = behindProxy.tableView<{ text: string }>('large');
  while ((await deliveredCount()) < count / 2);
  cut();
  await view.ready();
  t.equal(view.size, count);
  const once = await deliveredCount();
  t.ok(once < 1.3 * count, `${once} messages for ${count} rows`);

  const part = behindProxy.tableView('large-partition-1');
  await part.ready();
  const before = await deliveredCount();
  cut();
  const key = [...part.keys()][0] as string;
  await producer.send({ i: 1, text: 'changed' }, { key });
  await part.changes().next();
  while (view.get(key)?.text !== 'changed') await new Promise((resolve) => setTimeout(resolve, 5));
  t.equal(await deliveredCount(), before + 2, 'one for each view');
});

t.test('table views that begin at any moment, while the topic changes and is compacted again and again → all have the same in the end', async (t) => {
  const { client, producer, put, compact } = await started(t);
  await producer.ready();
  const expected = new Map<string, number>();
  const views: TableView<number>[] = [];
  for (let round = 0; round < 12; round++) {
    const changes = Array.from({ length: 300 }, (_, i) => {
      const key = `key-${Math.floor(Math.random() * 100)}`;
      const value = Math.random() < 0.4 ? undefined : round * 1_000 + i;
      if (value === undefined) expected.delete(key);
      else expected.set(key, value);
      return put(key, value);
    });
    views.push(client.tableView<number>('prices'));
    await Promise.all([...changes, compact()]);
  }
  expected.set('end', 1);
  await put('end', 1);
  for (const view of views) {
    const changes = view.changes();
    await view.ready();
    while (!view.has('end')) await changes.next();
    t.same(
      sorted(view),
      [...expected].sort(([a], [b]) => (a < b ? -1 : 1)),
    );
  }
});

t.test('table view of many keys in several partitions; of a topic that is deleted, or that nobody may read', async (t) => {
  const { client } = await started(t);
  await client.admin.put('persistent/public/default/many/partitions', 3);
  const producer = client.producer('many');
  await Promise.all(Array.from({ length: 10_000 }, (_, i) => producer.send({ i }, { key: `key-${i % 5_000}` })));
  const view = client.tableView<{ i: number }>('many');
  await view.ready();
  t.same([view.size, view.get('key-0'), view.get('key-4999')], [5_000, { i: 5_000 }, { i: 9_999 }]);
  const changes = view.changes();
  await client.admin.delete('persistent/public/default/many/partitions?force=true');
  await t.rejects(changes.next(), { code: 'CLOSED', status: 4404 });
  t.throws(() => view.get('key-0'), { code: 'CLOSED' });
  await t.rejects(client.tableView('none/none/t').ready(), { code: 'REFUSED', status: 404 });
  const closed = client.tableView('other');
  await closed.close();
  await t.rejects(closed.ready(), { code: 'CLOSED' });
});
