import type { Message, Reader, ReaderOptions } from '@daybook/client';
import { defineCheck } from '../../checks.ts';
import { Logs } from '../../model/reading/log.ts';
import { type Session, Sessions, type Who } from '../../model/reading/sessions.ts';
import type { Trail } from '../../model/reading/trail.ts';
import { Trails } from '../../model/reading/trails.ts';
import { Topics } from '../../model/topics.ts';
import type { StepKind } from '../../program.ts';
import type { World } from '../../world.ts';
import { drawFrom, drawWho, type From, printFrom, startOf, startVariants } from './choices.ts';
import { watchNotices, watchState } from './handles.ts';
import { take, type Way, ways } from './taking.ts';

const namesTopic = defineCheck('reader-topic', 'client.md', 'A message also has `id`, `topic`, `key`, `properties` and `publishTime`.');

export interface Habits {
  readonly way: Way;
  readonly prefetchCount?: number;
  /** The pause after each message. At -1, it takes one message and then none until the end of the run. */
  readonly restMs: number;
}

/** One reader, which adds to a trail and saves its position after each message. */
export class Reading {
  readonly trail: Trail;
  readonly session: Session;
  readonly habits: Habits;
  readonly ended: Promise<void>;
  position: string | undefined;
  isClosed: boolean = false;
  hasEnded: boolean = false;
  readonly #world: World;
  readonly #reader: Reader;

  constructor(world: World, session: Session, trail: Trail, options: ReaderOptions, habits: Habits) {
    const { prefetchCount } = habits;
    this.#world = world;
    this.session = session;
    this.trail = trail;
    this.habits = habits;
    this.#reader = session.client.reader(trail.topic.name, {
      ...options,
      ...(trail.filter && { filter: trail.filter }),
      ...(prefetchCount && { prefetchCount }),
    });
    this.ended = this.#read();
    world.part(Readings).byName.set(trail.name, this);
    world.part(Trails).stops.push(async () => {
      await world.part(Trails).catchUp(trail, () => this.hasEnded);
      await this.close();
    });
  }

  async close(): Promise<void> {
    this.isClosed = true;
    await this.#world.whileAlive(this.session.device, this.#reader.close());
    await this.ended;
  }

  async #read(): Promise<void> {
    const world = this.#world;
    const reader = this.#reader;
    const { trail, session } = this;
    const leg = trail.begin(session, `reader of ${trail.topic.name}`);
    const save = (): void => {
      trail.ready();
      this.position = reader.position;
    };
    const show = (message: Message): void => {
      world.check(namesTopic, trail.topic.isNamed(message.topic), () => `a message names the topic ${message.topic}`);
      trail.show(leg, message, this.habits.restMs === 0);
      save();
    };
    watchNotices(world, session, trail.name, reader);
    const checkEnd = watchState(world, trail.name, reader);
    void session.whenReady(trail.name, trail.topic, reader, save);
    try {
      await world.whileAlive(
        session.device,
        take(world, reader, this.habits.way, { name: trail.name, device: session.device, show, rest: () => this.#rest() }),
      );
      if (session.device.isAlive) checkEnd();
      if (!this.isClosed && !session.isOver) trail.reachEnd();
    } catch (error) {
      session.failed(trail.name, trail.topic, trail.openedMs, error);
    }
    trail.end(leg);
    this.hasEnded = true;
  }

  async #rest(): Promise<void> {
    const { restMs } = this.habits;
    const { ending } = this.#world.part(Trails);
    if (restMs !== 0) await (restMs < 0 ? ending : Promise.race([ending, this.session.device.clock.sleep(restMs)]));
  }
}

/** The newest reader of each trail. */
class Readings {
  readonly byName: Map<string, Reading> = new Map();
}

interface Read extends Who, From, Habits {
  readonly name: string;
}

export const read: StepKind<Read> = {
  name: 'read',
  role: 'feature',
  variants: startVariants,
  weight: 2,
  needs: ['resume'],
  draw: (draft) => ({
    ...drawWho(draft),
    ...drawFrom(draft),
    name: draft.name('reader'),
    way: draft.pick(ways),
    restMs: draft.pick([0, 0, 0, 30, 2000, -1]),
    ...(draft.random.chance(0.4) && { prefetchCount: draft.pick([1, 2, 1000]) }),
  }),
  async run(world, args) {
    const topic = world.part(Topics).of(args.tenant);
    // The run may end during the survey, and tells only the parts that exist.
    const trails = world.part(Trails);
    if (topic.sent.some((sent) => topic.mayBeGone(sent))) await world.part(Logs).survey(topic);
    const [start, options] = startOf(world, topic, args);
    const trail = trails.add(args.name, topic, start, args.filter);
    void new Reading(world, world.part(Sessions).of(args), trail, options, args);
  },
  print(args) {
    const { name, device, tenant, way, restMs, prefetchCount } = args;
    const options = [...printFrom(args), ...(prefetchCount ? [`prefetchCount: ${prefetchCount}`] : [])].join(', ');
    const pace = restMs === 0 ? '' : restMs < 0 ? ', and stalls after one message' : `, with ${restMs} ms for each message`;
    return `const ${name} = ${device}.reader('${tenant}/shop/orders', { ${options} }); // taken by ${way}${pace}`;
  },
};

interface Resume extends Who {
  readonly name: string;
  /** The time between the two readers. At -1, the second one opens at the end of the run. */
  readonly awayMs: number;
}

/** The program closes a reader, if that is still open, and goes on at the position that it has saved. */
export const resume: StepKind<Resume> = {
  name: 'resume',
  role: 'feature',
  needs: ['read'],
  draw({ earlier, pick }) {
    const one = pick(earlier(read));
    return one && { tenant: one.tenant, device: one.device, name: one.name, awayMs: pick([0, 0, 300, 5000, -1]) };
  },
  async run(world, args) {
    const before = world.part(Readings).byName.get(args.name);
    if (before === undefined || before.isClosed) return;
    await before.close();
    await (args.awayMs < 0 ? world.part(Trails).ending : world.clock.sleep(args.awayMs));
    const { trail, position, habits } = before;
    // Another user has its own positions.
    const session = world.part(Sessions).of(args);
    const isSameUser = [...before.session.users, before.session.user].every((user) => user === session.user);
    if (position === undefined || !isSameUser) return;
    new Reading(world, session, trail, { startAfter: position }, habits).position ??= position;
  },
  print: ({ name, device, tenant, awayMs }) =>
    `${name}.close(); /* ${awayMs < 0 ? 'at the end' : `${awayMs} ms later`}: */ ${name} = ${device}.reader('${tenant}/shop/orders', { startAfter: savedPosition });`,
};
