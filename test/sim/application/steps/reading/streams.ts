import { defineCheck } from '../../checks.ts';
import { aftermathMs, type Session, Sessions, type Who } from '../../model/reading/sessions.ts';
import type { Leg, Trail } from '../../model/reading/trail.ts';
import { Trails } from '../../model/reading/trails.ts';
import { type Topic, Topics } from '../../model/topics.ts';
import type { StepKind } from '../../program.ts';
import type { World } from '../../world.ts';
import { drawFrom, drawWho, type From, printFrom, startOf, startVariants } from './choices.ts';
import { type SourceEvent, StandardEventSource } from './event-source.ts';

const staysOpen = defineCheck(
  'stream-gives-up',
  'reference/rest-api.md',
  'During any outage, a request with `Accept: text/event-stream` therefore gets 200 and a `closed` event in place of a 5xx status.',
);

export interface Listen extends Who, From {
  readonly name: string;
  /** The page opens a new source at the next broker after each error. Otherwise it leaves reconnecting to the source. */
  readonly movesOn: boolean;
  readonly ignoresBareIds?: boolean;
}

/** A page that follows a topic by server-sent events, as the recipes describe it. */
export class Stream {
  readonly #world: World;
  readonly #session: Session;
  readonly #trail: Trail;
  readonly #args: Listen;
  readonly #start: Record<string, string>;
  #source: StandardEventSource | undefined;
  #lastEventId: string = '';
  #sourcesCount: number = 0;
  #isStopped: boolean = false;

  constructor(world: World, topic: Topic, args: Listen) {
    const [start, { startTime, ...options }] = startOf(world, topic, args);
    const trails = world.part(Trails);
    this.#world = world;
    this.#session = world.part(Sessions).add(args, true);
    this.#trail = trails.add(args.name, topic, start, args.filter);
    this.#args = args;
    this.#start = { ...(options as Record<string, string>), ...(startTime && { startTime: startTime.toISOString() }) };
    trails.stops.push(async () => {
      await trails.catchUp(this.#trail, () => this.#isStopped || !this.#session.device.isAlive);
      this.#stop();
    });
    void this.#open();
  }

  async #open(): Promise<void> {
    const world = this.#world;
    const session = this.#session;
    const trail = this.#trail;
    const leg = trail.begin(session, trail.name);
    const token = await session.token([trail.topic.name]);
    if (this.#isStopped) return;
    this.#noteRestart();
    const start = this.#lastEventId === '' ? this.#start : { startAfter: this.#lastEventId };
    const query = new URLSearchParams({ ...start, ...(trail.filter && { filter: trail.filter }), token });
    const broker = world.brokers[this.#sourcesCount++ % world.brokers.length];
    this.#source = new StandardEventSource(session.device, `${broker?.url}/topics/${trail.topic.path}?${query}`, {
      ignoresBareIds: this.#args.ignoresBareIds === true,
      event: (event) => this.#heard(leg, event),
      positioned: (openedMs) => trail.ready(openedMs),
      error: (status) => this.#failed(leg, status),
    });
  }

  #heard(leg: Leg, { type, data, lastEventId }: SourceEvent): void {
    this.#lastEventId = lastEventId || this.#lastEventId;
    if (type === 'message') {
      const { messageId: id, text, payload, key, properties } = JSON.parse(data);
      this.#trail.show(leg, { id, text: text ?? Buffer.from(payload, 'base64').toString(), key, properties }, true);
    } else if (type === 'end') this.#reachEnd();
    else if (type !== 'position') this.#session.notice(type === 'gap' ? 'gap' : 'lost', leg.of, data);
  }

  #failed(leg: Leg, status: number | undefined): void {
    const world = this.#world;
    const session = this.#session;
    const trail = this.#trail;
    session.notice('failed', leg.of, `${status ?? ''}`);
    if (this.#args.ignoresBareIds) this.#noteRestart();
    const wasDeleted = trail.topic.deletionsMs.some((atMs) => atMs > trail.openedMs - aftermathMs);
    if (status === 204) this.#reachEnd();
    else if (status === undefined ? this.#args.movesOn : status === 401 && session.user !== undefined) {
      this.#source?.close();
      trail.end(leg);
      session.device.clock.after(1000, () => void this.#open());
    } else if (status !== undefined) {
      const isExpected = status === 403 ? session.mayBeRefused(leg.fromMs) : wasDeleted;
      world.check(staysOpen, isExpected, () => `${trail.name} on ${session.device.name} got the status ${status}`);
      this.#stop();
    }
  }

  #noteRestart(): void {
    if (this.#lastEventId === '' && Number.isFinite(this.#trail.readyMs)) this.#trail.remark = ', reopened before its first event';
  }

  #reachEnd(): void {
    this.#trail.reachEnd();
    this.#stop();
  }

  #stop(): void {
    this.#isStopped = true;
    this.#source?.close();
    for (const leg of this.#trail.legs) this.#trail.end(leg);
  }
}

export const listen: StepKind<Listen> = {
  name: 'event-source',
  role: 'feature',
  variants: startVariants,
  weight: 1.5,
  draw: (draft) => ({
    ...drawWho(draft),
    ...drawFrom(draft),
    name: draft.name('source'),
    movesOn: draft.random.chance(0.5),
    ...(draft.random.chance(0.2) && { ignoresBareIds: true }),
  }),
  run: (world, args) => void new Stream(world, world.part(Topics).of(args.tenant), args),
  print: (args) =>
    `const ${args.name} = ${args.device}.${args.ignoresBareIds ? 'npm.' : ''}EventSource('${args.tenant}/shop/orders', { ${printFrom(args).join(', ')} }); // reopened ${args.movesOn ? 'after each error' : 'if it gives up'}`,
};
