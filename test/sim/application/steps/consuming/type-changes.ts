import { defineCheck } from '../../checks.ts';
import type { StepKind } from '../../program.ts';
import { types } from './consume.ts';
import { type Stage, sceneKind } from './scenes.ts';

/* A deployment changes a subscription's type while the old worker has unfinished jobs. */

const isHandedOver = defineCheck(
  'type-change',
  'reference/jobs.md',
  'If a consumer of another subscription type connects meanwhile, it waits for that time too, and then gets the jobs.',
);

type Type = (typeof types)[number];

/** When the old worker dies, it has failed `bob1`, and has received or prefetched the other jobs without acknowledging them. */
function change(before: Type, after: Type): (stage: Stage) => Promise<void> {
  return async (stage) => {
    const { world, client, topic } = stage;
    const send = (texts: string[]): Promise<unknown> =>
      Promise.all(texts.map((text) => client.producer(topic.name).send(text, { key: text.slice(0, 3) })));
    await send(['ann1', 'ann2', 'bob1', 'bob2']);
    const device = world.device(`old-${topic.tenant}`);
    const options = { type: before, start: 'earliest', ackTimeoutMs: 60_000, retryDelayMs: 1500 } as const;
    const old = device.client({ token: world.serviceToken(topic.tenant) }).consumer(topic.name, 'billing', options);
    let message = await old.receive();
    while (message.text !== 'bob1') message = await old.receive();
    message.nack();
    await world.clock.sleep(500);
    device.kill();
    await send(['ann3', 'bob3']);
    const next = await world.persist(
      async () => await stage.consumer({ type: after }),
      ({ message }) => message.includes('409'),
    );
    const receiveAll = async (): Promise<string[]> => {
      await world.clock.sleep(10_000);
      const texts = await stage.drain(next);
      const ann = texts.filter((text) => text.startsWith('ann'));
      const bob = texts.filter((text) => text.startsWith('bob'));
      // A failure under `Shared` does not hold back its key.
      if (before === 'Shared') bob.sort();
      return after === 'Shared' ? texts.sort() : [...ann, ...bob];
    };
    await stage.expect(isHandedOver, `a change from ${before} to ${after}`, receiveAll, 'ann1,ann2,ann3,bob1,bob2,bob3');
  };
}

const pairs = types.flatMap((before) => types.filter((after) => after !== before).map((after) => [before, after] as const));

export const typeChange: StepKind = sceneKind(
  'type-change',
  0.2,
  Object.fromEntries(pairs.map(([before, after]) => [`from ${before} to ${after}`, change(before, after)])),
);
