import { Sessions } from '../../model/reading/sessions.ts';
import { Trails } from '../../model/reading/trails.ts';
import { Sends } from '../../model/sending/sends.ts';
import { type Sent, type Topic, Topics } from '../../model/topics.ts';
import type { Draft, StepKind } from '../../program.ts';
import type { World } from '../../world.ts';
import { request } from '../sending/policies.ts';
import { keys } from '../sending/senders.ts';
import { drawFrom, drawWho, printFrom, startOf } from './choices.ts';
import { browse } from './history.ts';
import { InboxView } from './inboxes.ts';
import { Reading } from './readers.ts';
import { type Listen, Stream } from './streams.ts';

/* Steps with a topic of their own, which other steps could not bear: one that ends, and one that holds more than a page or a count may have. */

export interface Filling {
  readonly count: number;
  readonly bytes?: number;
  readonly isBatching?: boolean;
  keyOf?(index: number): string;
}

/** Sends many messages at once. */
export async function fill(world: World, topic: Topic, { count, bytes = 0, isBatching = true, keyOf }: Filling): Promise<void> {
  const { client, device } = world.part(Sessions).of({ tenant: topic.tenant, device: 'feedServer' });
  const producer = client.producer(topic.name, { isBatching });
  const origin = { producer: `filling ${topic.sent.length}`, begunMs: world.nowMs, dueMs: undefined };
  const sendOne = async (index: number): Promise<void> => {
    const name = world.part(Topics).nextMessageName();
    const key = keyOf?.(index) ?? (keys[index % keys.length] as string);
    const properties = index % 5 === 0 ? {} : { color: index % 2 === 0 ? 'red' : 'blue' };
    const sent: Sent = { ...origin, name, key, properties, outcome: 'pending' };
    topic.sent.push(sent);
    const id = await world.whileAlive(device, producer.send(name.padEnd(bytes, ' .'), { key, properties })).catch(() => undefined);
    Object.assign(sent, { outcome: id === undefined ? 'unknown' : 'confirmed', endedMs: world.nowMs, id });
  };
  await Promise.all(Array.from({ length: count }, (_, index) => sendOne(index)));
  await world.whileAlive(device, producer.close()).catch(() => {});
}

const views = ['reader', 'event source', 'history', 'inbox'] as const;

interface View extends Omit<Listen, 'variant'> {
  readonly variant: (typeof views)[number];
  readonly start: Listen['variant'];
}

function drawView(draft: Draft, among: readonly View['variant'][]): View {
  const { variant: start, ...from } = drawFrom(draft);
  return { ...drawWho(draft), ...from, start, variant: draft.pick(among), name: draft.name('view'), movesOn: false };
}

async function openView(world: World, topic: Topic, view: View): Promise<void> {
  const from = { ...view, variant: view.start };
  const { name, filter, variant } = view;
  if (variant === 'event source') {
    new Stream(world, topic, from);
    return;
  }
  if (variant === 'inbox') {
    const inbox = new InboxView(world, topic, { ...view, last: 3, way: 'loop' });
    await world.until(() => inbox.trail.seen.length > 0, 5000);
    return view.number % 2 === 0 ? inbox.markAllRead() : inbox.markRead(0);
  }
  const [start, options] = variant === 'reader' ? startOf(world, topic, from) : [{ kind: 'earliest' } as const, {}];
  const trail = world.part(Trails).add(name, topic, start, filter);
  const session = world.part(Sessions).of(view);
  if (variant === 'reader') void new Reading(world, session, trail, options, { way: 'loop', restMs: 0 });
  else await browse(world, session, trail, { count: view.number % 2 === 0 ? 1000 : 100, restMs: 0 }, 30);
}

function printView(view: View): string {
  return `${view.device} opens ${view.name}, a ${view.variant} with { ${printFrom({ ...view, variant: view.start }).join(', ')} }`;
}

/** A topic that an admin terminates while it is read. */
export const answer: StepKind<View & { readonly opensAfterMs: number; readonly partsApartMs: number }> = {
  name: 'answer',
  role: 'feature',
  variants: ['reader', 'event source'],
  weight: 0.7,
  draw: (draft) => ({
    ...drawView(draft, ['reader', 'event source']),
    opensAfterMs: draft.pick([0, 20, 500, 5000]),
    partsApartMs: draft.pick([0, 10, 500]),
  }),
  async run(world, args) {
    const topic = await world.part(Topics).add(args.tenant, `answer-${args.name}`);
    const write = async (): Promise<void> => {
      for (const count of [1, 4, 1]) await fill(world, topic, { count }).then(() => world.clock.sleep(args.partsApartMs));
      const path = `${world.device('operator').library.topicPath(topic.name)}/terminate${topic.shape === 'plain' ? '' : '/partitions'}`;
      topic.terminatedMs = world.nowMs;
      if (await request(world, () => world.admin.post(path))) world.part(Sends).terminated.add(topic);
    };
    await Promise.all([write(), world.clock.sleep(args.opensAfterMs).then(() => openView(world, topic, args))]);
  },
  print: (args) =>
    `// A new topic gets three groups of parts, ${args.partsApartMs} ms apart, and is terminated. After ${args.opensAfterMs} ms, ${printView(args)}.`,
};

export const readMany: StepKind<View & { readonly filling: Filling }> = {
  name: 'read-many',
  role: 'feature',
  variants: views,
  weight: 0.5,
  draw(draft) {
    const fillings = [{ count: 160 }, { count: 160, isBatching: false }, { count: 1100 }, { count: 12, bytes: 300_000 }];
    return draft.earlier(readMany).length === 0 ? { ...drawView(draft, views), filling: draft.pick(fillings) } : undefined;
  },
  async run(world, args) {
    const topic = await world.part(Topics).add(args.tenant, 'feed');
    await fill(world, topic, args.filling);
    await Promise.all([openView(world, topic, args), world.clock.sleep(300).then(() => fill(world, topic, { count: 6 }))]);
  },
  print: (args) => `// A new topic gets the messages ${JSON.stringify(args.filling)}. Then ${printView(args)}, and six more follow.`,
};
