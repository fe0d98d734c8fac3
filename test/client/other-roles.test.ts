import { tokenOf } from '@daybook/broker/front-end/testing';
import t, { type Test } from 'tap';
import { namespace, numbers, take, textsOf, topics } from './two-brokers.ts';
import { securedBrokers, statusOf } from './users.ts';

const scalable = 'scalable/public/default/t';

async function setUp(t: Test, shape: string) {
  const { root, admin, clientOf } = await securedBrokers(t);
  await admin.put(shape === 'scalable' ? scalable : `${topics}/t${shape === 'plain' ? '' : '/partitions'}`, shape === 'partitioned' ? 2 : undefined);
  const roleOf = async (role: string) => {
    await admin.post(`${namespace}/permissions/${role}`, ['produce', 'consume']);
    return clientOf(await tokenOf(role));
  };
  return { root, admin, billing: await roleOf('billing'), reports: await roleOf('reports') };
}

for (const shape of ['plain', 'partitioned', 'scalable']) {
  t.test(`${shape}: a subscription that a role has not used → cannot be cleared, reset or deleted, and keeps its jobs`, async (t) => {
    const { root, admin, billing, reports } = await setUp(t, shape);
    const pathOf = (name: string): string => (shape === 'scalable' ? `${scalable}/subscriptions/${name}` : `${topics}/t/subscription/${name}`);
    const [clear, ...others] = shape === 'scalable' ? ['skip-all', 'seek?timestamp=1'] : ['skip_all', 'resetcursor/1', 'expireMessages/0', 'skip/1'];
    for (const name of ['consumed', 'unused', 'reports']) await admin.put(pathOf(name));
    await billing.admin.put(pathOf('created'));
    await (await billing.consumer('t', 'consumed')).close();
    const id = await root.producer('t').send('order');
    await admin.put(`${namespace}/unload`);

    for (const name of ['consumed', 'created', 'unused']) {
      for (const change of [clear, ...others]) t.equal(await statusOf(reports.admin.post(`${pathOf(name)}/${change}`)), 403, `${name}: ${change}`);
      await t.rejects(reports.cancel('t', name, id), { status: 403 });
      await t.rejects(reports.admin.delete(pathOf(name)), { status: 403, message: /"reports" has neither created nor consumed/ });
    }
    t.equal(await statusOf(reports.admin.post(`${topics}/missing/subscription/s/skip_all`)), 404);
    const second = await reports.consumer('t', 'consumed');
    t.same(textsOf(await take(1, second)), ['order'], 'a second role may consume');
    await second.close();
    const allowed = [
      [reports, 'consumed'],
      [reports, 'reports'],
      [billing, 'created'],
      [root, 'created'],
    ] as const;
    for (const [client, name] of allowed) t.equal(await statusOf(client.admin.post(`${pathOf(name)}/${clear}`)), 200, name);
    await admin.post(`${namespace}/permissions/subscription/created`, ['reports']);
    t.equal(await statusOf(reports.admin.post(`${pathOf('created')}/${clear}`)), 200, 'granted');
  });

  t.test(`${shape}: a claimed sender → removed, on every front end and in batches`, async (t) => {
    const { root, billing } = await setUp(t, shape);
    const properties = { 'daybook.sender': 'root', 'daybook.originalSender': 'root', own: 'daybook.sender' };
    const consumer = await root.consumer('t', 's');
    const producer = await billing.producer('t');
    await producer.send('alone', { properties });
    await Promise.all(numbers(50).map((text) => producer.send(text, { properties })));
    await billing.admin.call('POST', `/topics/${topics}/t`, { messages: [{ payload: 'x', properties }] });
    const seen = (await take(52, consumer)).map((message) => JSON.stringify(message.properties));
    t.same(new Set(seen), new Set(['{"own":"daybook.sender"}']));
  });
}
