import { frontEndUnderTest, rest } from '@daybook/broker/front-end/testing';
import { Client } from '@daybook/client';
import { until } from '@daybook/runtime/testing';
import t from 'tap';

const path = '/admin/v2/persistent/public/default/t';

t.test('a delay beyond the range of Date → the statistics, the diagnosis and the lists still respond', async (t) => {
  const { base } = await frontEndUnderTest(t);
  const client = new Client(`http://${base}`);
  t.teardown(() => client.close());
  await client.consumer('t', 's', { type: 'Shared' });
  await client.producer('t').send('some day', { deliverAfterMs: 9e15 });
  await until(async () => {
    const { status, text } = await rest(base, 'GET', `${path}/explain`);
    return status !== 200 || text.includes('delayed by their producer');
  });
  t.match((await rest(base, 'GET', `${path}/explain`)).text, /until \+\d{6}-/);
  const others = ['/metrics', '/admin/v2/broker-stats/cluster/problems'];
  for (const url of [...others, ...['stats', 'subscription/s/jobs', 'subscription/s/position/1'].map((part) => `${path}/${part}`)]) {
    t.equal((await rest(base, 'GET', url)).status, 200, url);
  }
});
