import { defineCheck } from '../../checks.ts';
import { PulsarConsumer } from '../../machines/pulsar-consumer.ts';
import { signToken, superuser } from '../../machines/tokens.ts';
import type { StepKind } from '../../program.ts';
import { types } from '../consuming/consume.ts';
import { task } from './sandbox.ts';

const allArrive = defineCheck('python-lost', 'client.md', 'A subscription remembers what has been acknowledged.');
const comesBack = defineCheck('python-recreates', 'reference/rest-api.md', 'After a forced deletion, reconnecting clients would recreate the topic');

/** More than the receiver queues of both partitions hold until their first FLOW. */
const messagesCount = 1200;

const consumeAll: StepKind = task({
  name: 'consume-like-python',
  variants: types,
  share: 0.02,
  isBusy: true,
  text: "consumes as Pulsar's Python client does, and deletes the topic and the tenant under that consumer",
  async perform(sandbox, type) {
    const { world, name, path } = sandbox;
    // A scalable topic refuses this client.
    const changes = sandbox.takeChanges().map((change) => (change === 'convert' ? 'unload' : change));
    const device = world.device('python');
    const consumer = new PulsarConsumer(device, {
      addresses: world.brokers.map(({ address }) => address),
      token: signToken({ sub: superuser }),
      topic: `persistent://${name}`,
      subscription: 'billing',
      type: type as (typeof types)[number],
      isLikePython: true,
    });
    await consumer.ready();
    const owed = new Set<string>();
    const working = (async (): Promise<void> => {
      for (let message = await consumer.receive(); message !== undefined; message = await consumer.receive()) {
        // A change then finds batches of which only a part is acknowledged.
        if (owed.size % 50 === 0) await device.clock.sleep(500);
        owed.delete(message.text);
        message.ack();
      }
    })();
    const texts = Array.from({ length: messagesCount }, (_, index) => `job${index}`);
    for (const text of texts) owed.add(text);
    await Promise.all(texts.map((text, index) => sandbox.producer.send(text, { key: `key${index % 7}` })));
    for (const change of changes.slice(0, 2)) await sandbox.change(change);
    await sandbox.expect(allArrive, 'the number of messages that have not arrived', async () => owed.size, 0, 120_000);
    await sandbox.expectSubscriptions(['billing: 0, connected'], allArrive, 120_000);
    if (sandbox.shape === 'plain') {
      await sandbox.producer.close();
      await world.admin.delete(`${path}?force=true`);
      const look = (): Promise<unknown> => world.admin.get(`persistent/${sandbox.tenant}/own`);
      await sandbox.expect(comesBack, 'the topics after the deletion', look, [`persistent://${name}`], 60_000);
    }
    await sandbox.delete();
    await consumer.close();
    await working;
  },
});

export const consumeLikePython: StepKind = { ...consumeAll, shapes: ['plain', 'partitioned'] };
