import type { HistoryPage } from '@daybook/client';
import { defineCheck } from '../../checks.ts';
import { type Session, Sessions, type Who } from '../../model/reading/sessions.ts';
import type { Trail } from '../../model/reading/trail.ts';
import { Trails } from '../../model/reading/trails.ts';
import { Topics } from '../../model/topics.ts';
import type { StepKind } from '../../program.ts';
import type { World } from '../../world.ts';
import { drawFilter, drawWho, printFilter } from './choices.ts';
import { Reading } from './readers.ts';

const fullPages = defineCheck('history-page', 'client.md', 'A page has `count` messages (50 by default, at most 1,000), oldest first');

const pageBytesMax = 2 * 1024 * 1024;
const variants = ['newest', 'all', 'before a reader'] as const;

export interface Paging {
  readonly count?: number;
  /** The pause between two pages. */
  readonly restMs: number;
}

interface Browse extends Who, Paging {
  readonly variant: (typeof variants)[number];
  readonly name: string;
  readonly filter?: string;
}

/** Puts older pages in front of the trail. It is true if they have reached the oldest message. */
export async function pageBack(world: World, session: Session, trail: Trail, paging: Paging, pagesMax: number, before?: string): Promise<boolean> {
  const { topic, filter } = trail;
  const { count = 50, restMs } = paging;
  const leg = trail.begin(session, `history of ${topic.name}`);
  const options = { ...(paging.count && { count }), ...(filter && { filter }) };
  let page: HistoryPage | undefined;
  try {
    for (let index = 0; index < pagesMax && (index === 0 || page?.before !== undefined); index++) {
      if (index > 0) await world.clock.sleep(restMs);
      page = await world.whileAlive(session.device, session.client.history(topic.name, { ...options, before: page?.before ?? before }));
      if (page === undefined) return false;
      const { messages } = page;
      trail.ready();
      trail.seen.unshift(...messages.flatMap((message) => trail.inspect(leg, message) ?? []));
      const isLarge =
        topic.sent.some(({ isChunked }) => isChunked) || messages.reduce((sum, { payload }) => sum + payload.length, 0) > pageBytesMax / 4;
      const isFull = messages.length === count || (messages.length < count && (page.before === undefined || isLarge));
      world.check(fullPages, isFull, () => `${trail.name} got a page of ${messages.length} messages, and asked for ${count}`);
    }
    return page?.before === undefined;
  } catch (error) {
    session.failed(trail.name, topic, trail.openedMs, error);
    return false;
  } finally {
    trail.end(leg);
  }
}

/** Reads pages from the newest message on. */
export async function browse(world: World, session: Session, trail: Trail, paging: Paging, pagesMax: number): Promise<void> {
  trail.isLive = false;
  const hasAll = await pageBack(world, session, trail, paging, pagesMax);
  if (!hasAll) trail.start = { kind: 'last', count: Math.max(1, trail.seen.length) };
  if (hasAll || trail.seen.length > 0) trail.completeMs = trail.openedMs;
}

/** As the chat page does: a reader shows the last messages, and history adds those before its first one. */
async function browseBeforeReader(world: World, session: Session, trail: Trail, paging: Paging): Promise<void> {
  const trails = world.part(Trails);
  const live = trails.add('the reader of a history', trail.topic, { kind: 'last', count: 2 }, trail.filter);
  const reading = new Reading(world, session, live, { last: 2 }, { way: 'loop', restMs: 0 });
  await world.until(() => live.seen.length > 0 || reading.hasEnded, 5000);
  trail.isLive = false;
  const hasAll = live.seen[0] !== undefined && (await pageBack(world, session, trail, paging, 30, live.seen[0].id));
  if (hasAll) await trails.ending.then(() => trails.catchUp(live, () => reading.hasEnded));
  if (hasAll && live.completeMs > 0 && live.notices('reset').length === 0) {
    trail.legs.push(...live.legs);
    trail.seen.push(...live.seen);
    trail.completeMs = live.completeMs;
    trail.goneUntilMs = undefined;
  } else trails.all.splice(trails.all.indexOf(trail), 1);
}

export const history: StepKind<Browse> = {
  name: 'history',
  role: 'feature',
  variants,
  draw: (draft) => ({
    ...drawWho(draft),
    ...drawFilter(draft),
    variant: draft.pick(variants),
    name: draft.name('history'),
    restMs: draft.pick([0, 0, 200, 2000]),
    ...(draft.random.chance(0.9) && { count: draft.pick([1, 2, 3, 7, 1000]) }),
  }),
  async run(world, args) {
    const session = world.part(Sessions).of(args);
    const name = args.variant === 'before a reader' ? `${args.name} with its reader` : args.name;
    const trail = world.part(Trails).add(name, world.part(Topics).of(args.tenant), { kind: 'earliest' }, args.filter);
    if (args.variant === 'before a reader') await browseBeforeReader(world, session, trail, args);
    else await browse(world, session, trail, args, args.variant === 'newest' ? 1 : 30);
  },
  print({ name, device, tenant, variant, count, filter, restMs }) {
    const before = variant === 'before a reader' ? ['before: idOfTheFirstMessageOf(reader({ last: 2 }))'] : [];
    const options = [...(count ? [`count: ${count}`] : []), ...printFilter(filter), ...before].join(', ');
    const more = variant === 'newest' ? '' : ` // and the older pages, ${restMs} ms apart`;
    return `const ${name} = ${device}.history('${tenant}/shop/orders', { ${options} });${more}`;
  },
};
