import { managedLedgerName, type TopicName, topicNameOfManagedLedger } from '@daybook/proto';
import { type Clock, forEachOf, type Logger } from '@daybook/runtime';
import type { ManagedLedgers } from '../managed-ledger/managed-ledger-api.js';
import type { Ownership } from '../ownership/ownership.js';
import { publishTimeOf } from './entry-times.js';

const readAtOnceMax = 4;

export interface SubscriptionBacklog {
  readonly name: string;
  /** In messages. */
  readonly backlog: number;
  readonly entriesCount: number;
  /** When its first message was stored; undefined without a backlog, or when that message could not be read. */
  readonly oldestMs: number | undefined;
}

interface IdleTopic {
  readonly name: TopicName;
  readonly subscriptions: readonly SubscriptionBacklog[];
}

export function totalBacklog(subscriptions: readonly SubscriptionBacklog[]): number {
  return subscriptions.reduce((sum, { backlog }) => sum + backlog, 0);
}

export interface IdleBacklogsParts {
  clock: Clock;
  logger: Logger;
  ledgers: ManagedLedgers;
  ownership: Ownership;
}

/**
 * Backlogs of the topics that this broker would serve and that nobody has asked for, so that a dead consumer shows from the start of the process on. They are
 * read from the metadata without loading the topics, in the background.
 */
export class IdleBacklogs {
  readonly #parts: IdleBacklogsParts;
  /** By full name; only those with a backlog. Undefined until all were read: half of a sum would look like good news. */
  #counts: Map<string, IdleTopic> | undefined;
  /** What becomes of {@link #counts}, while all are being read. */
  #next: Map<string, IdleTopic> | undefined;
  /** Could not be read, as bookies are away for example. */
  readonly #unknown = new Map<string, TopicName>();
  #readAtMs = Number.NEGATIVE_INFINITY;

  constructor(parts: IdleBacklogsParts) {
    this.#parts = parts;
  }

  /** Undefined while it is not known. */
  total(isLoaded: (full: string) => boolean): number | undefined {
    if (this.#counts === undefined) return undefined;
    let total = 0;
    for (const [full, count] of this.known()) if (!isLoaded(full)) total += count;
    return total;
  }

  /** Each that is known, by full name. */
  known(): ReadonlyMap<string, number> {
    return new Map(this.subscriptions().map(([full, subscriptions]) => [full, totalBacklog(subscriptions)]));
  }

  subscriptions(): [topic: string, subscriptions: readonly SubscriptionBacklog[]][] {
    return Array.from(this.#counts ?? [], ([full, { subscriptions }]) => [full, subscriptions]);
  }

  /** Since all were read. */
  get ageMs(): number {
    return this.#parts.clock.monoMs() - this.#readAtMs;
  }

  async readAll(stop: AbortSignal): Promise<void> {
    const counts = new Map<string, IdleTopic>();
    this.#next = counts;
    const all: TopicName[] = [];
    for await (const log of this.#parts.ledgers.names(stop)) {
      const name = topicNameOfManagedLedger(log);
      if (name !== undefined) all.push(name);
    }
    this.#unknown.clear();
    const { ownership } = this.#parts;
    for (const names of byNamespace(all)) await this.#readOwn(await ownership.own(names), counts, stop);
    if (stop.aborted || this.#next !== counts) return;
    this.#counts = counts;
    this.#next = undefined;
    this.#readAtMs = this.#parts.clock.monoMs();
  }

  /** Retries the topics that could not be read, and drops those that another broker owns by now. */
  async readUnknown(stop: AbortSignal): Promise<void> {
    for (const known of byNamespace(Array.from(this.#counts?.values() ?? [], ({ name }) => name))) {
      const own = new Set((await this.#parts.ownership.own(known)).map(({ full }) => full));
      for (const { full } of known) if (!own.has(full)) this.forget(full);
    }
    const names = [...this.#unknown.values()];
    this.#unknown.clear();
    if (this.#counts !== undefined) await this.#readOwn(names, this.#counts, stop);
  }

  /** The topic is not loaded here any more. Never rejects. */
  async read(name: TopicName): Promise<void> {
    const counts = this.#counts;
    if (counts === undefined) return;
    try {
      if ((await this.#parts.ownership.own([name])).length > 0) await this.#read(name, counts);
    } catch (error) {
      this.#parts.logger.debug({ topic: name.full, error }, 'the backlog of an unloaded topic is not known');
    }
  }

  /** It is loaded, or gone. */
  forget(full: string): void {
    this.#counts?.delete(full);
    this.#next?.delete(full);
    this.#unknown.delete(full);
  }

  /** Others may have any of them by now. */
  forgetAll(): void {
    this.#counts = undefined;
    this.#next = undefined;
    this.#readAtMs = Number.NEGATIVE_INFINITY;
  }

  async #readOwn(names: readonly TopicName[], counts: Map<string, IdleTopic>, stop: AbortSignal): Promise<void> {
    let readCount = 0;
    await forEachOf(names, readAtOnceMax, async (name) => {
      // A store in this very process answers without a pause, and others want their turn.
      if (++readCount % 20 === 0) await this.#parts.clock.sleep(1, stop);
      if (!stop.aborted) await this.#read(name, counts);
    });
    if (this.#unknown.size > 0) {
      this.#parts.logger.info(
        { topicsCount: this.#unknown.size },
        'backlogs of topics that are not loaded cannot be read yet: they are missing in the metric',
      );
    }
  }

  /** What cannot be read now counts as it did before. */
  async #read(name: TopicName, counts: Map<string, IdleTopic>): Promise<void> {
    let subscriptions = this.#counts?.get(name.full)?.subscriptions ?? [];
    try {
      const read: SubscriptionBacklog[] = [];
      for (const cursor of await this.#parts.ledgers.backlogs(managedLedgerName(name))) {
        const oldestMs = await cursor.readOldest().then(
          (entry) => entry && (entry.stamp?.storedAtMs ?? publishTimeOf(entry)),
          () => {
            this.#unknown.set(name.full, name);
            return subscriptions.find((before) => before.name === cursor.name)?.oldestMs;
          },
        );
        read.push({ name: cursor.name, backlog: await cursor.countMessages(), entriesCount: cursor.backlog, oldestMs });
      }
      subscriptions = read;
    } catch (error) {
      this.#unknown.set(name.full, name);
      this.#parts.logger.debug({ topic: name.full, error }, 'the backlog of a topic that is not loaded cannot be read now');
    }
    if (totalBacklog(subscriptions) > 0) counts.set(name.full, { name, subscriptions });
    else counts.delete(name.full);
  }
}

function byNamespace(names: readonly TopicName[]): Iterable<TopicName[]> {
  const namespaces = new Map<string, TopicName[]>();
  for (const name of names) {
    const others = namespaces.get(name.namespaceName);
    if (others === undefined) namespaces.set(name.namespaceName, [name]);
    else others.push(name);
  }
  return namespaces.values();
}
