import { below, type Random } from '@daybook/runtime';
import type { Cluster } from './cluster.ts';

export interface ModelTopic {
  readonly name: string;
  partitions: number;
  /** Undefined if a change may or may not have been copied. */
  ttlSeconds: number | undefined;
  /** By subscription and log: the acknowledged messages that it has not received. */
  readonly unreceived: Map<string, Map<string, Set<string>>>;
  /** Subscriptions that are newer than the last survey before the mark. Pulsar can delete them unseen while they have no backlog. */
  readonly late: Set<string>;
}

export const logsOf = ({ name, partitions }: ModelTopic): string[] =>
  partitions === 0 ? [name] : Array.from({ length: partitions }, (_, index) => `${name}-partition-${index}`);

export const pathOf = (topic: string): string => topic.replace('://', '/');

/** Changes one namespace on Pulsar at random, and knows what each subscription must still receive. */
export class SourceModel {
  readonly topics = new Map<string, ModelTopic>();
  /** Pulsar has the mark, or a topic is open on Daybook. */
  isCuttingOver = false;
  /** A subscription was created or rewound since then, or a topic was replaced too late. */
  hasLateChange = false;
  publishedCount = 0;
  readonly #pulsar: Cluster;
  readonly #namespace: string;
  readonly #random: Random;
  readonly #note: (text: string) => void;
  /** Topics with a client that stays connected. */
  readonly pinned = new Set<string>();
  /** What the changes since the last survey mean if the cut-over begins without another. */
  #unsurveyed: (() => void)[] = [];
  #serial = 0;

  constructor(parts: { pulsar: Cluster; namespace: string; random: Random; note(text: string): void }) {
    this.#pulsar = parts.pulsar;
    this.#namespace = parts.namespace;
    this.#random = parts.random;
    this.#note = parts.note;
  }

  pick<T>(items: Iterable<T>): T | undefined {
    const all = [...items];
    return all[below(this.#random, Math.max(1, all.length))];
  }

  surveyed(): void {
    this.#unsurveyed = [];
  }

  beginCutOver(): void {
    this.isCuttingOver = true;
    for (const effect of this.#unsurveyed.splice(0)) effect();
  }

  /** Pulsar refuses many changes under the mark. */
  async change(): Promise<void> {
    const topic = this.pick(this.topics.values());
    const changes = [
      () => this.createTopic(),
      ...(topic === undefined ? [] : Array.from({ length: 4 }, () => () => this.publish(topic))),
      ...(topic === undefined ? [] : this.#changesOf(topic)),
    ];
    await this.pick(changes)?.().catch((error: Error) => this.#note(`  refused: ${error.message.slice(0, 120).replace(/\s+/g, ' ')}`));
  }

  async createTopic(name = `persistent://${this.#namespace}/t${this.#serial++}`): Promise<void> {
    const topic: ModelTopic = { name, partitions: below(this.#random, 3), ttlSeconds: 0, unreceived: new Map(), late: new Set() };
    this.#note(`create ${name} with ${topic.partitions} partitions`);
    await (topic.partitions === 0 ? this.#call('PUT', topic, '') : this.#call('PUT', topic, '/partitions', topic.partitions));
    this.topics.set(name, topic);
    await this.#subscribe(topic);
    await this.publish(topic);
  }

  async publish(topic: ModelTopic): Promise<void> {
    for (let count = 1 + below(this.#random, 3); count > 0; count--) {
      const log = this.pick(logsOf(topic)) as string;
      const text = `m${this.#serial++}`;
      await this.#pulsar.publish(log, text, below(this.#random, 12) === 0 ? 300_000 : 0);
      this.#note(`published ${text} to ${log}`);
      this.publishedCount++;
      this.expect(topic, log, text);
    }
  }

  expect(topic: ModelTopic, log: string, text: string, subscriptions: Iterable<string> = topic.unreceived.keys()): void {
    for (const name of subscriptions) {
      const byLog = topic.unreceived.get(name) as Map<string, Set<string>>;
      byLog.set(log, (byLog.get(log) ?? new Set()).add(text));
    }
  }

  #changesOf(topic: ModelTopic): (() => Promise<void>)[] {
    const isFree = !this.pinned.has(topic.name);
    return [
      () => this.#subscribe(topic),
      () => this.#consume(topic, false),
      () => this.#consume(topic, true),
      () => this.#trim(topic),
      () => this.#setTtl(topic),
      () => this.#rewind(topic),
      ...(topic.partitions > 0 ? [() => this.#grow(topic)] : []),
      ...(isFree ? [() => this.#unsubscribe(topic), () => this.#delete(topic)] : []),
    ];
  }

  #ifTooLate(effect: () => void): void {
    if (this.isCuttingOver) effect();
    else this.#unsurveyed.push(effect);
  }

  #call(method: string, { name }: ModelTopic, route: string, body?: unknown): Promise<void> {
    return this.#pulsar.call(method, pathOf(name) + route, body);
  }

  async #subscribe(topic: ModelTopic): Promise<void> {
    const name = `s${this.#serial++}`;
    this.#note(`subscribe ${name} to ${topic.name}`);
    this.hasLateChange ||= this.isCuttingOver;
    await this.#call('PUT', topic, `/subscription/${name}`);
    topic.unreceived.set(name, new Map());
    this.#ifTooLate(() => topic.late.add(name));
  }

  async #unsubscribe(topic: ModelTopic): Promise<void> {
    const name = this.pick(topic.unreceived.keys());
    this.#note(`unsubscribe ${name} from ${topic.name}`);
    if (name !== undefined && topic.unreceived.delete(name)) await this.#call('DELETE', topic, `/subscription/${name}`);
  }

  /** A message that is not acknowledged counts as not received. */
  async #consume(topic: ModelTopic, takesAll: boolean): Promise<void> {
    const name = this.pick(topic.unreceived.keys());
    if (name === undefined) return;
    for (const log of logsOf(topic)) {
      const unreceived = topic.unreceived.get(name)?.get(log);
      if (!unreceived?.size) continue;
      await this.#pulsar.consume(log, name, 300, (text) => {
        const acknowledges = takesAll || below(this.#random, 2) === 0;
        if (acknowledges && unreceived.delete(text)) this.#note(`${name} acknowledged ${text}`);
        return { acknowledges, isLast: unreceived.size === 0 };
      });
    }
  }

  async #rewind(topic: ModelTopic): Promise<void> {
    const name = this.pick(topic.unreceived.keys());
    this.#note(`rewind ${name} of ${topic.name}`);
    this.hasLateChange ||= this.isCuttingOver;
    if (name !== undefined) await this.#call('POST', topic, `/subscription/${name}/resetcursor/1`);
  }

  async #trim(topic: ModelTopic): Promise<void> {
    await this.#consume(topic, true);
    this.#note(`unload and trim ${topic.name}`);
    await this.#call('PUT', topic, '/unload');
    await this.#call('POST', topic, '/trim');
  }

  async #setTtl(topic: ModelTopic): Promise<void> {
    const seconds = 3600 * below(this.#random, 3);
    this.#note(`set the TTL of ${topic.name} to ${seconds}`);
    topic.ttlSeconds = undefined;
    await (seconds === 0 ? this.#call('DELETE', topic, '/messageTTL') : this.#call('POST', topic, `/messageTTL?messageTTL=${seconds}`));
    topic.ttlSeconds = seconds;
    this.#ifTooLate(() => (topic.ttlSeconds = undefined));
  }

  async #grow(topic: ModelTopic): Promise<void> {
    this.#note(`add a partition to ${topic.name}`);
    await this.#call('POST', topic, '/partitions', topic.partitions + 1);
    topic.partitions++;
  }

  /** Half of the topics are created again, often with another number of partitions. */
  async #delete(topic: ModelTopic): Promise<void> {
    this.#note(`delete ${topic.name}`);
    this.topics.delete(topic.name);
    await this.#call('DELETE', topic, `${topic.partitions > 0 ? '/partitions' : ''}?force=true`);
    if (below(this.#random, 2) === 0) return;
    await this.createTopic(topic.name).finally(() => this.#ifTooLate(() => (this.hasLateChange = true)));
  }
}
