import { comparePositions, entryId, type LedgerId, type Position, type StoredMessage } from '@daybook/proto';
import { eachInSteps, inSlices } from '@daybook/runtime/internal';
import type { Redriven, Sender } from '../../common/contract/dead-letters.ts';
import { topicErrors } from '../../common/contract/errors.ts';
import type {
  BacklogAnalysis,
  Caller,
  InitialPosition,
  MessageIds,
  ReadEntry,
  SeekTarget,
  SkipTarget,
  SubscriptionNotes,
} from '../../common/contract/topic.ts';
import { isLeadingChunk } from '../../common/payloads/chunks.ts';
import type { DeadLetterTopic } from '../../features/dead-letters/dead-letter-topic.ts';
import { deletedGeneration } from '../../features/replication/deleted-subscriptions.ts';
import { ReplicatorBacklog } from '../../features/replication/replicator-backlog.ts';
import { indexesExcept } from '../../features/subscriptions/base/batch-indexes.ts';
import { EntryDelivery } from '../../features/subscriptions/base/decoded-entry.ts';
import { lastMatch } from '../../features/subscriptions/dispatch/last-match.ts';
import { storeNotes } from '../../features/subscriptions/filter-changes.ts';
import { cancelIfOvertaken } from '../../features/subscriptions/jobs/cancelled-jobs.ts';
import { beforeFirstPublished } from '../../features/subscriptions/reading/entry-times.ts';
import type { ListedSubscription } from '../../features/subscriptions/reading/listed-subscription.ts';
import { anyEntry, firstEntry, walkLog } from '../../features/subscriptions/reading/log-walk.ts';
import type { TopicIndex } from '../../features/subscriptions/reading/topic-index.ts';
import { isReplicated, replicatedMark } from '../../features/subscriptions/replication-role.ts';
import { Subscription } from '../../features/subscriptions/subscription.ts';
import type { ManagedLedger, StoredEntry } from '../../storage/managed-ledger-api.ts';
import type { OffloadRequest } from '../../storage/offload/offload-api.ts';
import { deadLetterCursor, isSubscriptionCursor, waitingCursor } from '../../storage/stored-state.ts';
import { isAborted, isPassed, lastReadable, lastStable } from '../../storage/visibility.ts';
import { cutAt } from '../base/delays.ts';
import { checkOwnId, checkOwnMessageId, isOwnId } from '../base/foreign-ids.ts';
import { waitingAfter, waitingCursorOf } from '../base/retention-rule.ts';
import { resolvedStart, startOf, withBatchSize } from '../base/start-position.ts';
import type { TopicHost } from '../base/topic-host.ts';
import type { TopicTransactions } from '../parts/topic-transactions.ts';
import type { TopicParts } from './topic-parts.ts';

type LastMessage = (Position & { readonly batchIndex: number }) | undefined;

/** Bounds the reads for the id of the last message. */
const redrivenSkippedMax = 10_000;

/** As in Pulsar: more takes too long for a call. */
const analyzedEntriesMax = 10_000;

/** A persistent topic as its operators see it: made for one call. */
export class StoredMessages {
  /** For reading only. It includes the entries that transactions hide: apply `visibility.ts`. */
  readonly log: ManagedLedger;
  readonly #host: TopicHost;
  readonly #topic: TopicParts;

  constructor(host: TopicHost, topic: TopicParts) {
    this.#host = host;
    this.#topic = topic;
    this.log = topic.log;
  }

  get deadLetters(): DeadLetterTopic {
    return this.#topic.deadLetters;
  }

  /** The largest backlog, or the pending dead letters. With neither subscriptions nor dead letters, all entries are unconsumed. */
  unconsumedCount(): number {
    this.#topic.subscriptions.applyFilters();
    const { log } = this;
    const cursors = [...log.cursors.values()].filter((cursor) => isSubscriptionCursor(cursor) || cursor.name === deadLetterCursor);
    if (waitingAfter(log) !== undefined) cursors.push(waitingCursorOf(log) ?? log.openTransientCursor(waitingCursor, log.beforeFirst));
    return cursors.reduce((max, { backlog, backlogMessages }) => Math.max(max, backlog, backlogMessages), 0);
  }

  /** Whether the topic cannot have issued this id. The start of a dropped, empty ledger passes, and any id while there has been no message. */
  isForeignId(id: Position): boolean {
    const hasHadMessages = this.log.entriesCount > 0 || this.log.lastTrimmed !== undefined;
    return hasHadMessages && id.entryId >= 0 && !isOwnId(this.log, id);
  }

  /** Delivers the messages from the target on again, and skips none before it. */
  async replay(subscription: string, to: SeekTarget, caller: Caller): Promise<void> {
    if (typeof to === 'object' && 'position' in to) checkOwnMessageId(this.log, this.#topic.name.full, to.position);
    await this.#topic.subscriptions.listed(subscription).seek(to, { isReplay: true });
    this.#host.logger.info({ topic: this.#topic.name.full, subscription, to, caller: caller.address }, 'subscription replayed on request');
  }

  /** The highest stored sequence id of each producer; empty without deduplication. */
  async lastSequenceIds(): Promise<ReadonlyMap<string, bigint>> {
    // A migration adds partitions to a topic that is still closed.
    if (this.#topic.isLoading) return new Map();
    await this.#topic.policiesApplied();
    await this.#topic.publishing.deduplication.ready();
    return this.#topic.publishing.deduplication.lastSequenceIds();
  }

  /** Also finds entries that transactions hide. Not for showing to users. */
  async readUncommitted(position: Position): Promise<ReadEntry | undefined> {
    const entry = await this.log.readOne(position);
    return entry && new EntryDelivery(entry);
  }

  /** The `number`th message that a subscription has not acknowledged, from 1 on. */
  async peek(subscription: string, number: number): Promise<ReadEntry | undefined> {
    await this.#topic.policiesApplied();
    const { cursor } = this.#topic.backlogOf(subscription);
    if (number > cursor.backlog) return undefined;
    let left = number;
    const isSkipped = (position: Position): boolean => isPassed(this.log, cursor, position) || --left > 0;
    const entry = await firstEntry(this, { after: cursor.markDelete, upTo: this.log.lastConfirmed, isSkipped });
    return entry && this.#topic.read(entry.position);
  }

  /** Acknowledges everything up to a message, or that was due until then. `TOPIC_NOTHING_TO_EXPIRE`, `TOPIC_FOREIGN_MESSAGE_ID`. */
  async expire(name: string, upTo: MessageIds | { readonly publishTimeMs: number }, caller?: Caller): Promise<void> {
    this.#topic.assertOpen();
    const topic = this.#topic.name.full;
    const subscription = this.#topic.backlogOf(name);
    if (subscription.cursor.backlog === 0) throw topicErrors.NOTHING_TO_EXPIRE(name, topic);
    if ('ledgerId' in upTo) checkOwnId(this.log, topic, upTo);
    const expiredCount = await ('publishTimeMs' in upTo
      ? this.#expireDueBy(subscription, upTo.publishTimeMs)
      : subscription.expire(await withBatchSize(this.log, upTo)));
    this.#host.logger.info({ topic, subscription: name, expiredCount, caller: caller?.address }, 'messages expired on request');
  }

  async #expireDueBy(backlog: ListedSubscription | ReplicatorBacklog, timeMs: number): Promise<number> {
    const { delays } = this.#topic;
    const cut = await cutAt(this.log, timeMs);
    // A reader gets delayed messages at once.
    if (!(backlog instanceof Subscription || backlog instanceof ReplicatorBacklog)) return backlog.expire(cut.upTo);
    await delays.load(backlog.cursor, cut);
    return backlog.expire(delays.expired(backlog.cursor, cut));
  }

  /** Also skips what cannot be read. */
  async skip(name: string, what: SkipTarget, caller?: Caller): Promise<void> {
    this.#topic.assertOpen();
    const { log } = this;
    const topic = this.#topic.name.full;
    if (typeof what === 'object' && 'ledgerId' in what) checkOwnId(log, topic, what);
    const target = typeof what === 'object' && 'batchIndexes' in what ? await withBatchSize(log, what) : what;
    const backlog = this.#topic.backlogOf(name);
    const upTo = target === 'all' ? log.lastConfirmed : typeof target === 'object' && 'upTo' in target && target.upTo;
    if (upTo && backlog.cursor.isDurable && isSubscriptionCursor(backlog.cursor))
      await this.#topic.subscriptions.waiting.skipping(backlog.cursor, upTo);
    const skippedCount = await backlog.skip(target);
    this.#host.logger.info({ topic, subscription: name, skippedCount, caller: caller?.address }, 'messages skipped on request');
  }

  /** Takes redriven messages out of the backlogs of the other subscriptions, and cancelled ones out of all. A read would do that only later. */
  passRedriven(messages: readonly Redriven[]): Promise<void> {
    const { subscriptions, name: topic } = this.#topic;
    const pass = ({ name }: { name: string }): void => {
      const subscription = subscriptions.find(name);
      if (subscription === undefined) return;
      for (const { position, onlyFor, message } of messages)
        if (onlyFor !== name || cancelIfOvertaken(subscription.cursor, position, message.metadata, this.#host.clock.wallMs()))
          subscription.settlement.pass({ position, message: undefined }, 'none');
    };
    return inSlices(this.#host.clock, topic.tenant, eachInSteps(subscriptions.listDurable(), 10, pass));
  }

  /** Cancels a dead letter or a redriven message that this sender has stored. Durable when it resolves. */
  async cancelMoved(position: Position, { metadata }: StoredMessage, sender: Sender): Promise<void> {
    const name = sender.subscription === undefined ? metadata.onlyForSubscription : deadLetterCursor;
    if (name === undefined || (name !== deadLetterCursor && this.#topic.subscriptions.find(name) === undefined)) return;
    await this.#topic.cancellations.cancel(name, [{ ref: position, isJob: name === deadLetterCursor && !isLeadingChunk(metadata) }]);
  }

  /** The first entry that was published then or later; where the next one comes when there is none. */
  async positionAt(publishTimeMs: number): Promise<Position> {
    const { log } = this;
    const before = await beforeFirstPublished(log, publishTimeMs);
    // Behind the last one there is only a place.
    return before.ledgerId === log.lastConfirmed.ledgerId && before.entryId === log.lastConfirmed.entryId
      ? { ledgerId: before.ledgerId, entryId: entryId(before.entryId + 1) }
      : log.next(before);
  }

  /** Resolves a seek target to the start of a new subscription. */
  startOf(to: SeekTarget): Promise<InitialPosition> {
    return resolvedStart(this.log, to, this.#topic.compaction);
  }

  get index(): TopicIndex {
    return this.#topic.subscriptions.index;
  }

  /** The last message that a consumer can receive, under the filter of its subscription; undefined if there is none. `batchIndex` is -1 outside a batch. */
  async lastMessage({ isCompacted, subscription, caller }: { isCompacted: boolean; subscription?: string; caller?: Caller }): Promise<LastMessage> {
    const { compaction, subscriptions, name } = this.#topic;
    const { filter, cursor } = (subscription === undefined ? undefined : subscriptions.find(subscription)) ?? {};
    if (filter === undefined) return this.#lastUnfiltered(isCompacted);
    const work = this.#host.accounts.named(name.tenant);
    const parts = {
      work,
      log: this.log,
      index: this.index,
      filter,
      user: this.#host.accounts.ofUser(caller),
      isCondensed: cursor?.isDurable === true,
    };
    const isInView = isCompacted && compaction.view !== undefined;
    const found = await (isInView ? compaction.withView((view) => lastMatch(parts, view)) : lastMatch(parts, undefined));
    return found === 'unknown' ? this.#lastUnfiltered(isCompacted) : found;
  }

  async #lastUnfiltered(isCompacted: boolean): Promise<LastMessage> {
    const { log } = this;
    const { compaction } = this.#topic;
    const view = isCompacted ? compaction.view : undefined;
    const isInView = view !== undefined && (log.entriesCount === 0 || !isAfter(lastReadable(log), view.upTo));
    const compacted = isInView ? await compaction.withView((current) => current.lastLiveEntry()) : undefined;
    const entry = isInView ? compacted?.entry : await this.#lastForEverybody();
    if (entry === undefined) return undefined;
    const size = new EntryDelivery(entry).message?.metadata.messagesInBatch ?? 0;
    const hidden = compacted === undefined ? [] : [...compacted.droppedIndexes, ...compacted.tombstoneIndexes];
    return { ...entry.position, batchIndex: indexesExcept(size, hidden).at(-1) ?? -1 };
  }

  /** A reader would wait in vain for a message that was redriven for one subscription. */
  async #lastForEverybody(): Promise<StoredEntry | undefined> {
    const { log } = this;
    let entry = await log.readOne(lastReadable(log));
    for (let left = redrivenSkippedMax; entry !== undefined && left > 0; left--) {
      if (new EntryDelivery(entry).message?.metadata.onlyForSubscription === undefined) break;
      entry = await log.readOne(log.previous(entry.position));
    }
    return entry;
  }

  /** The `number`th entry from that end, from 1 on. With too few entries, it returns the one at the other end. */
  async examine(from: 'earliest' | 'latest', number: number): Promise<ReadEntry | undefined> {
    const { log } = this;
    if (log.visibility !== undefined) return this.#examineVisible(from === 'latest', number);
    const stored = log.ledgers().filter(({ entries }) => entries > 0);
    let left = number;
    let found: Position | undefined;
    for (const { ledgerId, entries } of from === 'earliest' ? stored : stored.reverse()) {
      const passed = Math.min(left, entries);
      found = { ledgerId: ledgerId as LedgerId, entryId: entryId(from === 'earliest' ? passed - 1 : entries - passed) };
      left -= passed;
      if (left === 0) break;
    }
    const entry = found && (await log.readOne(found));
    return entry && new EntryDelivery(entry);
  }

  async #examineVisible(isBackward: boolean, number: number): Promise<ReadEntry | undefined> {
    const { log } = this;
    let found: Position | undefined;
    let left = number;
    const isSkipped = (position: Position): boolean => {
      if (isAborted(log, position)) return true;
      found = position;
      return --left > 0;
    };
    await firstEntry(this, { after: log.beforeFirst, upTo: lastStable(log), isBackward, isSkipped });
    return found && this.#topic.read(found);
  }

  /** The log that holds the topic's transaction state, if it has any. */
  stateLog(): ReturnType<TopicTransactions['stateLog']> {
    return this.#topic.transactions.stateLog();
  }

  async startOffload(request: OffloadRequest, caller: Caller): Promise<void> {
    await this.#topic.policiesApplied();
    await this.log.offload.request(request);
    this.#host.logger.info({ topic: this.#topic.name.full, caller: caller.address }, 'offload requested');
  }

  /** Gives back whole ledgers that nobody needs, without waiting for the time when that happens by itself. */
  async trim(): Promise<void> {
    await this.#topic.checkAges();
    await this.log.trim();
  }

  /** Closes the current ledger, or a concurrent publish would keep it from being deleted. Resolves with the last position. */
  async prepareTruncation(): Promise<Position> {
    const { log } = this;
    if (this.#topic.isLoading) throw topicErrors.BEING_LOADED(this.#topic.name.full);
    if (log.entriesCount > 0 && log.terminatedAt === undefined) await log.roll();
    return log.lastConfirmed;
  }

  /** Everything that was published is gone, for everybody, also what a retention keeps. The entries after `mark` stay. */
  async truncate(caller: Caller, mark?: Position): Promise<void> {
    const { log } = this;
    const { name, subscriptions, features, publishing, isLoading } = this.#topic;
    if (isLoading) throw topicErrors.BEING_LOADED(name.full);
    // If the roll fails on full disks, trimming still frees space.
    const rolled = mark ?? this.prepareTruncation();
    await Promise.allSettled([rolled]);
    const upTo = mark ?? log.lastConfirmed;
    for (const feature of features) await feature.truncate?.(upTo, mark !== undefined);
    await publishing.takeSnapshots();
    await subscriptions.index.prepareTrim();
    await subscriptions.skipAll(upTo, () => log.trim({ isForced: true, upTo: mark }));
    await rolled;
    this.#host.logger.info({ topic: name.full, caller: caller.address }, 'topic truncated on request');
  }

  /** Counts what a subscription has not acknowledged, or everything from a place on; some of it when there is much. */
  async analyzeBacklog(subscription: string, from: InitialPosition | undefined): Promise<BacklogAnalysis> {
    const { log } = this;
    const { cursor } = this.#topic.backlogOf(subscription);
    const found = { entries: 0, messages: 0, first: undefined as Position | undefined, last: undefined as Position | undefined };
    const after = from === undefined ? cursor.markDelete : startOf(log, from);
    const isSkipped = (position: Position): boolean => isAborted(log, position) || (from === undefined && cursor.isAcknowledged(position));
    for await (const { entries } of walkLog(this, { filter: anyEntry, after, upTo: log.lastConfirmed, isSkipped }))
      for (const entry of entries) {
        if (found.entries === analyzedEntriesMax) return { ...found, isAborted: true };
        found.entries++;
        found.messages += new EntryDelivery(entry).message?.metadata.messagesInBatch ?? 1;
        found.first ??= entry.position;
        found.last = entry.position;
      }
    return { ...found, isAborted: false };
  }

  /** The indexes of the acknowledged messages in a partly acknowledged batch of `size`. */
  acknowledgedInBatch(subscription: string, position: Position, size: number): readonly number[] {
    return this.#topic.backlogOf(subscription).cursor.acknowledgedPart(position, size);
  }

  notesOf(subscription: string): SubscriptionNotes {
    const { cursor } = this.#topic.subscriptions.listed(subscription);
    return { properties: cursor.notes, isReplicated: isReplicated(cursor) };
  }

  /** Durable when it resolves. */
  async setNotes(subscription: string, notes: Partial<SubscriptionNotes>): Promise<void> {
    const found = this.#topic.subscriptions.get(subscription);
    const { cursor, replicationRole } = found;
    if (!cursor.isDurable) throw topicErrors.UNSUPPORTED('Storing properties on a non-durable subscription');
    if (notes.isReplicated === false) cursor.setProperties(new Map(cursor.properties).set(replicatedMark, 0n));
    // The time exceeds generations that this cluster has never seen.
    else if (notes.isReplicated && !isReplicated(cursor))
      replicationRole.begin(Math.max(Math.floor(this.#host.clock.wallMs()), deletedGeneration(this.log, subscription) + 1));
    this.#topic.replication?.subscriptions.wake();
    await (notes.properties === undefined ? cursor.flush() : storeNotes(found, notes.properties));
  }
}

function isAfter(entry: Position, position: Position): boolean {
  return entry.entryId >= 0 && comparePositions(entry, position) > 0;
}
