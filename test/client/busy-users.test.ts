import { EventEmitter, once } from 'node:events';
import { TestClient } from '@daybook/broker/front-end/testing';
import t from 'tap';
import { topics } from './two-brokers.ts';
import { securedBrokers, userToken } from './users.ts';

const permissions = [{ topic: 'public/default/*', actions: ['produce', 'consume'], subscriptions: ['s'] }];

async function start(t, limits = {}) {
  const brokers = await securedBrokers(t);
  for (const name of ['a', 'b', 'c']) await brokers.admin.put(`${topics}/${name}`);
  const token = await userToken('user', permissions, limits);
  return { ...brokers, token, open: (path) => TestClient.open(brokers.far.base, `${path}?token=${token}`) };
}

t.test('many frames of a user at once → they are handled in turns, and each is answered in order', async (t) => {
  const { open } = await start(t, { messagesPerSecond: 100_000 });
  const producer = await open(`producer/${topics}/a`);
  const contexts = Array.from({ length: 1000 }, (_, index) => String(index));
  for (const context of contexts) producer.send({ payload: '', context });
  t.same(
    (await producer.take(1000)).map(({ context }) => context),
    contexts,
  );
});

t.test('seeks and questions at once → each waits for the seek before it', async (t) => {
  const { open } = await start(t);
  const consumer = await open(`consumer/${topics}/a/s`);
  for (let count = 0; count < 20; count++) {
    consumer.send({ type: 'seek', messageId: 'latest' });
    consumer.send({ type: 'isEndOfTopic' });
  }
  const kinds = (await consumer.take(40)).map((frame) => Object.keys(frame)[0]);
  t.same(kinds, new Array(20).fill(['seek', 'endOfTopic']).flat());
});

for (const isMultiplexed of [true, false]) {
  t.test(
    `a consumer of a list, ${isMultiplexed ? 'on a shared' : 'on its own'} socket → each topic counts as a session until it closes`,
    async (t) => {
      const { clientOf, token } = await start(t, { sessions: 4 });
      const errors = new EventEmitter();
      const refusal = once(errors, 'failed');
      const client = clientOf(token, { isMultiplexed, onConnection: ({ kind, error }) => errors.emit(kind, error) });
      const first = await client.consumer(['a', 'b', 'c'], 's', { type: 'Shared' });
      const second = client.consumer(['a', 'b', 'c'], 's', { type: 'Shared' });
      t.match((await refusal)[0].message, /4 sessions/);
      await first.close();
      await t.resolves(second.ready(), 'the refused consumer keeps trying, and gets the slots');
    },
  );
}
