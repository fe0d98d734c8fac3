import { silentLogger } from '@daybook/runtime';
import t from 'tap';
import { logOptions, TopicWorld, testTopicName } from '../subscriptions/testing/topic-world.ts';
import { Coordinator } from './coordinator.ts';

const hour = 3_600_000;

t.test('a transaction → times out after its timeout, however the wall clock steps, also on a new coordinator', async (t) => {
  for (const [stepMs, isTakenOver] of [
    [-hour, false],
    [hour, false],
    [-hour, true],
  ]) {
    const world = await TopicWorld.open();
    const transactions = { rules: { openMax: 10, timeoutMaxMs: hour, isSuperuser: () => true } };
    const open = async () => {
      const ledgers = world.logsOfBroker();
      const log = await ledgers.open('public/default/persistent/coordinator', logOptions);
      return Coordinator.open({ clock: world.clock, logger: silentLogger, ledgers, transactions }, { name: testTopicName(), lose: () => {} }, log);
    };
    let coordinator = await world.complete(open());
    const id = await world.complete(coordinator.begin({ role: undefined, timeoutMs: 10_000 }));
    world.clock.jumpWall(stepMs);
    if (isTakenOver) coordinator = await world.complete(open());
    await world.advance(9000);
    await world.complete(coordinator.enlist({ id, role: undefined, topic: 'persistent://public/default/t' }));
    await world.advance(2000);
    t.equal((await coordinator.describe({ id, countMax: 1 })).transactions[0].outcome, 'aborted');
  }
});
