import type { ProducerOptions } from '@daybook/client';
import { defineCheck } from '../../checks.ts';
import { aftermathMs, type Call, type Outgoing, type Receipt, type Rejection, Sends } from '../../model/sending/sends.ts';
import { Topics } from '../../model/topics.ts';
import type { StepKind } from '../../program.ts';
import { watchState } from '../reading/handles.ts';
import { death, drawMessages, drawSender, optionsOf, type Sender, Senders } from './senders.ts';

/* Producers that a program configures, cancels and closes. */

const closeWaits = defineCheck('close-drops-sends', 'client.md', '`close` waits for running handlers and pending sends');
const closedRefuses = defineCheck(
  'send-after-close',
  'client.md',
  'closed by this program, or permanently by the broker because the topic was deleted',
);
const allAreCounted = defineCheck('send-all-count', 'client.md', '`sendAll` takes a list or stream of any length.');

const endings = ['producer.close', 'client.close', 'timeout', 'signal'] as const;

interface Ended extends Sender {
  readonly variant: (typeof endings)[number];
  readonly options: ProducerOptions;
  readonly isMultiplexed: boolean;
  readonly isAwaited: boolean;
  readonly messages: readonly Outgoing[];
  readonly afterMs: number;
}

const sendAndEnd: StepKind<Ended> = {
  name: 'send-and-end',
  role: 'feature',
  variants: endings,
  draw(draft) {
    const { pick, random, name } = draft;
    const options = pick<ProducerOptions>([
      {},
      { isBatching: false },
      { routing: 'SinglePartition' },
      { name: name('producer') },
      { queueBytesMax: 300 },
    ]);
    const rest = { isMultiplexed: random.chance(0.7), isAwaited: random.chance(0.5), afterMs: pick([0, 1, 5, 30, 200, 6000]) };
    return { ...drawSender(draft), variant: pick(endings), options, messages: drawMessages(draft), ...rest };
  },
  async run(world, { tenant, variant, options, isMultiplexed, isAwaited, messages, afterMs, ...args }) {
    const senders = world.part(Senders);
    const topic = world.part(Topics).of(tenant);
    const device = world.device(args.device);
    const client = device.client({ token: world.serviceToken(tenant), isMultiplexed });
    const producer = client.producer(topic.name, options);
    const name = `${producer.name} of ${device.address} at ${world.nowMs} ${topic.sent.length}`;
    const checkEnd = watchState(world, name, producer);
    if (isAwaited) await world.whileAlive(device, producer.ready().catch(ignore));
    if (!device.isAlive) return;
    const controller = new AbortController();
    const limit = variant === 'timeout' ? { timeoutMs: afterMs + 1 } : { signal: controller.signal };
    // A `close` that a fault has made give up fails the sends with CLOSED.
    const ownCodes = ['AbortError', 'CLOSED', ...(variant === 'timeout' ? ['TIMEOUT'] : []), ...(options.queueBytesMax ? ['QUEUE_FULL'] : [])];
    const follow = (call: Call): Promise<void> => senders.follow(device, call, producer.send(call.text, { ...optionsOf(call), ...limit }), ownCodes);
    const calls = messages.map((message) => senders.begin(topic, name, message));
    const followed = calls.map(follow);
    if (afterMs > 0) await world.whileAlive(device, device.clock.sleep(afterMs));
    if (variant === 'signal') controller.abort();
    await world.whileAlive(device, (variant === 'producer.close' ? producer : client).close().catch(ignore));
    await world.clock.sleep(0);
    if (device.isAlive) checkEnd();
    const sinceMs = calls[0]?.sent.begunMs ?? 0;
    const isFree = device.isAlive && world.isCalm(sinceMs - aftermathMs) && !world.part(Sends).isLimited(topic, sinceMs);
    const dropped = calls.find(({ endedMs, rejection }) => endedMs === undefined || rejection?.reason.startsWith('CLOSED'));
    world.check(closeWaits, !isFree || dropped === undefined, () => `close() has ended, and ${dropped?.sent.name} is not stored`);
    if (device.isAlive) followed.push(follow(Object.assign(senders.begin(topic, name, {}), { forbiddenBy: closedRefuses })));
    await Promise.all([...followed, world.whileAlive(device, client.close().catch(ignore))]);
  },
  print: ({ device, tenant, variant, options, isMultiplexed, isAwaited, messages, afterMs }) =>
    `${isAwaited ? '(await ' : '('}${device}.newClient({ isMultiplexed: ${isMultiplexed} }).producer('${tenant}/shop/orders', ${JSON.stringify(options)}))` +
    `.send(${JSON.stringify(messages)}); // ${variant} after ${afterMs} ms`,
};

interface SendAll extends Sender {
  readonly variant: string;
  readonly message: Outgoing;
  readonly count: number;
}

const sendAll: StepKind<SendAll> = {
  name: 'send-all',
  role: 'feature',
  variants: ['list', 'stream'],
  weight: 0.5,
  draw: (draft) => ({
    ...drawSender(draft),
    variant: draft.pick(['list', 'stream']),
    message: drawMessages(draft, [1])[0] as Outgoing,
    count: draft.pick([1, 3, 3, 20, 20, 120]),
  }),
  async run(world, { tenant, variant, message, count, ...args }) {
    const senders = world.part(Senders);
    const topic = world.part(Topics).of(tenant);
    const device = world.device(args.device);
    const name = `list ${topic.sent.length}`;
    const calls = Array.from({ length: count }, () => senders.begin(topic, name, message));
    async function* slowly(): AsyncGenerator<string> {
      for (const { text } of calls) yield await device.clock.sleep(2).then(() => text);
    }
    const producer = senders.clientOf(device, tenant).producer(topic.name);
    const payloads = variant === 'list' ? calls.map(({ text }) => text) : slowly();
    const sending = producer.sendAll(payloads, { ...optionsOf(calls[0] as Call), timeoutMs: 100_000 }).then(
      (storedCount) => void world.check(allAreCounted, storedCount === count, () => `sendAll returned ${storedCount} for ${count} messages`),
      (error) => ({ ...senders.rejectionOf(device, error), isFinal: false }),
    );
    const rejection = await world.whileAlive(device, sending);
    const result: Receipt | Rejection = rejection ?? (device.isAlive ? { isDuplicate: false } : death);
    await Promise.all(calls.map((call) => world.part(Sends).end(call, result)));
  },
  print: ({ device, tenant, variant, message, count }) =>
    `${device}.producer('${tenant}/shop/orders').sendAll(${variant}Of(${count}), ${JSON.stringify(message)});`,
};

function ignore(): void {}

export const producerKinds: readonly StepKind[] = [sendAndEnd, sendAll];
