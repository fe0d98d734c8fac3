import { SimRandom } from '@daybook/runtime/sim';
import type { Position, Program, Publish, Read, Selection, Step, Subscribe, Target } from './program.ts';

/** The share of programs that use each feature. A program with few features exercises their combinations more densely. */
const featureShares = {
  batches: 0.6,
  chunks: 0.15,
  codecs: 0.3,
  schemas: 0.25,
  partitions: 0.2,
  compaction: 0.4,
  trimming: 0.5,
  transactions: 0.15,
  skew: 0.12,
  seeks: 0.5,
  readers: 0.4,
  reconnects: 0.5,
  redelivery: 0.4,
  admin: 0.3,
};
type Feature = keyof typeof featureShares;

/** Removes the options that were not drawn, which keeps programs short. */
type Draft<T> = { [K in keyof T]: T[K] | undefined | false };
const drawn = <T>(draft: Draft<T>): T => Object.fromEntries(Object.entries(draft).filter(([, value]) => value !== undefined && value !== false)) as T;

export function generate(seed: number): Program {
  return new Generator(seed).program();
}

class Generator {
  readonly #random: SimRandom;
  readonly #features: ReadonlySet<string>;
  readonly #open = new Map<string, Subscribe | Read>();
  readonly #subscriptions = new Map<string, Subscribe>();
  readonly #transactions = new Set<string>();
  readonly #schema: Program['schema'];
  /** Unloading a topic with transactional acknowledgements can leave a Pulsar thread in an endless loop that blocks other topics. */
  readonly #mayUnload: boolean;
  #labelsCount = 0;
  #compactedCount = 0;
  #namesCount = 0;

  constructor(seed: number) {
    this.#random = new SimRandom(seed);
    this.#features = new Set(Object.entries(featureShares).flatMap(([feature, share]) => (this.#chance(share) ? [feature] : [])));
    this.#schema = this.#has('schemas') ? this.#oneOf(['string', 'avro', 'json'] as const) : undefined;
    this.#mayUnload = !this.#may('transactions', 0.6);
  }

  program(): Program {
    const partitions = this.#has('partitions') && this.#between(1, 3);
    const past = this.#chance(0.5) ? this.#past() : [];
    const steps = [...past, ...Array.from({ length: this.#between(8, 22) - Math.floor(past.length / 2) }, () => this.#step())];
    // Reopening shows the state that the steps left in each subscription.
    for (const transaction of this.#transactions) steps.push({ op: this.#oneOf(['commit', 'abort'] as const), transaction });
    for (const [name, options] of this.#subscriptions) steps.push(this.#open.has(name) ? { op: 'reopen', name } : options);
    return drawn<Program>({ partitions, schema: this.#schema, steps: [...steps, { op: 'finish' }] });
  }

  /** Rounds of publishing and housekeeping before the first consumer arrives. */
  #past(): Step[] {
    return Array.from({ length: this.#between(1, 3) }).flatMap(() => {
      const publish = this.#publish();
      return [publish, ...this.#housekeeping().flatMap(([weight, make]) => (this.#chance(weight / 6) ? [make()] : []))];
    });
  }

  #step(): Step {
    if (this.#labelsCount === 0 && this.#chance(0.6)) return this.#publish();
    const receivers = [...this.#open.values()];
    const consumers = receivers.filter((receiver) => receiver.op === 'subscribe');
    const acking = consumers.filter(({ autoAck }) => !autoAck);
    const readers = receivers.filter((receiver) => receiver.op === 'read' && receiver.hashRange === undefined);
    const replaceable = consumers.filter(({ type, sticky, nonDurable }) => type !== undefined && !sticky && !nonDurable);
    const on = <T>(candidates: T[], weight: number, make: (one: T) => Step): [number, () => Step] => [
      candidates.length > 0 ? weight : 0,
      () => make(this.#oneOf(candidates)),
    ];
    const weight = (feature: Feature, value: number): number => (this.#has(feature) ? value : 0);
    return this.#weighted<() => Step>([
      [8, () => this.#publish()],
      ...this.#housekeeping(),
      [[6, 2, 1][consumers.length] ?? 0, () => this.#subscribe()],
      [weight('readers', receivers.length - consumers.length < 2 ? 2 : 0), () => this.#reader('read')],
      [weight('readers', 3), () => this.#reader('scan')],
      on(acking, 8, (consumer) => this.#ack(consumer)),
      on(acking, weight('redelivery', 2), (consumer) => this.#nack(consumer)),
      on(acking, weight('redelivery', 2), ({ name }) => ({ op: 'redeliver', name })),
      on(receivers, weight('seeks', 4), ({ name }) => ({ op: 'seek', name, ...this.#target() })),
      on(receivers, 1.5, ({ name }) => this.#close(name)),
      on(consumers, 2, ({ name }) => ({ op: 'reopen', name })),
      on(replaceable, weight('reconnects', 2), ({ name }) => ({ op: 'handOver', name })),
      on(receivers, 1, ({ name }) => ({ op: 'lastMessageId', name })),
      on(readers, 2, ({ name }) => ({ op: 'hasMessageAvailable', name })),
      on(receivers, weight('reconnects', 1.5), () => ({ op: 'disconnect' })),
      on([...this.#subscriptions.keys()], weight('admin', 6), (name) => this.#admin(name)),
      on([...this.#transactions], 3, (transaction) => this.#endTransaction(transaction)),
      [weight('admin', 0.7), () => this.#createSubscription()],
      [weight('compaction', 0.7), () => ({ op: 'tableView' })],
    ])();
  }

  /** The steps that maintain a topic, with their weights. */
  #housekeeping(): [number, () => Step][] {
    const compact = (): Step => {
      this.#compactedCount = this.#labelsCount;
      return { op: 'compact' };
    };
    // Pulsar forgets an open transaction whose messages are trimmed.
    const mayTrim = this.#mayUnload && this.#labelsCount > 0 && this.#transactions.size === 0;
    return [
      [this.#has('compaction') && this.#compactedCount < this.#labelsCount ? 5 : 0, compact],
      [this.#has('reconnects') && this.#mayUnload ? 2 : 0, () => ({ op: 'unload' })],
      [this.#has('trimming') && mayTrim ? 3.5 : 0, () => ({ op: 'trim' })],
    ];
  }

  #publish(): Publish {
    const chunks = this.#may('chunks', 0.5) && this.#between(2, 4);
    const batch = !chunks && this.#may('batches', 0.7) && this.#oneOf([2, 3, 5, 10, 64, 65, 100, 129, 200]);
    const count = batch ? this.#between(Math.ceil(batch * 0.7), batch < 64 ? batch * 3 : batch + 20) : this.#between(1, 5);
    const alphabet = this.#has('compaction') ? 'aabbccddeeffABC-' : 'abcdef-';
    const hasKeys = this.#chance(this.#has('compaction') ? 0.95 : 0.6);
    const first = this.#labelsCount;
    this.#labelsCount += count;
    return drawn<Publish>({
      op: 'publish',
      first,
      count,
      keys: hasKeys && Array.from({ length: this.#between(1, Math.min(count, 6)) }, () => this.#oneOf([...alphabet])).join(''),
      batch,
      batchByKey: batch !== false && hasKeys && this.#chance(0.2),
      chunks,
      codec: this.#may('codecs', 0.7) && this.#oneOf(['LZ4', 'ZLIB', 'ZSTD', 'SNAPPY'] as const),
      skewHours: this.#may('skew', 0.4) && this.#oneOf([-48, -2, 2]),
      revision: (this.#schema === 'avro' || this.#schema === 'json') && this.#chance(0.4) && this.#oneOf([1, 1, 1, 2]),
      transaction: this.#transaction(),
    });
  }

  #subscribe(): Subscribe {
    const closed = [...this.#subscriptions.values()].filter(({ name }) => !this.#open.has(name));
    const earlier = closed.length > 0 && this.#chance(0.7) ? this.#oneOf(closed) : undefined;
    const options = earlier !== undefined && this.#chance(0.7) ? earlier : this.#consumerOptions(earlier?.name);
    this.#open.set(options.name, options);
    if (!options.nonDurable) this.#subscriptions.set(options.name, options);
    return options;
  }

  #consumerOptions(existing: string | undefined): Subscribe {
    const readCompacted = this.#may('compaction', 0.75);
    const type = this.#oneOf(
      readCompacted ? ([false, false, 'Failover'] as const) : ([false, 'Failover', 'Shared', 'Shared', 'Key_Shared'] as const),
    );
    const isShared = type === 'Shared' || type === 'Key_Shared';
    const nonDurable = existing === undefined && this.#chance(0.15);
    // A non-durable subscription restarts at the position of whichever consumer reconnects first.
    const consumers = isShared && !nonDurable && this.#chance(0.5) && this.#between(2, 3);
    const sticky = type === 'Key_Shared' && this.#chance(0.5);
    return drawn<Subscribe>({
      op: 'subscribe',
      name: existing ?? this.#name('s'),
      type,
      consumers,
      nonDurable,
      latest: this.#chance(0.15),
      sticky,
      readCompacted,
      inclusive: this.#may('seeks', 0.4),
      batchIndexAcks: this.#may('batches', 0.65),
      acks: this.#oneOf([false, 'receipt', 'grouped'] as const),
      // Each broker assigns keys in its own way, and a key that moves waits for its unacknowledged messages.
      autoAck: (type === 'Key_Shared' && consumers !== false && !sticky) || this.#chance(0.1),
      // Pulsar can stall when a batch leaves one of several consumers with negative permits.
      ...(consumers ? {} : this.#flowControl(!isShared)),
    });
  }

  #reader(op: Read['op']): Read {
    const half = this.#oneOf<[number, number]>([
      [0, 32767],
      [32768, 65535],
    ]);
    const options = drawn<Read>({
      op,
      name: this.#name('r'),
      start: this.#has('partitions') ? this.#oneOf(['earliest', 'earliest', 'latest'] as const) : this.#position(),
      inclusive: this.#chance(0.4),
      readCompacted: this.#may('compaction', 0.75),
      // hasMessageAvailable() does not know about hash ranges, so its answer would depend on messages outside the range.
      hashRange: op === 'read' && this.#chance(0.25) && half,
      seek: op === 'scan' && this.#may('seeks', 0.5) && this.#target(),
      ...this.#flowControl(op === 'read'),
    });
    if (op === 'read') this.#open.set(options.name, options);
    return options;
  }

  #flowControl(isOrdered: boolean): { pace?: number; queueSize?: number } {
    // With small queues, the client itself can reorder the messages of a partition.
    if (this.#has('partitions')) return {};
    if (isOrdered && this.#chance(0.25)) return { pace: this.#oneOf([1, 2, 7]) };
    return this.#chance(0.25) ? { queueSize: this.#oneOf([2, 5, 50]) } : {};
  }

  #ack({ name, type, nonDurable }: Subscribe): Step {
    const isOrdered = type === undefined || type === 'Failover';
    const transaction = !nonDurable && !this.#mayUnload && this.#transaction();
    const how = this.#oneOf([false, false, !transaction && 'list', isOrdered && 'cumulative'] as const);
    const selection = how === 'cumulative' ? this.#selection(['one', 'one', 'all']) : this.#selection();
    return drawn<Step & { op: 'ack' }>({ op: 'ack', name, how, ...selection, transaction });
  }

  /** On an ordered subscription each negative acknowledgement rewinds, so two of them would race. */
  #nack({ name, type }: Subscribe): Step {
    return { op: 'nack', name, ...(type === 'Shared' || type === 'Key_Shared' ? this.#selection() : this.#selection(['one'])) };
  }

  #close(name: string): Step {
    const isAlone = (this.#subscriptions.get(name)?.consumers ?? 1) === 1;
    this.#open.delete(name);
    return { op: isAlone && this.#chance(0.2) && this.#subscriptions.delete(name) ? 'unsubscribe' : 'close', name };
  }

  #admin(name: string): Step {
    return this.#weighted<Step>([
      [4, { op: 'backlog', name }],
      [2, { op: 'skip', name, count: this.#between(1, 4) }],
      [1, { op: 'clearBacklog', name }],
      [3, { op: 'resetCursor', name, ...this.#target() }],
      [this.#labelsCount > 0 ? 1 : 0, { op: 'expire', name, to: this.#label() }],
      [1, { op: 'expireOlder', name, seconds: this.#oneOf([0, 3600]) }],
    ]);
  }

  #createSubscription(): Step {
    const name = this.#name('s');
    this.#subscriptions.set(name, { op: 'subscribe', name });
    return { op: 'createSubscription', name, to: this.#position() };
  }

  /** A transaction begins with the first step that names it. */
  #transaction(): string | false {
    if (!this.#may('transactions', 0.5)) return false;
    const name = this.#transactions.size > 0 && this.#chance(0.6) ? this.#oneOf([...this.#transactions]) : this.#name('t');
    this.#transactions.add(name);
    return name;
  }

  #endTransaction(transaction: string): Step {
    this.#transactions.delete(transaction);
    return { op: this.#chance(0.6) ? 'commit' : 'abort', transaction };
  }

  #selection(picks: Selection['pick'][] = ['all', 'one', 'allBut', 'upTo', 'from', 'alternate']): Selection {
    const pick = this.#oneOf(picks);
    return pick === 'all' ? { pick } : { pick, index: this.#between(0, this.#chance(0.5) ? 5 : 200) };
  }

  #target(): Target {
    return this.#chance(0.35) ? { to: this.#position(), byTime: true } : { to: this.#position() };
  }

  #position(): Position {
    return this.#oneOf(['earliest', 'earliest', 'latest', this.#label(), this.#label(), this.#label()] as const);
  }

  #label(): number {
    return this.#between(0, this.#labelsCount);
  }

  #name(prefix: string): string {
    return `${prefix}${++this.#namesCount}`;
  }

  #has(feature: Feature): boolean {
    return this.#features.has(feature);
  }

  #may(feature: Feature, probability: number): boolean {
    return this.#has(feature) && this.#chance(probability);
  }

  #chance(probability: number): boolean {
    return this.#random.chance(probability);
  }

  /** Both ends are included. */
  #between(min: number, max: number): number {
    return Math.floor(this.#random.between(min, max + 1));
  }

  #oneOf<T>(items: readonly T[]): T {
    return items[this.#between(0, items.length - 1)] as T;
  }

  #weighted<T>(choices: [weight: number, choice: T][]): T {
    let rest = this.#random.fraction() * choices.reduce((sum, [weight]) => sum + weight, 0);
    for (const [weight, choice] of choices) {
      rest -= weight;
      if (rest < 0) return choice;
    }
    return (choices[0] as [number, T])[1];
  }
}
