import { partitionedTopicOf, type TopicName } from '@daybook/proto';
import type { Clock, Random, Timer } from '@daybook/runtime';
import { within } from '@daybook/runtime/internal';
import type { BrokerApi } from '../../admin/broker-api.ts';
import { topicErrors } from '../../common/contract/errors.ts';
import type { Peers } from '../routing/peers/peers.ts';
import { Refused } from '../shared/error-mapping.ts';
import type { PresenceReceipt, PresenceUpdate } from '../shared/presence-update.ts';
import { presenceLimits } from './limits.ts';
import { Link } from './link.ts';
import { Room, type RoomListener } from './room.ts';

export interface PresenceParts {
  readonly broker: Pick<BrokerApi, 'brokerId' | 'liveBrokers' | 'directory'>;
  readonly clock: Clock;
  readonly random: Random;
  readonly peers: Pick<Peers, 'call'>;
}

interface OpenRoom {
  readonly room: Room;
  /** Resolves when no broker is awaited. */
  readonly completed: Promise<void>;
  /** The brokers that have yet to send their tabs. */
  readonly awaited: Set<string>;
  complete(): void;
}

/** One run of another broker's link. Its tabs leave when its timer fires. */
interface Source {
  readonly run: number;
  serial: number;
  timer: Timer | undefined;
}

const beatMs = 2000;
const callTimeoutMs = 5000;
/** After so long, the members of a broker that has not answered join later. */
const snapshotWaitMs = 1000;

/** The presence of all topics on this broker. It is kept in memory only, and no broker owns it: docs/internals/presence.md. */
export class PresenceRooms {
  readonly #parts: PresenceParts;
  readonly #rooms = new Map<string, OpenRoom>();
  readonly #links = new Map<string, Link>();
  readonly #sources = new Map<string, Source>();
  /** With the runs that others have replaced. */
  readonly #unexpired = new Set<Source>();
  /** Set while the links follow the live brokers. */
  #linked: Promise<void> | undefined;
  #live: readonly string[] = [];
  #timer: Timer | undefined;
  #isClosed = false;

  readonly #listener: RoomListener = {
    changed: (room, tab) => {
      for (const link of this.#links.values()) link.changed(room, tab);
    },
    closed: (room) => {
      this.#rooms.delete(room.topic.full);
      for (const link of this.#links.values()) link.unshare(room);
    },
  };

  constructor(parts: PresenceParts) {
    this.#parts = parts;
  }

  /** Calls `use` with the topic's room, once that has the members of the other brokers or after `waitMaxMs`. The topic need not exist. */
  async withRoom<T>(name: TopicName, use: (room: Room) => T, waitMaxMs = snapshotWaitMs): Promise<T> {
    const { broker, clock } = this.#parts;
    const topic = partitionedTopicOf(name);
    if (!this.#rooms.has(topic.full)) {
      if ((await broker.directory.namespace(topic.namespaceName)) === undefined) throw topicErrors.NAMESPACE_NOT_FOUND();
      this.#linked ??= this.#beat();
      await this.#linked;
    }
    if (this.#isClosed) throw new Refused(503, 'the broker is shutting down');
    const { room, awaited, completed } = this.#rooms.get(topic.full) ?? this.#open(topic);
    room.hold();
    try {
      if (awaited.size > 0) await within(clock, waitMaxMs, completed);
      return use(room);
    } finally {
      room.release();
    }
  }

  /** Serves another broker's {@link Link}. */
  received({ from, run, serial, rooms }: PresenceUpdate): PresenceReceipt {
    if (this.#isClosed) throw new Refused(503, 'the broker is shutting down');
    const source = serial === 0 ? { run, serial, timer: undefined } : this.#sources.get(from);
    if (source?.run !== run || source.serial !== serial) return null;
    this.#renew(from, source);
    // It may be too new for the list of live brokers, or be back after a failure.
    if (this.#linked !== undefined && this.#linkTo(from).state === 'failed') this.#linkTo(from).beat();
    const unknownTopics: string[] = [];
    for (const { topic, tabs, asks, completes } of rooms) {
      const room = this.#rooms.get(topic)?.room;
      if (room === undefined) unknownTopics.push(topic);
      for (const tab of tabs) room?.received(tab, source);
      if (asks && room !== undefined) this.#linkTo(from).share(room, false);
      if (completes) this.#answered(from, topic);
    }
    return { unknownTopics };
  }

  /** The other brokers keep this one's tabs for the grace time, in which their clients reconnect. */
  close(): void {
    this.#isClosed = true;
    this.#timer?.cancel();
    for (const link of this.#links.values()) link.close();
    for (const { timer } of this.#unexpired) timer?.cancel();
    for (const { room, complete } of this.#rooms.values()) {
      room.close();
      complete();
    }
  }

  #open(topic: TopicName): OpenRoom {
    const { clock } = this.#parts;
    const room = new Room(topic, clock, this.#listener);
    const awaited = new Set([...this.#links].flatMap(([brokerId, link]) => (link.state === 'failed' ? [] : brokerId)));
    const { promise: completed, resolve: complete } = Promise.withResolvers<void>();
    const open = { room, awaited, completed, complete };
    this.#rooms.set(topic.full, open);
    for (const link of this.#links.values()) link.share(room, true);
    return open;
  }

  #answered(brokerId: string, topic: string): void {
    const open = this.#rooms.get(topic);
    if (open?.awaited.delete(brokerId) && open.awaited.size === 0) open.complete();
  }

  #renew(from: string, source: Source): void {
    source.serial++;
    const earlier = this.#sources.get(from);
    // The new run needs time to repeat the tabs that are still there.
    if (earlier !== undefined && earlier !== source) this.#keep(from, earlier);
    this.#keep(from, source);
    this.#sources.set(from, source);
    this.#unexpired.add(source);
  }

  /** A silent broker that is alive and has rooms is only cut off from this one, and its users are still there. */
  #keep(from: string, source: Source): void {
    source.timer?.cancel();
    source.timer = this.#parts.clock.after(presenceLimits.brokerGraceMs, () => {
      const isLatest = this.#sources.get(from) === source;
      if (isLatest && this.#live.includes(from) && this.#links.get(from)?.sharesRooms) return this.#keep(from, source);
      this.#unexpired.delete(source);
      if (isLatest) this.#sources.delete(from);
      for (const { room } of this.#rooms.values()) room.drop(source);
    });
  }

  #linkTo(brokerId: string): Link {
    const known = this.#links.get(brokerId);
    if (known !== undefined) return known;
    const { broker, clock, random, peers } = this.#parts;
    const link = new Link({
      from: broker.brokerId,
      clock,
      random,
      call: (update) => peers.call(brokerId, 'presence', update, { timeoutMs: callTimeoutMs }),
      answered: (topic) => this.#answered(brokerId, topic),
    });
    this.#links.set(brokerId, link);
    for (const { room } of this.#rooms.values()) link.share(room, true);
    return link;
  }

  /** Runs for as long as there are rooms. Heartbeats go on without the metadata store. */
  async #beat(): Promise<void> {
    const { broker, clock } = this.#parts;
    if (this.#isClosed) return;
    this.#timer = clock.after(beatMs, () => {
      if (this.#rooms.size > 0 || [...this.#links.values()].some(({ state }) => state === 'sending')) {
        void this.#beat();
        return;
      }
      this.#links.clear();
      this.#linked = undefined;
    });
    const live = await within(clock, snapshotWaitMs, broker.liveBrokers()).catch(() => undefined);
    if (this.#isClosed) return;
    this.#live = live ?? this.#live;
    for (const [brokerId, link] of this.#links) {
      if (link.state === 'failed' && live?.includes(brokerId) === false) this.#links.delete(brokerId);
      else link.beat();
    }
    for (const brokerId of live ?? []) if (brokerId !== broker.brokerId) this.#linkTo(brokerId);
  }
}
