import { metadataErrors } from '@daybook/metadata';
import t from 'tap';
import { ClusterWorld, topicName } from '../cluster/ownership/testing/cluster-world.ts';
import { createSubscriptionIn } from '../testing/create-subscription.ts';

const name = topicName('orders');

t.test('a load fails at any metadata read, and the session is then lost → the next load can subscribe', async (t) => {
  for (let step = 1; ; step++) {
    const world = new ClusterWorld();
    const { broker, store } = await world.broker('a:8080');
    await world.settle();
    const get = store.get.bind(store);
    let stepsLeft = step;
    store.get = (path) => (--stepsLeft === 0 ? Promise.reject(metadataErrors.UNAVAILABLE('test')) : get(path));
    await world.complete(broker.topics.load(name, { create: true }).catch(() => {}));
    if (stepsLeft > 0) {
      t.ok(step > 3);
      return;
    }
    store.expire();
    await world.settle(15_000);
    await t.resolves(world.complete(createSubscriptionIn(broker.topics, name, 's', 'earliest')), `step ${step}`);
  }
});
