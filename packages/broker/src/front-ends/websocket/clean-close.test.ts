import t from 'tap';
import { frontEndUnderTest, rest, TestClient } from '../shared/testing/front-end-under-test.ts';

const topic = 'persistent/public/default/t';

t.test('a consumer leaves with a message → only a cut connection raises its count, directly, forwarded or across partitions', async (t) => {
  const first = await frontEndUnderTest(t);
  const second = await frontEndUnderTest(t, { cluster: first.cluster });
  await rest(first.base, 'PUT', `/admin/v2/${topic}/partitions`, '1');
  (await TestClient.open(first.base, `producer/${topic}`)).send({ payload: 'YQ==' });
  let cutsCount = 0;
  for (const { base } of [first, second]) {
    for (const path of [topic, `${topic}-partition-0`]) {
      for (const end of ['close', 'terminate', 'close'] as const) {
        const consumer = await TestClient.open(base, `consumer/${path}/s?subscriptionType=Shared&subscriptionInitialPosition=Earliest`);
        t.equal((await consumer.take(1))[0]?.redeliveryCount, cutsCount);
        consumer.socket[end]();
        if (end === 'terminate') cutsCount++;
      }
    }
  }
});
