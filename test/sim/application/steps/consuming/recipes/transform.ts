import type { Client, ConsumerMessage, ConsumerOptions } from '@daybook/client';
import { defineCheck } from '../../../checks.ts';
import type { Device } from '../../../machines/device.ts';
import { Topics } from '../../../model/topics.ts';
import type { StepKind, Tenant } from '../../../program.ts';
import { eventually, keepRunning, mayHaveLost, trySend } from './services.ts';

const exactlyOnce = defineCheck(
  'transform-once',
  'transactions.md',
  'A service that acknowledges its input and publishes its output in one transaction produces each result exactly once, even if it or a broker crashes.',
);

const variants = ['Exclusive', 'Failover', 'Shared', 'Key_Shared'] as const;
const troubles = ['none', 'throws', 'dies', 'outlasts the transaction', 'outlasts ackTimeoutMs'] as const;
const timeoutMs = 5000;

interface Transform {
  readonly tenant: Tenant;
  readonly variant: (typeof variants)[number];
  readonly name: string;
  /** Of the second transaction. */
  readonly trouble: (typeof troubles)[number];
  readonly pauseMs: number;
}

export const transform: StepKind<Transform> = {
  name: 'transform-workers',
  role: 'feature',
  variants,
  weight: 0.5,
  draw: ({ tenant, pick, name, earlier }) =>
    earlier(transform).length === 0
      ? { tenant, variant: pick(variants), name: name('bank'), trouble: pick(troubles), pauseMs: pick([0, 300, 1500]) }
      : undefined,
  async run(world, { tenant, variant, name, trouble, pauseMs }) {
    const begunMs = world.nowMs;
    const [input, output] = await Promise.all([world.part(Topics).add(tenant, `${name}-in`), world.part(Topics).add(tenant, `${name}-out`)]);
    let transactionsCount = 0;
    const handle = (client: Client, device: Device, message: ConsumerMessage): Promise<void> =>
      client.transaction(
        async (tx) => {
          const own = ++transactionsCount === 2 ? trouble : 'none';
          await tx.send(client.producer(output.name), message.text, { key: message.text });
          tx.ack(message);
          if (own === 'throws') throw new Error('the account is locked');
          if (own === 'dies') device.kill();
          if (own !== 'none') await device.clock.sleep(own === 'outlasts the transaction' ? 2 * timeoutMs : 3000);
        },
        { timeoutMs },
      );
    const options: ConsumerOptions = { type: variant, start: 'earliest', ...(trouble === 'outlasts ackTimeoutMs' && { ackTimeoutMs: 1000 }) };
    const serve = (client: Client, device: Device): Promise<void> =>
      client.consumer(input.name, 'bank', options).run((message) => handle(client, device, message), { concurrency: 2, onError: () => {} });
    const stops = (variant === 'Exclusive' ? ['A'] : ['A', 'B']).map((letter) => keepRunning(world, tenant, name + letter, serve));
    const results: string[] = [];
    const reader = world.operator.reader(output.name, { startAfter: 'earliest' });
    const collecting = (async () => {
      for await (const { text } of reader) results.push(text);
    })().then(
      () => true,
      () => false,
    );
    const inputs: string[] = [];
    for (const round of [1, 2, 3]) {
      const send = async (key: string): Promise<unknown> => (await trySend(world, input, key + round, { key })) && inputs.push(key + round);
      await Promise.all(['ann', 'bob'].map(send));
      await world.clock.sleep(pauseMs);
    }
    const mayBeLost = (): boolean => mayHaveLost(world, tenant, begunMs);
    const isWhole = await eventually(world, () => inputs.every((text) => results.includes(text)) || mayBeLost());
    await world.clock.sleep(3000);
    await Promise.all([...stops.map((stop) => stop()), reader.close()]);
    const isOnce = new Set(results).size === results.length;
    if (await collecting)
      world.check(exactlyOnce, isWhole && isOnce, () => `the inputs ${inputs} have given the results ${results} (${variant}, ${trouble})`);
  },
  print: ({ tenant, variant, name, trouble, pauseMs }) =>
    `// ${variant} workers transform ${tenant}/shop/${name}-in in transactions. It gets two messages three times, ${pauseMs} ms apart. Trouble: ${trouble}.`,
};
