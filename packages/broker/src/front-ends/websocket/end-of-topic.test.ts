import t from 'tap';
import { frontEndUnderTest, rest, TestClient } from '../shared/testing/front-end-under-test.ts';

t.test('terminated over REST → an open producer is told with each message, a new one with 503, consumers read on to the end', async (t) => {
  const { base } = await frontEndUnderTest(t);
  const path = 'persistent/public/default/t';
  const consumer = await TestClient.open(base, `consumer/${path}/s?receiverQueueSize=1`);
  const producer = await TestClient.open(base, `producer/${path}`);
  for (const payload of ['YQ==', 'Yg==']) producer.send({ payload });
  await producer.take(2);
  const terminate = () => rest(base, 'POST', `/admin/v2/${path}/terminate`);
  const { status, json } = await terminate();
  t.match([status, json], [200, { entryId: 1, partitionIndex: -1, batchIndex: -1, batchSize: 0 }]);
  t.same((await terminate()).json, json);
  producer.send({ payload: 'Yw==', context: 'late' });
  t.match(await producer.take(1), [{ result: 'send-error:8', context: 'late', errorMsg: /was terminated/ }]);
  t.match(await TestClient.open(base, `producer/${path}`).catch((error: unknown) => error), { status: 503, body: /was terminated/ });

  const isEnd = async () => {
    consumer.send({ type: 'isEndOfTopic' });
    return (await consumer.take(1))[0];
  };
  const [first] = await consumer.take(1);
  t.same(await isEnd(), { endOfTopic: false });
  consumer.send({ messageId: first?.messageId });
  t.match(await consumer.take(1), [{ payload: 'Yg==' }]);
  t.same(await isEnd(), { endOfTopic: true });

  t.equal((await rest(base, 'POST', '/admin/v2/persistent/public/default/none/terminate')).status, 404);
  t.equal((await rest(base, 'POST', '/admin/v2/persistent/public/default/__change_events/terminate')).status, 405);
});
