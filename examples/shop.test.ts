import { once } from 'node:events';
import type { AddressInfo } from 'node:net';
import { Client } from '@daybook/client';
import { until } from '@daybook/runtime/testing';
import { startDaybook } from 'daybook/testing';
import t, { type Test } from 'tap';
import { createSubscriptions } from './shop/orders.ts';
import { startPayments } from './shop/payments.ts';
import { startShipping } from './shop/shipping.ts';
import { startWebShop } from './shop/web-shop.ts';
import { brokenPost } from './testing/broken-post.ts';

async function shop(t: Test) {
  const daybook = await startDaybook({ memory: true });
  t.teardown(() => daybook.close());
  const newClient = () => {
    const client = new Client(daybook.url);
    t.teardown(() => client.close());
    return client;
  };
  await createSubscriptions(newClient());
  const server = startWebShop(newClient()).listen(0, '127.0.0.1');
  t.teardown(() => server.close());
  await once(server, 'listening');
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/orders`;
  const order = async (customer: string, cents: number) => {
    const answer = await fetch(url, { method: 'POST', body: JSON.stringify({ customer, item: 'teapot', cents }) });
    t.equal(answer.status, 202);
    return ((await answer.json()) as { id: string }).id;
  };
  const becomes = (id: string, state: string) =>
    until(async () => (await (await fetch(`${url}/${id}`)).json()).state === state, `an order to be ${state}`);
  return { daybook, newClient, url, order, becomes };
}

t.test('shop: orders are paid and shipped once each, whatever comes twice, fails, or is down', async (t) => {
  const { daybook, newClient, url, order, becomes } = await shop(t);
  const charged: string[] = [];
  const known = new Map<string, boolean>();
  let isBankThere = false;
  const bank = {
    charge: async (customer: string, cents: number, key: string) => {
      if (!isBankThere) throw new Error('the bank does not answer');
      if (!known.has(key)) charged.push(customer);
      known.set(key, cents < 10_000);
      return known.get(key) as boolean;
    },
  };
  const sent: string[] = [];
  void startShipping(newClient(), ({ customer }) => sent.push(customer));

  await brokenPost(url);
  const early = await order('Ada', 1999);
  await becomes(early, 'ordered');
  await daybook.restart();
  await newClient().producer('orders').ready();
  await daybook.advance('1 minute');
  const noise = t.capture(console, 'error', () => {});
  void startPayments(newClient(), bank);
  daybook.failNext('delivery', { times: 4 });
  daybook.failNext('broker', { topic: 'orders' });
  const grace = await order('Grace', 500);
  const rich = await order('Karl', 50_000);
  isBankThere = true;
  await daybook.advance('1 minute');
  for (const id of [early, grace]) await becomes(id, 'shipped');
  await becomes(rich, 'declined');
  noise.restore();
  t.same(sent.toSorted(), ['Ada', 'Grace']);
  t.same(charged.toSorted(), ['Ada', 'Grace', 'Karl']);
  t.equal((await fetch(url, { method: 'POST', body: '{}' })).status, 400);
  t.equal((await fetch(`${url}/1`)).status, 404);
});
