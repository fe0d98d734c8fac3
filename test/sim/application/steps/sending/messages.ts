import type { Packing } from '../../machines/pulsar-producer.ts';
import type { Outgoing } from '../../model/sending/sends.ts';
import { Topics } from '../../model/topics.ts';
import type { Draft, StepKind } from '../../program.ts';
import type { World } from '../../world.ts';
import { drawMessages, drawSender, keys, optionsOf, type Sender, Senders } from './senders.ts';

/* Messages of every form, through every protocol. */

interface Send extends Sender {
  /** One for each message. */
  readonly keys: readonly string[];
  readonly color: string;
}

export const send: StepKind<Send> = {
  name: 'send',
  role: 'feature',
  weight: 3,
  draw: (draft) => ({
    ...drawSender(draft),
    keys: Array.from({ length: draft.pick([1, 1, 2, 6]) }, () => draft.pick(keys)),
    color: draft.pick(['red', 'blue']),
  }),
  run(world, { tenant, device, keys, color }) {
    const messages = keys.map((key) => ({ key, color }));
    return world.part(Senders).byLibrary(world.part(Topics).of(tenant), world.device(device), messages);
  },
  print: ({ device, tenant, keys, color }) =>
    `for (const key of ${JSON.stringify(keys)}) ${device}.producer('${tenant}/shop/orders').send(next(), { key, properties: { color: '${color}' } });`,
};

type Way = 'library' | 'rest' | 'deliverAt' | Packing;

interface Publish extends Sender {
  readonly variant: Way;
  /** Chooses the broker and the partition. */
  readonly number: number;
  readonly messages: readonly Outgoing[];
}

export const binaryWays: readonly Way[] = ['single', 'batch', 'compressed', 'chunks'];

/** A kind that sends in one of these ways. `change` returns what each message has beyond its key. */
function publishing(name: string, ways: readonly Way[], change: (draft: Draft, way: Way) => Outgoing, weight: number = 1): StepKind<Publish> {
  return {
    name,
    role: 'feature',
    variants: ways,
    weight,
    draw(draft) {
      const variant = draft.pick(ways);
      if (draft.shape === 'scalable' && binaryWays.includes(variant)) return undefined;
      const plain = drawMessages(draft, variant === 'single' || variant === 'chunks' ? [1] : undefined);
      const messages = plain.map((message) => ({ ...message, ...change(draft, variant) }));
      return { ...drawSender(draft), variant, number: draft.integer(0, 5), messages };
    },
    run: publish,
    print: ({ device, tenant, variant, messages }) =>
      `${device}.${binaryWays.includes(variant) ? 'pulsar.' : ''}${variant}.send('${tenant}/shop/orders', ${JSON.stringify(messages)});`,
  };
}

async function publish(world: World, { tenant, variant, number, messages, ...args }: Publish): Promise<void> {
  const senders = world.part(Senders);
  const topic = world.part(Topics).of(tenant);
  const device = world.device(args.device);
  if (variant === 'library') return senders.byLibrary(topic, device, messages);
  if (variant === 'rest') return senders.byRest(topic, device, number, messages);
  if (variant !== 'deliverAt') return senders.byBinary(topic, device, number, variant, messages);
  const producer = senders.clientOf(device, tenant).producer(topic.name);
  const sendOne = (message: Outgoing): Promise<void> => {
    const call = senders.begin(topic, device.address, message);
    const { deliverAfterMs = 0, ...options } = optionsOf(call);
    const deliverAt = new Date(world.clock.wallMs() + deliverAfterMs + 1);
    return senders.follow(device, call, producer.send(call.text, { ...options, deliverAt, eventTime: new Date(0) }));
  };
  await Promise.all(messages.map(sendOne));
}

const sendOtherwise = publishing('send-otherwise', ['library', 'rest', ...binaryWays], (_, way) => (way === 'chunks' ? { bytes: 300 } : {}), 2);

const sendDelayed = publishing('send-delayed', ['library', 'deliverAt', 'rest'], ({ pick }) => ({ delayMs: pick([0, 1, 200, 3000, 3000, 20_000]) }));

const sendLarge = publishing(
  'send-large',
  ['library', 'chunks'],
  ({ pick, random }) => ({ bytes: random.chance(0.02) ? pick([5 * 2 ** 20, 5 * 2 ** 20 + 1]) : pick([10, 20_000, 70_000, 300_000]) }),
  0.4,
);

/** Few keys, so that most sends are repeats. */
const sendOnce = publishing(
  'send-once',
  ['library', 'rest', 'single', 'batch', 'compressed'],
  ({ pick, random }) => ({ idempotencyKey: random.chance(0.01) ? 'ü'.repeat(256) : pick(['a', 'b', 'c', 'd', 'e', 'f', 'g', 'h']) }),
  3,
);

export const messageKinds: readonly StepKind[] = [send, sendOtherwise, sendDelayed, sendLarge, sendOnce];
