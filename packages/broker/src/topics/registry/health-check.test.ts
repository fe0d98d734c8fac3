import { EventQueue, SimClock, SimRandom } from '@daybook/runtime/sim';
import t from 'tap';
import { ClusterWorld } from '../../cluster/ownership/testing/cluster-world.ts';
import { HealthCheck } from './health-check.ts';

t.test('health check: nothing comes back → an error after five seconds, and the next one tries again', async (t) => {
  const queue = new EventQueue({ seed: 1 });
  const loads: string[] = [];
  const check = new HealthCheck({
    brokerId: 'b:1',
    clock: new SimClock(queue),
    random: new SimRandom(1),
    topics: {
      load: (name) => {
        loads.push(name.full);
        return new Promise(() => {});
      },
    },
  });
  const first = check.run();
  t.equal(check.run(), first);
  await t.rejects(queue.complete(first), { code: 'TOPIC_UNAVAILABLE', message: /not stored and read back within 5000 ms/ });
  t.equal(queue.nowMs, 5000);
  await t.rejects(queue.complete(check.run()));
  t.same(loads, ['persistent://pulsar/b:1/healthcheck', 'persistent://pulsar/b:1/healthcheck']);
});

t.test('a broker passes its health check with every form of address', async (t) => {
  const world = new ClusterWorld();
  for (const brokerId of ['b-0.brokers.svc:8080', '10.0.0.1:8080', '[fd00::1]:8080', '[fd00::]:8080', '[::ffff:10.0.0.2]:8080']) {
    const { broker } = await world.broker(brokerId);
    await t.resolves(world.complete(broker.checkHealth()), brokerId);
    const [{ name }] = broker.topics.loaded();
    t.has(await world.complete(world.brokers[0].broker.owner(name)), { brokerId });
  }
});
