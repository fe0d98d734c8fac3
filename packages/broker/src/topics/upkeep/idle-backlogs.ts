import { comparePositions, managedLedgerName, type TopicName, topicNameOfManagedLedger } from '@daybook/proto';
import { type Clock, forEachOf, type Logger } from '@daybook/runtime';
import { eachInSteps, inSlices } from '@daybook/runtime/internal';
import type { Ownership } from '../../cluster/ownership/ownership.ts';
import type { RevisedPolicies } from '../../cluster/policies/topic-policies.ts';
import { userMark } from '../../features/subscriptions/base/subscription-id.ts';
import type { CursorBacklog, StoredLog, StoredSpace } from '../../storage/managed-ledger-api.ts';
import type { ManagedLedgers } from '../../storage/managed-ledgers.ts';
import { logPropertiesWhere, waitingCursor } from '../../storage/stored-state.ts';
import type { DelayedEntries } from '../base/delayed-entries.ts';
import { isMigratingIn, loadingKey, policiesKey } from '../base/log-properties.ts';
import { storedIn } from '../base/own-policies.ts';
import { waitedUntilMs } from '../base/retention-records.ts';
import { waitingAfter, waitingCursorOf } from '../base/retention-rule.ts';
import { StoredFigures } from './stored-figures.ts';

const readAtOnceMax = 16;
const namesPerStep = 2000;

export interface SubscriptionBacklog {
  readonly name: string;
  /** In messages. */
  readonly backlog: number;
  readonly entriesCount: number;
  /** So many of those are not due. */
  readonly delayedCount?: number;
  /** When the first of its messages was or will be due; undefined without a backlog, or when that could not be read. */
  readonly oldestMs: number | undefined;
}

export interface IdleBacklog extends SubscriptionBacklog {
  readonly bytes: number;
  /** A user token has used it. */
  readonly isOfUser?: true;
}

export interface IdleTopic {
  readonly name: TopicName;
  readonly subscriptions: readonly IdleBacklog[];
  readonly deadLetters?: IdleBacklog | undefined;
  /** The topic-level policies, if any are set. */
  readonly policies?: RevisedPolicies | undefined;
  readonly space?: StoredSpace | undefined;
  /** The latest time at which a message of the oldest ledger is recorded as unconsumed. */
  readonly waitedUntilMs?: number | undefined;
  /** Its oldest ledger has waiting messages. They are `unchecked` if the filters of its users have never been applied to them. */
  readonly waiting?: 'known' | 'unchecked' | undefined;
  /** The messages that wait for a subscription, which count for the backlog quotas under the default retention. */
  readonly unsubscribed?: Pick<IdleBacklog, 'bytes' | 'oldestMs'> | undefined;
  /** A restore or import into it has not finished. */
  readonly isLoading?: true;
  readonly isTerminated?: true;
  /** It has a compacted view or a stored index. */
  readonly hasSideLogs?: true;
  /** A subscription has a ledger, which may hold the keys and reasons of finished jobs. */
  readonly hasCursorLedgers?: true;
  /** What has been found of its delayed entries, so that they are read once. */
  readonly delayed?: DelayedEntries | undefined;
  /** The last read failed, so this is an earlier state or none. */
  readonly failure?: { readonly cause: string; readonly sinceMs: number };
}

/** By full name. Undefined stands for a topic without subscriptions, messages and side logs. */
type IdleTopics = Map<string, IdleTopic | undefined>;

export function totalBacklog(subscriptions: readonly SubscriptionBacklog[]): number {
  return subscriptions.reduce((sum, { backlog }) => sum + backlog, 0);
}

export function isDue({ entriesCount, delayedCount = 0 }: SubscriptionBacklog): boolean {
  return entriesCount > delayedCount;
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
  /** Undefined until all were read: half of a sum would look like good news. */
  #counts: IdleTopics | undefined;
  /** What becomes of {@link #counts}, while all are being read. */
  #next: IdleTopics | undefined;
  #readingAll: Promise<void> | undefined;
  /** Topics that {@link readChanges} has found and not read yet. */
  #unreadCount = 0;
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
    for (const [full, subscriptions] of this.subscriptions()) if (!isLoaded(full)) total += totalBacklog(subscriptions);
    return total;
  }

  /** The subscriptions of each topic that has a backlog. */
  subscriptions(): [topic: string, subscriptions: readonly IdleBacklog[]][] {
    return this.topics().flatMap(({ name, subscriptions }) => (totalBacklog(subscriptions) > 0 ? [[name.full, subscriptions]] : []));
  }

  /** The topics that have subscriptions or dead letters, or that could not be read. */
  topics(): IdleTopic[] {
    return this.all().filter(({ subscriptions, deadLetters, failure }) => subscriptions.length > 0 || deadLetters !== undefined || failure);
  }

  /** Also those that only have messages. */
  all(): IdleTopic[] {
    return [...(this.#counts?.values() ?? [])].filter((topic) => topic !== undefined);
  }

  /** False while topics are known to be missing from {@link topics}. */
  get isComplete(): boolean {
    return this.#counts !== undefined && this.#unreadCount === 0;
  }

  /** Since all were read. */
  get ageMs(): number {
    return this.#parts.clock.monoMs() - this.#readAtMs;
  }

  /** Reads all of this broker's topics that are not loaded. Concurrent callers share one pass. */
  readAll(stop: AbortSignal, isLoaded: (name: TopicName) => boolean = () => false): Promise<void> {
    this.#readingAll ??= this.#readAll(stop, isLoaded).finally(() => (this.#readingAll = undefined));
    return this.#readingAll;
  }

  /** Reads the topics that have passed to this broker or could not be read, and drops those that have left it. */
  async readChanges(stop: AbortSignal, isLoaded: (name: TopicName) => boolean): Promise<void> {
    if (this.#counts === undefined) await this.readAll(stop, isLoaded);
    const counts = this.#counts;
    if (counts === undefined) return;
    const gone = new Set(counts.keys());
    const unread: TopicName[] = [];
    const compare = (name: TopicName): void => {
      gone.delete(name.full);
      if (!isLoaded(name) && (!counts.has(name.full) || counts.get(name.full)?.failure)) unread.push(name);
    };
    await inSlices(this.#parts.clock, 'idle topics', eachInSteps(await this.#ownNames(stop), 1000, compare));
    if (stop.aborted) return;
    for (const full of gone) this.forget(full);
    this.#unreadCount = unread.length;
    await this.#readOwn(unread, counts, stop, isLoaded).finally(() => (this.#unreadCount = 0));
  }

  async #ownNames(stop: AbortSignal): Promise<TopicName[]> {
    const { ledgers, ownership } = this.#parts;
    const all: TopicName[] = [];
    for await (const log of ledgers.names(stop)) {
      const name = topicNameOfManagedLedger(log);
      if (name !== undefined) all.push(name);
    }
    const own: TopicName[] = [];
    for (const names of byNamespace(all)) {
      for (let from = 0; from < names.length; from += namesPerStep) {
        if (from > 0) await this.#parts.clock.sleep(1, stop);
        own.push(...(await ownership.own(names.slice(from, from + namesPerStep))));
      }
    }
    return own;
  }

  async #readAll(stop: AbortSignal, isLoaded: (name: TopicName) => boolean): Promise<void> {
    const counts: IdleTopics = new Map();
    this.#next = counts;
    const own = (await this.#ownNames(stop)).filter((name) => !isLoaded(name));
    this.#unknown.clear();
    await this.#readOwn(own, counts, stop, isLoaded);
    if (stop.aborted || this.#next !== counts) return;
    this.#counts = counts;
    this.#next = undefined;
    this.#readAtMs = this.#parts.clock.monoMs();
  }

  /** Retries the topics that could not be read, and drops those that another broker owns by now. */
  async readUnknown(stop: AbortSignal): Promise<void> {
    for (const known of byNamespace(this.all().map(({ name }) => name))) {
      const own = new Set((await this.#parts.ownership.own(known)).map(({ full }) => full));
      for (const { full } of known) if (!own.has(full)) this.forget(full);
    }
    const names = [...this.#unknown.values()];
    this.#unknown.clear();
    if (this.#counts !== undefined) await this.#readOwn(names, this.#counts, stop);
  }

  /** The topic is not loaded here any more. Never rejects. */
  async read(name: TopicName): Promise<void> {
    // A pass in progress may have skipped it.
    const counts = this.#counts ?? this.#next;
    const next = this.#next;
    if (counts === undefined) return;
    try {
      if ((await this.#parts.ownership.own([name])).length === 0) return;
      await this.#read(name, counts);
      next?.set(name.full, counts.get(name.full));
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

  async #readOwn(names: readonly TopicName[], counts: IdleTopics, stop: AbortSignal, isLoaded?: (name: TopicName) => boolean): Promise<void> {
    let readCount = 0;
    await forEachOf(names, readAtOnceMax, async (name) => {
      // A store in this very process answers without a pause, and others want their turn.
      if (++readCount % 20 === 0) await this.#parts.clock.sleep(1, stop);
      // After a takeover, clients load most topics before their turn comes.
      if (!stop.aborted && !isLoaded?.(name)) await this.#read(name, counts);
    });
    if (this.#unknown.size > 0) {
      this.#parts.logger.info(
        { topicsCount: this.#unknown.size },
        'backlogs of topics that are not loaded cannot be read yet: they are missing in the metric',
      );
    }
  }

  /** What cannot be read now counts as it did before. */
  async #read(name: TopicName, counts: IdleTopics): Promise<void> {
    const before = this.#counts?.get(name.full);
    try {
      const log = await this.#parts.ledgers.inspect(managedLedgerName(name));
      const figures = log.entries && new StoredFigures(this.#parts.clock, log.entries, before?.delayed);
      const measure = async (cursor: CursorBacklog, known: IdleBacklog | undefined): Promise<IdleBacklog> => {
        const counts = { name: cursor.name, backlog: await cursor.countMessages(), entriesCount: cursor.backlog };
        const found = await (figures as StoredFigures).of(cursor, known?.oldestMs);
        return Object.assign(found, counts, cursor.properties.has(userMark) ? { isOfUser: true as const } : {});
      };
      const known = new Map(before?.subscriptions.map((one) => [one.name, one]));
      const subscriptions: IdleBacklog[] = [];
      for (const cursor of log.subscriptions) subscriptions.push(await measure(cursor, known.get(cursor.name)));
      const deadLetters = log.deadLetters?.backlog ? await measure(log.deadLetters, before?.deadLetters) : undefined;
      const policies = log.properties.has(policiesKey) ? storedIn(log.properties) : undefined;
      const { space, isTerminated } = log;
      const hasSideLogs = logPropertiesWhere(log.properties, 'erasure', 'rewrites').size > 0;
      const isLoading = log.properties.has(loadingKey) && !isMigratingIn(log.properties);
      const unsubscribed = figures && (await unsubscribedIn(log, figures));
      if (figures?.isComplete === false) this.#unknown.set(name.full, name);
      const topic = {
        name,
        subscriptions,
        deadLetters,
        policies,
        space,
        waitedUntilMs: space && waitedUntilMs(log.properties, space.oldestLedgerEnd.ledgerId),
        waiting: waitingIn(log),
        unsubscribed,
        ...(figures?.delayed && { delayed: figures.delayed }),
        ...(isLoading && { isLoading }),
        ...(isTerminated && { isTerminated }),
        ...(hasSideLogs && { hasSideLogs }),
        ...(log.subscriptions.some(({ hasLedger }) => hasLedger) && { hasCursorLedgers: true as const }),
      };
      counts.set(name.full, subscriptions.length > 0 || space !== undefined || hasSideLogs || isTerminated || isLoading ? topic : undefined);
    } catch (error) {
      this.#unknown.set(name.full, name);
      const failure = { cause: (error as Error).message, sinceMs: before?.failure?.sinceMs ?? this.#parts.clock.monoMs() };
      counts.set(name.full, { name, subscriptions: [], ...before, failure });
      this.#parts.logger.debug({ topic: name.full, error }, 'the backlog of a topic that is not loaded cannot be read now');
    }
  }
}

function waitingIn(log: StoredLog): IdleTopic['waiting'] {
  const after = waitingAfter(log);
  if (after === undefined || log.space === undefined || comparePositions(after, log.space.oldestLedgerEnd) >= 0) return undefined;
  return log.subscriptions.length > 0 && waitingCursorOf(log) === undefined ? 'unchecked' : 'known';
}

async function unsubscribedIn(log: StoredLog, figures: StoredFigures): Promise<IdleTopic['unsubscribed']> {
  const after = log.deadLetters === undefined ? waitingAfter(log) : undefined;
  const stored = waitingCursorOf(log);
  const waiting = after && (stored !== undefined && comparePositions(stored.markDelete, after) >= 0 ? stored : log.after(after, waitingCursor));
  // An offloaded entry cannot be read here. The end of its ledger gives a lower bound of its age.
  return waiting?.backlog ? figures.of(waiting, log.space?.acknowledgedStoredMs) : undefined;
}

function byNamespace(names: readonly TopicName[]): Iterable<TopicName[]> {
  return Map.groupBy(names, ({ namespaceName }) => namespaceName).values();
}
