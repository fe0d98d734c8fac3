import t from 'tap';
import { take, textsOf, topics } from './two-brokers.ts';
import { securedBrokers, userToken } from './users.ts';

const wide = "key IN ('a', 'b')";

for (const [name, filters] of Object.entries({ misspelt: ["key = 'typo'"], narrower: [wide, "key = 'a'"] })) {
  t.test(`a ${name} token, and then the right one → no unconsumed message is lost`, async (t) => {
    const { root, admin, clientOf } = await securedBrokers(t);
    const consumerWith = async (filter: string) =>
      clientOf(await userToken('ann', [{ topic: 't', actions: ['consume'], subscriptions: ['s'], filter }])).consumer('t', 's', {
        start: 'earliest',
      });
    const producer = root.producer('t');
    for (const key of ['b', 'c', 'a', 'c']) await producer.send(key, { key });
    for (const filter of filters) {
      const consumer = await consumerWith(filter);
      if (filter.includes("'a'")) await take(1, consumer);
      await admin.get(`${topics}/t/stats`);
      await consumer.close();
    }
    t.same(textsOf(await take(2, await consumerWith(wide))), ['b', 'a']);
  });
}
