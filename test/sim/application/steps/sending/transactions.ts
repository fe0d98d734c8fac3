import type { Transaction } from '@daybook/client';
import { defineCheck } from '../../checks.ts';
import { aftermathMs, type Call, type Outgoing, type Rejection, Sends } from '../../model/sending/sends.ts';
import { storedIn } from '../../model/sending/stored.ts';
import { Topics } from '../../model/topics.ts';
import type { StepKind } from '../../program.ts';
import type { Part, World } from '../../world.ts';
import { drawMessages, drawSender, optionsOf, type Sender, Senders } from './senders.ts';

const isAtomic = defineCheck(
  'transaction-torn',
  'transactions.md',
  'A transaction publishes and acknowledges messages atomically, across topics, partitions and brokers.',
);
const throwingAborts = defineCheck(
  'transaction-not-aborted',
  'transactions.md',
  "No consumer, reader, table view, compaction or peek sees an open or aborted transaction's messages.",
);

const endings = ['commit', 'throw', 'time out'] as const;
const timeoutMs = 5000;

interface Transact extends Sender {
  readonly variant: (typeof endings)[number];
  readonly messages: readonly Outgoing[];
  /** The work goes on for this long after its sends. */
  readonly workMs: number;
}

class Transactions implements Part {
  /** The calls of each transaction whose outcome its program has not learnt. */
  readonly unknown: (readonly Call[])[] = [];
  readonly #world: World;

  constructor(world: World) {
    this.#world = world;
  }

  async finish(): Promise<void> {
    for (const calls of this.unknown) {
      const { topic } = calls[0] as Call;
      const stored = await storedIn(this.#world, topic);
      const missing = calls.filter(({ sent }) => !stored.some(({ name }) => name === sent.name)).map(({ sent }) => sent);
      const isWhole = missing.length === calls.length || missing.every((sent) => topic.mayBeGone(sent));
      this.#world.check(isAtomic, isWhole, () => `a transaction is stored without ${missing.map(({ name }) => name)}`);
    }
  }
}

export const transact: StepKind<Transact> = {
  name: 'transaction',
  role: 'feature',
  variants: endings,
  draw: (draft) => ({
    ...drawSender(draft),
    variant: draft.pick(['commit', 'commit', ...endings]),
    messages: drawMessages(draft),
    workMs: draft.pick([0, 0, 50, 1500]),
  }),
  async run(world, { tenant, variant, messages, workMs, ...args }) {
    const senders = world.part(Senders);
    const sends = world.part(Sends);
    const topic = world.part(Topics).of(tenant);
    const device = world.device(args.device);
    const client = senders.clientOf(device, tenant);
    const name = `transaction ${topic.sent.length}`;
    const begunMs = world.nowMs;
    const calls = messages.map((message) => senders.begin(topic, name, message));
    const ids: string[] = [];
    const release = sends.hold(topic);
    const work = async (tx: Transaction): Promise<void> => {
      const producer = client.producer(topic.name);
      ids.push(...(await Promise.all(calls.map((call) => tx.send(producer, call.text, optionsOf(call))))));
      await device.clock.sleep(variant === 'time out' ? 3 * timeoutMs : workMs);
      if (variant === 'throw') throw new RangeError('the work has failed');
    };
    const rejected = (error: Error): Rejection => {
      const { reason, excuse } = senders.rejectionOf(device, error, ['RangeError']);
      return { reason, isFinal: variant === 'throw' || excuse !== 'fault', excuse: variant === 'commit' ? 'fault' : 'own' };
    };
    const death: Rejection = { reason: 'the device has died', isFinal: variant === 'throw', excuse: 'own' };
    const running = client.transaction(work, { timeoutMs }).then(() => undefined, rejected);
    const rejection = (await world.whileAlive(device, running)) ?? (device.isAlive ? undefined : death);
    if (variant === 'throw' || (variant === 'time out' && world.isCalm(begunMs - aftermathMs)))
      for (const call of calls) call.forbiddenBy = throwingAborts;
    if (rejection?.isFinal === false) world.part(Transactions).unknown.push(calls);
    const ended = calls.map((call, index) => sends.end(call, rejection ?? { id: ids[index] as string }));
    await visible(world, begunMs);
    release();
    await Promise.all(ended);
  },
  print: ({ device, tenant, variant, messages, workMs }) =>
    `${device}.transaction((tx) => tx.send('${tenant}/shop/orders', ${JSON.stringify(messages)}), { timeoutMs: ${timeoutMs} }); // ${variant} after ${workMs} ms`,
};

/** Waits until the outcome has reached every partition. After a fault, that may take the timeout and a failover. */
async function visible(world: World, begunMs: number): Promise<void> {
  await world.clock.sleep(1000);
  if (!world.isCalm(begunMs - 20_000)) await world.until(() => world.isCalm(world.nowMs - 30_000), Number.POSITIVE_INFINITY);
}
