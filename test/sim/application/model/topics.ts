import { type Shape, type Tenant, tenants } from '../program.ts';
import type { World } from '../world.ts';

/** What the application knows of a message that it has sent. */
export interface Sent {
  /** Unique in the world, and the start of its payload, such as `m12`. */
  readonly name: string;
  readonly key: string | undefined;
  readonly properties: Readonly<Record<string, string>>;
  /** The messages of one producer and key are stored in the order of their calls. */
  readonly producer: string;
  readonly begunMs: number;
  /** No subscription gets it before this time. */
  readonly dueMs: number | undefined;
  /** It is stored in several entries, and has the id of the last. */
  readonly isChunked?: boolean;
  /**
   * An `unknown` one may be stored, or may be stored later. A `refused` one is not stored. One that an open transaction may hold back
   * stays `pending` until that has ended.
   */
  outcome: 'pending' | 'confirmed' | 'unknown' | 'refused';
  endedMs?: number;
  id?: string;
}

/** A deletion takes delayed messages too, and an expiry only once they are due. A trim takes what every subscription has passed. */
export type Removal = 'delete' | 'expire' | 'trim';

/** One tenant's topic, as the application knows it. */
export class Topic {
  readonly tenant: Tenant;
  /** A conversion changes it. */
  shape: Shape;
  /** For the client library. */
  readonly name: string;
  /** The paths of the REST API. */
  readonly path: string;
  readonly namespacePath: string;
  /** In the order of the calls. */
  readonly sent: Sent[] = [];
  /** Partitions may have been added, which moves keys. */
  hasGrown: boolean = false;
  /** When each deletion of the topic began. A topic with the same name follows, and no step begins before that exists. */
  readonly deletionsMs: number[] = [];
  /** When its first termination began. From then on, sends may be refused and readers may end. */
  terminatedMs: number | undefined;
  /** The policies and requests that may be discarding or trimming the messages from an age on. */
  readonly ageLimits: Set<{ readonly what: Removal; readonly ageMs: number }> = new Set();
  readonly #world: World;
  readonly #removedUntilMs: Record<Removal, number> = { delete: -1, expire: -1, trim: -1 };

  constructor(world: World, tenant: Tenant, localName: string) {
    this.#world = world;
    this.tenant = tenant;
    this.shape = world.program.shapes[tenant];
    this.name = `${tenant}/shop/${localName}`;
    this.path = `persistent/${this.name}`;
    this.namespacePath = `namespaces/${tenant}/shop`;
  }

  /** The messages that were sent before this time may have been expired, evicted or deleted, also without having been consumed. */
  get discardedUntilMs(): number {
    return Math.max(this.#untilMs('delete'), this.#untilMs('expire'));
  }

  /** The messages that were sent before this time may have left the log, if every subscription had passed them. */
  get trimmedUntilMs(): number {
    return this.#untilMs('trim');
  }

  set trimmedUntilMs(untilMs: number) {
    this.#removedUntilMs.trim = Math.max(this.#removedUntilMs.trim, untilMs);
  }

  /** While `work` runs, messages of this age may be removed. */
  async removing(what: Removal, ageMs: number, work: () => Promise<unknown>): Promise<void> {
    const limit = { what, ageMs };
    this.ageLimits.add(limit);
    await work();
    this.#removedUntilMs[what] = this.#untilMs(what);
    this.ageLimits.delete(limit);
  }

  /** Whether a message's `topic` names it. */
  isNamed(full: string): boolean {
    return full === `persistent://${this.name}` || (this.#world.program.usesTopicDomain === true && full === `topic://${this.name}`);
  }

  /** The message with this payload; undefined if none was sent to this topic. */
  find(text: string): Sent | undefined {
    const [name] = /^m\d+/.exec(text) ?? [];
    return this.sent.find((one) => one.name === name);
  }

  /** Whether a subscription may lack the message although it was due it. */
  mayBeDiscarded({ begunMs, dueMs }: Sent): boolean {
    return begunMs <= this.#untilMs('delete') || Math.max(begunMs, dueMs ?? 0) <= this.#untilMs('expire');
  }

  /** Whether a reader may no longer find the message. */
  mayBeGone(message: Sent): boolean {
    return message.begunMs <= Math.max(this.discardedUntilMs, this.trimmedUntilMs);
  }

  /** Whether the first message is certain to be stored before the second, which has the same key. */
  precedes(first: Sent, second: Sent): boolean {
    const isEarlierCall = first.producer === second.producer && this.sent.indexOf(first) < this.sent.indexOf(second);
    return (
      !this.hasGrown &&
      first.key !== undefined &&
      first.key === second.key &&
      first.outcome === 'confirmed' &&
      (isEarlierCall || (first.endedMs ?? 0) < second.begunMs)
    );
  }

  #untilMs(what: Removal): number {
    const running = [...this.ageLimits].filter((limit) => limit.what === what);
    return Math.max(this.#removedUntilMs[what], ...running.map(({ ageMs }) => this.#world.nowMs - ageMs));
  }
}

/** The topics of the world. */
export class Topics {
  readonly #world: World;
  readonly #byTenant: Record<Tenant, Topic>;
  readonly #others: Topic[] = [];
  #messagesCount: number = 0;
  #sendersCount: number = 0;

  constructor(world: World) {
    this.#world = world;
    this.#byTenant = { acme: new Topic(world, 'acme', 'orders'), beta: new Topic(world, 'beta', 'orders') };
  }

  of(tenant: Tenant): Topic {
    return this.#byTenant[tenant];
  }

  /** Creates another topic of the tenant's shape, for a part of the model that has to know everything that is done to it. */
  async add(tenant: Tenant, localName: string): Promise<Topic> {
    const topic = new Topic(this.#world, tenant, localName);
    await this.ensure(topic);
    this.#others.push(topic);
    return topic;
  }

  /** With those that were added. Unloads and changes of the layout strike them all. */
  allOf(tenant: Tenant): Topic[] {
    return [this.of(tenant), ...this.#others.filter((topic) => topic.tenant === tenant)];
  }

  /** Those that the program uses. */
  get used(): Topic[] {
    return tenants.filter((tenant) => this.#world.program.steps.some(({ args }) => args.tenant === tenant)).map((tenant) => this.of(tenant));
  }

  get isSending(): boolean {
    const isPending = ({ sent }: Topic): boolean => sent.some(({ outcome }) => outcome === 'pending');
    return this.#sendersCount > 0 || tenants.some((tenant) => this.allOf(tenant).some(isPending));
  }

  /** For work whose messages are not among a topic's `sent`. */
  whileSending(work: () => Promise<void>): Promise<void> {
    this.#sendersCount++;
    return work().finally(() => this.#sendersCount--);
  }

  nextMessageName(): string {
    return `m${++this.#messagesCount}`;
  }

  async create(): Promise<void> {
    const { admin } = this.#world;
    const allowedClusters = await admin.get('clusters');
    const createAll = async (topic: Topic): Promise<void> => {
      await admin.put(`tenants/${topic.tenant}`, { adminRoles: [`${topic.tenant}-service`], allowedClusters });
      await admin.put(topic.namespacePath);
      await this.createTopic(topic);
    };
    await Promise.all(this.used.map(createAll));
  }

  /** Creates the topic during faults, unless it exists. */
  async ensure(topic: Topic): Promise<void> {
    try {
      await this.#world.persist(() => this.createTopic(topic));
    } catch (error) {
      if ((error as { status?: number }).status !== 409) throw error;
    }
  }

  async createTopic({ shape, path, name }: Pick<Topic, 'shape' | 'path' | 'name'>): Promise<void> {
    const { admin } = this.#world;
    if (shape === 'partitioned') await admin.put(`${path}/partitions`, 2);
    else await admin.put(shape === 'plain' ? path : `scalable/${name}`);
  }
}
