import { RealClock } from '@daybook/runtime/real';
import { rest, TestClient } from './front-end-under-test.ts';

const namespace = 'shop/production';
export const ordersTopic = `persistent://${namespace}/orders`;
export const stockTopic = `persistent://${namespace}/stock`;
export const lettersTopic = `persistent://${namespace}/orders-billing-DLQ`;

/** A shop's topics, with what there is to see in them: a backlog, holes, dead letters, partitions, and policies of each level. */
export async function openShop(base: string): Promise<{ close(): void }> {
  const set = async (method: string, path: string, body?: unknown) => {
    const { status, text } = await rest(base, method, `/admin/v2/${path}`, body === undefined ? undefined : JSON.stringify(body));
    if (status >= 300) throw new Error(`${method} ${path} → ${status} ${text}`);
  };
  await set('PUT', 'tenants/shop', { adminRoles: [], allowedClusters: ['standalone'] });
  await set('PUT', `namespaces/${namespace}`);
  await set('POST', `namespaces/${namespace}/retention`, { retentionTimeInMinutes: 1440, retentionSizeInMB: 2048 });
  for (const topic of ['orders', 'orders-billing-DLQ', 'payments', 'mails', 'stock']) await set('PUT', `persistent/${namespace}/${topic}`);
  await set('PUT', `persistent/${namespace}/clicks/partitions`, 3);
  await set('POST', `persistent/${namespace}/orders/messageTTL`, 604_800);
  await set('PUT', `persistent/${namespace}/orders-billing-DLQ/subscription/review`, 'earliest');
  for (const name of ['billing', 'warehouse', 'statistics']) await set('PUT', `persistent/${namespace}/orders/subscription/${name}`, 'earliest');
  const clients = [await billing(base), await statistics(base)];
  const producers = await Promise.all(
    ['orders', 'payments', 'mails', 'clicks'].map((topic) => TestClient.open(base, `producer/persistent/${namespace}/${topic}`)),
  );
  const clock = new RealClock();
  let number = 0;
  let isOpen = true;
  const sell = () => {
    if (!isOpen) return;
    for (const [index, producer] of producers.entries()) if (number % (index + 1) === 0) producer.send(order(number));
    number++;
    clock.after(number < 120 ? 0 : 40 + 30 * Math.sin(number / 40), sell);
  };
  sell();
  await producers[0]?.take(120);
  // Each time the topic goes on in a new ledger.
  for (let times = 0; times < 3; times++) await set('PUT', `persistent/${namespace}/orders/unload`);
  return {
    close: () => {
      isOpen = false;
      for (const { socket } of [...producers, ...clients]) socket.terminate();
    },
  };
}

function order(number: number): object {
  const customer = `customer-${(number * 7) % 23}`;
  const lines = [{ article: `A-${1000 + ((number * 13) % 90)}`, count: 1 + (number % 3), price: 19.9 }];
  const value = { orderId: 90071992547409930n + BigInt(number), customer, lines, isExpress: number % 5 === 0, note: null };
  const text = JSON.stringify(value, (_name, part) => (typeof part === 'bigint' ? `#${part}#` : part)).replaceAll(/"#(\d+)#"/g, '$1');
  return {
    payload: Buffer.from(text).toString('base64'),
    key: customer,
    properties: { source: number < 120 && number % 15 === 4 ? 'import' : number % 4 === 0 ? 'app' : 'web' },
  };
}

/** Acknowledges most, forgets some, and cannot work with others. */
async function billing(base: string): Promise<TestClient> {
  const query = 'subscriptionType=Shared&consumerName=billing-1&maxRedeliverCount=1&negativeAckRedeliveryDelay=0&receiverQueueSize=200';
  const client = await TestClient.open(base, `consumer/persistent/${namespace}/orders/billing?${query}`);
  let count = 0;
  client.socket.on('message', (data: Buffer) => {
    const { messageId, properties } = JSON.parse(data.toString('utf8')) as { messageId: string; properties: Record<string, string> };
    count++;
    if (properties.source === 'import') client.send({ type: 'negativeAcknowledge', messageId, reason: 'the card was declined' });
    else if (count > 1200 || count % 41 > 4) client.send({ messageId });
  });
  return client;
}

async function statistics(base: string): Promise<TestClient> {
  const client = await TestClient.open(
    base,
    `consumer/persistent/${namespace}/orders/statistics?subscriptionType=Failover&consumerName=statistics-1`,
  );
  client.socket.on('message', (data: Buffer) => client.send({ messageId: (JSON.parse(data.toString('utf8')) as { messageId: string }).messageId }));
  return client;
}
