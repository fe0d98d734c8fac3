import { type Shape, type Tenant, tenants } from '../program.js';
import type { World } from '../world.js';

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
  /** An `unknown` one may be stored, or may be stored later. A `refused` one is not stored. */
  outcome: 'pending' | 'confirmed' | 'unknown' | 'refused';
  endedMs?: number;
  id?: string;
}

/** One tenant's topic, as the application knows it. */
export class Topic {
  readonly tenant: Tenant;
  readonly shape: Shape;
  /** For the client library. */
  readonly name: string;
  /** The paths of the REST API. */
  readonly path: string;
  readonly namespacePath: string;
  /** In the order of the calls. */
  readonly sent: Sent[] = [];
  /** The messages that were sent before this time may have been expired, evicted or deleted, also without having been consumed. */
  discardedUntilMs: number = -1;
  /** The messages that were sent before this time may have left the log, if every subscription had passed them. */
  trimmedUntilMs: number = -1;
  /** Partitions may have been added, which moves keys. */
  hasGrown: boolean = false;
  /** When each deletion of the topic began. A topic with the same name follows. */
  readonly deletionsMs: number[] = [];

  constructor(tenant: Tenant, shape: Shape) {
    this.tenant = tenant;
    this.shape = shape;
    this.name = `${tenant}/shop/orders`;
    this.path = `persistent/${this.name}`;
    this.namespacePath = `namespaces/${tenant}/shop`;
  }

  /** The message with this payload; undefined if none was sent to this topic. */
  find(text: string): Sent | undefined {
    const [name] = /^m\d+/.exec(text) ?? [];
    return this.sent.find((one) => one.name === name);
  }

  /** Whether a subscription may lack the message although it was due it. */
  mayBeDiscarded({ begunMs }: Sent): boolean {
    return begunMs <= this.discardedUntilMs;
  }

  /** Whether a reader may no longer find the message. */
  mayBeGone(message: Sent): boolean {
    return this.mayBeDiscarded(message) || message.begunMs <= this.trimmedUntilMs;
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
}

/** The topics of the world. */
export class Topics {
  readonly #world: World;
  readonly #byTenant: Record<Tenant, Topic>;
  #messagesCount: number = 0;

  constructor(world: World) {
    const { shapes } = world.program;
    this.#world = world;
    this.#byTenant = { acme: new Topic('acme', shapes.acme), beta: new Topic('beta', shapes.beta) };
  }

  of(tenant: Tenant): Topic {
    return this.#byTenant[tenant];
  }

  /** Those that the program uses. */
  get used(): Topic[] {
    return tenants.filter((tenant) => this.#world.program.steps.some(({ args }) => args.tenant === tenant)).map((tenant) => this.of(tenant));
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

  async createTopic({ shape, path, name }: Topic): Promise<void> {
    const { admin } = this.#world;
    if (shape === 'partitioned') await admin.put(`${path}/partitions`, 2);
    else await admin.put(shape === 'plain' ? path : `scalable/${name}`);
  }
}
