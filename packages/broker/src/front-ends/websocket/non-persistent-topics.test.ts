import t from 'tap';
import { frontEndUnderTest, rest, TestClient, TestCluster } from '../shared/testing/front-end-under-test.ts';

const path = 'non-persistent/public/default/n';

t.test('non-persistent: to whoever has room now; the rest is dropped and counted, and publishing never waits', async (t) => {
  const cluster = new TestCluster();
  const a = await frontEndUnderTest(t, { cluster });
  const b = await frontEndUnderTest(t, { cluster });
  const producer = await TestClient.open(a.base, `producer/${path}`);
  producer.send({ payload: 'MA==' });
  t.match(await producer.take(1), [{ result: 'ok', messageId: 'CAAQADAA' }]);
  const slow = await TestClient.open(b.base, `consumer/${path}/slow?receiverQueueSize=2`);
  const reader = await TestClient.open(a.base, `reader/${path}`);
  for (let i = 1; i <= 5; i++) producer.send({ payload: 'MA==', context: String(i) });
  t.same(
    (await producer.take(5)).map(({ context }) => context),
    ['1', '2', '3', '4', '5'],
  );
  t.equal((await reader.take(5)).length, 5);
  const [first] = await slow.take(2);
  await slow.settled();
  t.equal(slow.frames.length, 0);
  const { json: stats } = await rest(b.base, 'GET', `/admin/v2/${path}/stats`);
  t.match(stats, { msgInCounter: 6, subscriptions: { slow: { unackedMessages: 2, msgOutCounter: 2 } } });
  t.ok((stats as { msgDropRate: number }).msgDropRate > 0);
  slow.send({ messageId: first?.messageId });
  await slow.settled();
  producer.send({ payload: 'MQ==' });
  t.match(await slow.take(1), [{ payload: 'MQ==' }]);
  t.same((await rest(b.base, 'GET', '/admin/v2/non-persistent/public/default')).json, ['non-persistent://public/default/n']);
  t.same((await rest(a.base, 'GET', '/admin/v2/persistent/public/default')).json, []);
});

t.test('non-persistent: what needs a log is refused, partitions work, and a forced deletion ends the sockets', async (t) => {
  const { base } = await frontEndUnderTest(t);
  const consumer = await TestClient.open(base, `consumer/${path}/s`);
  for (const [method, below, body, status] of [
    ['POST', 'terminate', undefined, 406],
    ['PUT', 'subscription/x', undefined, 400],
    ['POST', 'subscription/s/skip_all', undefined, 405],
    ['GET', 'lastMessageId', undefined, 405],
    ['GET', 'internalStats', undefined, 200],
    ['GET', 'subscriptions', undefined, 200],
    ['DELETE', '', undefined, 412],
    ['DELETE', '?force=true', undefined, 204],
  ] as const) {
    t.equal(
      (await rest(base, method, `/admin/v2/${path}${below.startsWith('?') || below === '' ? '' : '/'}${below}`, body)).status,
      status,
      `${method} ${below}`,
    );
  }
  t.equal((await consumer.end()).code, 4404);
  t.equal((await rest(base, 'PUT', '/admin/v2/non-persistent/public/default/np/partitions', '2')).status, 204);
  t.match(await rest(base, 'GET', '/admin/v2/non-persistent/public/default/np/partitions'), { json: { partitions: 2 } });
  const whole = await TestClient.open(base, 'consumer/non-persistent/public/default/np/s');
  const producer = await TestClient.open(base, 'producer/non-persistent/public/default/np?messageRoutingMode=RoundRobinPartition');
  for (let i = 0; i < 4; i++) producer.send({ payload: '' });
  t.equal((await whole.take(4)).length, 4);
  producer.socket.terminate();
  whole.socket.terminate();
  t.equal((await rest(base, 'DELETE', '/admin/v2/non-persistent/public/default/np/partitions?force=true')).status, 204);
});
