import type { Watch } from '@daybook/metadata';
import { type TopicName, topicUrlPath } from '@daybook/proto';
import { DaybookError, forEachOf } from '@daybook/runtime';
import type { Growth } from '../contract/broker.js';
import { topicErrors } from '../contract/errors.js';
import type { CreditPool, InitialPosition, Topic } from '../contract/topic.js';
import { type CloseCode, closeCodes } from '../front-end/close-codes.js';
import { Refused } from '../front-end/error-mapping.js';
import { attachSession, type SessionParts } from './attach-session.js';
import { Link, type LinkHandler, type LinkOwner } from './link.js';
import { RemoteSession } from './remote-session.js';
import type { SessionHandler, TooLargeMessage } from './session-socket.js';

const linksAtOnceMax = 32;
const retryMs = 100;
const refreshAgainMs = 1000;

/** The topics of a socket: the partitions of one, or several. */
export interface TopicSet {
  /** Whatever is there belongs to it, and that may be nothing. */
  readonly isOpen: boolean;
  /** For one partitioned topic, as of the last `list`. */
  growths?: readonly Growth[];
  /** In order; rejects as a handshake does. */
  list(): Promise<readonly TopicName[]>;
  /** Calls when there may be others. */
  watch(changed: () => void): Watch;
}

export interface JoinedSocketOptions extends SessionParts {
  topics: TopicSet;
  /** The client's token, for the brokers that serve some of the topics. */
  credentials(): Promise<string | undefined>;
  query: ReadonlyMap<string, string>;
}

/** A producer's or consumer's handler for one topic served here. */
export interface Attachable extends LinkHandler {
  attach(topic: Topic): Promise<void>;
}

/** What another broker is asked for. */
export interface RemoteRequest {
  readonly kind: 'producer' | 'consumer' | 'reader';
  readonly subscription?: string;
  readonly query: Readonly<Record<string, string>>;
  readonly pool?: CreditPool | undefined;
}

/**
 * A client's socket on several topics, which may be served by several brokers. For each there is a {@link Link} with what a socket of its own would have here; where another
 * broker has the topic, it goes there. A link whose topic moves is made again, and topics that come later are added.
 */
export abstract class JoinedSocket implements SessionHandler, LinkOwner {
  readonly session: JoinedSocketOptions['session'];
  protected readonly options: JoinedSocketOptions;
  /** By the topics' full names, in order. */
  protected readonly links = new Map<string, Link>();
  #watch: Watch | undefined;
  /** True at first: changes wait until the socket is open. */
  #isRefreshing = true;
  #isChanged = false;

  constructor(options: JoinedSocketOptions) {
    this.options = options;
    this.session = options.session;
  }

  /** Whether the client has to reconnect when one topic cannot be joined. */
  protected abstract readonly needsEveryTopic: boolean;
  abstract get isReady(): boolean;
  abstract message(data: Buffer): void;
  abstract binaryMessage(data: Buffer): void;
  abstract tooLargeMessage(message: TooLargeMessage): void;
  abstract sent(link: Link, octets: string, isBinary: boolean): void;
  abstract heldChanged(link: Link): void;

  /** What serves a topic here; `start`: where it begins instead of where the client said. */
  protected abstract handlerOf(link: Link, start: InitialPosition | undefined): Attachable;
  protected abstract requestOf(link: Link, start: InitialPosition | undefined): RemoteRequest;
  /** Where the link in place of a lost one begins; throws when nobody can say. */
  protected abstract resumeAt(lost: Link): InitialPosition | undefined;

  /** Before the handshake is answered: every topic is there, or the client is refused. */
  async open(how: { patienceMs: number; isOver(): boolean }): Promise<void> {
    const { topics } = this.options;
    // First the watch: what comes while the links are made is added afterwards.
    this.#watch = topics.watch(() => this.#changed());
    try {
      const names = await topics.list();
      for (const name of names) this.links.set(name.full, new Link(this, name));
      await forEachOf([...this.links.values()], linksAtOnceMax, (link) => this.#connect(link, undefined, { ...how, isNew: !topics.isOpen }));
    } catch (error) {
      this.closed();
      throw error;
    }
    void this.#refresh();
  }

  writable(): void {
    for (const link of this.links.values()) link.handler?.writable();
  }

  /** The client has shown a new token: brokers that serve some of its topics get it, too. */
  renewed(frame: Buffer): void {
    for (const { handler } of this.links.values()) if (handler instanceof RemoteSession) handler.message(frame);
  }

  closed(): void {
    this.#watch?.stop();
    for (const link of this.links.values()) link.end();
  }

  lost(link: Link, code: CloseCode, reason: string): void {
    if (code === closeCodes.serviceRestart) void this.#replace(link);
    else if (code === closeCodes.topicDeleted || code === closeCodes.subscriptionDeleted) this.#drop(link.topic, code, reason);
    else this.session.close(code, reason);
  }

  /** The others go on; the last one takes the socket with it. */
  #drop(topic: TopicName, code: CloseCode, reason: string): void {
    this.links.delete(topic.full);
    const isDeleted = code === closeCodes.topicDeleted;
    if (this.links.size === 0 && !(isDeleted && this.options.topics.isOpen)) this.session.close(code, reason);
    // The topic may exist again by now, or its broker may not have heard of it yet.
    else if (isDeleted) void this.#again();
  }

  async #replace(lost: Link): Promise<void> {
    try {
      await this.#add(lost.topic, this.resumeAt(lost));
    } catch (error) {
      this.#fail(error);
    }
  }

  #fail(error: unknown): void {
    const isExpected = error instanceof DaybookError || error instanceof Refused;
    if (!isExpected) this.options.logger.error({ error, topic: this.options.topic.full }, 'a topic could not be attached to a multi-topic socket');
    this.session.close(closeCodes.serviceRestart, isExpected ? error.message : `Topic ${this.options.topic.full} cannot be served: connect again`);
  }

  #changed(): void {
    this.#isChanged = true;
    if (!this.#isRefreshing) void this.#refresh();
  }

  async #refresh(): Promise<void> {
    this.#isRefreshing = true;
    while (this.#isChanged && !this.session.isEnded) {
      this.#isChanged = false;
      try {
        const names = await this.options.topics.list();
        // Whatever is in a topic that was not there before is new to this client.
        // All at once, so that a producer never routes by a partition count that the topic did not have.
        await Promise.all(names.filter(({ full }) => !this.links.has(full)).map((name) => this.#add(name, 'earliest')));
      } catch (error) {
        // Deleted: its own links say so.
        if (topicErrors.NOT_FOUND.is(error)) break;
        if (!(error instanceof DaybookError) || error.retry === 'never') this.#fail(error);
        else await this.#again();
      }
    }
    this.#isRefreshing = false;
  }

  /** Looks for new topics once more in a moment. */
  async #again(): Promise<void> {
    await this.options.clock.sleep(refreshAgainMs);
    this.#changed();
  }

  /** One that is there, or was a moment ago. */
  async #add(name: TopicName, start: InitialPosition | undefined): Promise<void> {
    const link = new Link(this, name);
    this.links.set(name.full, link);
    try {
      await this.#connect(link, start, { isNew: false, patienceMs: this.options.limits.moveMs, isOver: () => this.session.isEnded });
    } catch (error) {
      const isGone = topicErrors.NOT_FOUND.is(error) || (error instanceof Refused && error.status === 404);
      if (this.needsEveryTopic) return isGone ? this.session.close(closeCodes.topicDeleted, `Topic ${name.full} was deleted`) : this.#fail(error);
      // A link without a handler would hold up the socket, and keep the next refresh from adding its topic.
      this.links.delete(name.full);
      link.release();
      if (!isGone) throw error;
      this.#drop(name, closeCodes.topicDeleted, `Topic ${name.full} was deleted`);
    }
  }

  /** Here or at another broker; while the topic changes hands it is tried again. */
  async #connect(link: Link, start: InitialPosition | undefined, how: { isNew: boolean; patienceMs: number; isOver(): boolean }): Promise<void> {
    const { clock, broker, credentials, limits } = this.options;
    const deadlineMs = clock.monoMs() + how.patienceMs;
    link.hold();
    for (;;) {
      const handler = this.handlerOf(link, start);
      const patienceMs = Math.max(0, deadlineMs - clock.monoMs());
      const parts = { ...this.options, session: link, topic: link.topic };
      const done = await attachSession(parts, { ...how, patienceMs }, (found) => handler.attach(found));
      if (done.kind === 'here') return this.#connected(link, handler);
      // A client that connects makes a topic: not one that was just deleted.
      if (!how.isNew && link.topic.domain === 'persistent' && !(await broker.topics.exists(link.topic))) throw topicErrors.NOT_FOUND(link.topic.full);
      try {
        const { kind, subscription, query, pool } = this.requestOf(link, start);
        const name = subscription === undefined ? '' : `/${encodeURIComponent(subscription)}`;
        const path = `/ws/v2/${kind}/${topicUrlPath(link.topic)}${name}?${queryText(query)}`;
        const tokens = { token: await credentials(), brokerToken: await broker.gate.brokerToken() };
        const remote = { broker, clock, link, ownerId: done.brokerId, path, ...tokens, handshakeMs: limits.handshakeMs, pool };
        return this.#connected(link, await RemoteSession.open(remote));
      } catch (error) {
        if (!(error instanceof Refused && error.status === 503) || how.isOver() || clock.monoMs() + retryMs > deadlineMs) throw error;
      }
      await clock.sleep(retryMs);
    }
  }

  #connected(link: Link, handler: LinkHandler): void {
    if (link.isEnded) {
      handler.closed();
      return;
    }
    link.handler = handler;
    link.release();
    // A producer may have to wait for its turn.
    if (!handler.isReady) link.hold();
  }
}

function queryText(query: Readonly<Record<string, string>>): string {
  return Object.entries(query)
    .filter(([name]) => name !== 'token')
    .map(([name, value]) => `${encodeURIComponent(name)}=${encodeURIComponent(value)}`)
    .join('&');
}
