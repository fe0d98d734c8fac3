import { frontEndUnderTest } from '@daybook/broker/front-end/testing';
import { Client } from '@daybook/client';
import t from 'tap';
import { runDaybook } from '../../testing/run-daybook.ts';

t.test('admin dead-letters: status, list and redrive → all move once, and a skipped message fails the command', async (t) => {
  const url = `http://${(await frontEndUnderTest(t)).base}`;
  const client = new Client(url);
  t.teardown(() => client.close());
  const run = (word: string) => runDaybook(['admin', 'dead-letters', word, 'orders-billing-DLQ', '-u', url]);
  await client.admin.put('persistent/public/default/orders');
  const producer = client.producer('orders-billing-DLQ', { isBatching: false });
  await producer.sendAll(Array(150).fill('m'), { properties: { REAL_TOPIC: 'persistent://public/default/orders' } });
  t.match(await run('status'), { code: 0, output: /^150 pending\n$/ });
  t.match(await run('redrive'), { code: 0, output: '0 pending; redrive finished: 150 moved, 0 skipped' });
  await producer.send('no origin', { properties: { FAILURE_REASON: 'card\ndeclined\u001b[2J' } });
  t.match(await run('list'), { code: 0, output: /reason\n.* card\S+declined\\\S+2J\n/ });
  t.match(await run('redrive'), { code: 1, output: /0 moved, 1 skipped.*REAL_TOPIC/ });
  t.match(await client.admin.get('persistent/public/default/orders/stats'), { msgInCounter: 150 });
});
