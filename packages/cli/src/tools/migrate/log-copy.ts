import { isDeepStrictEqual } from 'node:util';
import { type CursorState, type LoadStatus, origin, type TopicStart } from '@daybook/broker/backup';
import { compactionWantedKey, deduplicationCursor, encodePage, stampOfTime } from '@daybook/broker/internal';
import { topicPath } from '@daybook/client';
import { type Position, parseTopicName } from '@daybook/proto';
import { cliErrors } from '../../common/errors.ts';
import { ignoring } from '../backup/broker-calls.ts';
import { isUnfinishedCopy, loadStatusOf } from './discard.ts';
import { checkLateMessages } from './late-messages.ts';
import type { LogPart } from './record.ts';
import { copySchemas } from './schemas.ts';
import { wholeName } from './selection.ts';
import { settingRequests } from './settings.ts';
import type { Sides } from './sides.ts';
import {
  createdMsOf,
  cursorOf,
  cursorsOf,
  earlier,
  entriesAfter,
  finalPositionOf,
  inspectLog,
  isAfter,
  isMigrated,
  later,
  type SourceLog,
  statsOf,
  storedLog,
  subscriptionsIn,
} from './source-log.ts';
import { readSource, type SourceEntry, type SourceRange } from './source-reader.ts';
import { type Tally, verifyRange } from './verify.ts';

export interface CopyParts {
  readonly sides: Sides;
  readonly tally: Tally;
  /** The copies of all partitions of a topic. */
  partitionsOf(topic: string): LogCopy[];
  /** Called after each page. */
  advanced(): void;
  warn(text: string): void;
}

/** The copy of one topic or partition. Entries keep their positions, so the target alone tells where to continue. */
export class LogCopy {
  readonly topic: string;
  readonly namespace: string;
  /** Clients may use the topic on the target. */
  isOpen: boolean;
  /** The source takes no more messages, and sends its clients to the target. */
  isSealed = false;
  /** The topic is open, the source is sealed, and the target has got all its messages. */
  isFinal = false;
  /** The topic's schemas and settings are on the target. */
  isPrepared = false;
  /** Clients are waiting, so of an earlier run's entries only those are verified that it has not verified and a subscription needs. */
  readonly wasSkipped: boolean;
  log: SourceLog | undefined;
  readonly #parts: CopyParts;
  readonly #wasMarked: boolean;
  #cursorNames: string | undefined;
  /** The start of the source's log when its creation time was last compared. A recreated topic has another. */
  #identifiedAt: Position | undefined;
  #reached: Position | undefined;
  #verified: Position = origin;
  /** This run has verified nothing up to here. */
  #skipped: Position = origin;
  /** The end of the compacted view on the target. */
  #viewEnd: Position | undefined;
  #isViewVerified = false;

  constructor(parts: CopyParts, topic: string, status: LoadStatus | undefined, isMarked: boolean) {
    const isOurs = status?.id === parts.sides.id;
    this.#parts = parts;
    this.#wasMarked = isMarked;
    this.topic = topic;
    this.namespace = parseTopicName(topic).namespaceName;
    this.wasSkipped = isOurs && isMarked;
    this.isOpen = isOurs && !status.isLoading;
  }

  /** Of the entries that the source retains. */
  get counts(): { total: number; copied: number; verified: number } {
    const [total = 0, uncopied = 0, unverified = 0] = [origin, this.#reached ?? origin, this.#verified].map(
      (after) => this.log && entriesAfter(this.log, after),
    );
    return { total, copied: this.isOpen ? total : total - uncopied, verified: total - unverified };
  }

  get reached(): { copied: Position | undefined; verified: Position } {
    return { copied: this.#reached, verified: this.#verified };
  }

  get subscriptionsCount(): number {
    return this.#part.subscriptions?.length ?? 0;
  }

  /** The partitions whose subscriptions this one gets, because its copy began during or after the cut-over. */
  get lateSiblings(): LogCopy[] {
    return this.#part.isLate || this.#part.isAdded ? this.#parts.partitionsOf(wholeName(this.topic)) : [];
  }

  get hasRecordedSubscriptions(): boolean {
    return this.#part.subscriptions !== undefined;
  }

  /** Creates the topic on the target, closed to clients. */
  async begin(): Promise<void> {
    if (this.isOpen || this.#reached !== undefined) return;
    const { sides } = this.#parts;
    const status = await this.#refreshStatus();
    if (this.isOpen) return;
    const isBegun = isUnfinishedCopy(sides, status);
    this.#viewEnd = isBegun ? (await sides.target.calls.onTopic<TopicStart>('GET', this.topic, 'start')).lastTrimmed : undefined;
    // Release 0.4.0 kept its progress in a note.
    const noted = isBegun ? (JSON.parse(status?.note ?? '{}') as LogPart) : {};
    const unknown: LogPart = { complete: undefined, verified: undefined, end: undefined, marks: undefined };
    const fresh: LogPart = isBegun ? {} : { ...unknown, isLate: this.#isCuttingOver || undefined };
    const added: LogPart = !isBegun && this.#isAddedLate ? { isAdded: true } : {};
    await this.#update((part) => ({ ...noted, ...part, ...fresh, ...added }));
    await this.#start();
    for (const request of this.#part.restore ?? []) await sides.target.calls.json(...request);
    await this.#set({ restore: undefined });
    this.#reached = await this.#send([], origin);
    if (this.wasSkipped) {
      this.#skipped = this.#reached;
      this.#verified = this.#reached;
      this.#isViewVerified = this.#viewEnd !== undefined;
    }
  }

  /** Copies and verifies what the source has now. `isMarked`: its namespace is marked as migrated. */
  follow(isMarked: boolean): Promise<void> {
    return this.#unlessOpened(async () => {
      await this.#inspect(isMarked);
      await this.#copy();
      await this.#verify(this.#reached as Position);
    });
  }

  /** Records the subscriptions, before the mark lets the source delete the drained ones, and how far the copy is verified. */
  recordBeforeMark(): Promise<void> {
    return this.#unlessOpened(async () => {
      await this.#inspect(false);
      if (!this.wasSkipped) await this.#set({ verified: this.#verified });
    });
  }

  /** Copies the rest, the schemas and the subscriptions, and opens the topic. The source must not take messages any more. */
  async open({ redirects, abandonsTransactions }: { redirects: boolean; abandonsTransactions: boolean }): Promise<void> {
    const { sides } = this.#parts;
    const { source, target, id } = sides;
    if ((await statsOf(source.calls, this.topic)).ongoingTxnCount) {
      const text = `an open transaction hides the last messages of ${this.topic} on Pulsar`;
      if (!abandonsTransactions) throw cliErrors.NOT_DONE(`${text}: --abandon-transactions cuts over without them`);
      this.#parts.warn(`${text}, so they are not copied`);
    }
    for (let isStored = false; !isStored;) {
      this.#cursorNames = undefined;
      await this.follow(redirects);
      if (this.isOpen) return;
      const reached = this.#reached as Position;
      isStored = !isAfter(reached, await this.#send([], reached, true));
    }
    const reached = this.#reached as Position;
    const end = later(reached, (this.log as SourceLog).last);
    await this.#unlessOpened(async () => {
      await this.#verify(end);
      await copySchemas(sides, wholeName(this.topic));
      // Consumers go on acknowledging, and receive again what they acknowledge after this.
      await this.#inspect(redirects);
      const log = this.log as SourceLog;
      const cursors = await this.#finalCursors(log, end);
      if (this.#reached !== reached || isAfter(log.last, end) || (redirects && !this.isSealed))
        throw cliErrors.SOURCE_CHANGED(`${this.topic} changed on Pulsar while its copy was being opened`);
      if (isAfter(reached, await this.#send([], origin))) throw cliErrors.COPY_REOPENED(this.topic, 'during its cut-over');
      await this.#set({ end, marks: cursors.map(({ name, markDelete }) => [name, markDelete]) });
      await target.calls.onTopic('PUT', this.topic, `restore/${id}/end`, {
        cursors,
        sequenceIds: [],
        isTerminated: this.#part.isTerminated === true,
      });
      // A client can create a missing topic on the source while the mark is lifted.
      this.isOpen = true;
      this.isFinal = redirects && !log.isAbsent;
    });
    if (this.log?.isCompacted) await target.calls.json('PUT', `${topicPath(this.topic)}/compaction`).catch(ignoring(409));
  }

  /** Throws if the source of an open topic has messages that the target never got. */
  async checkSource(isMarked: boolean): Promise<void> {
    const { sides, tally } = this.#parts;
    const verify = (upTo: Position): Promise<void> =>
      verifyRange(sides, { topic: this.topic, after: this.#verified, upTo, isCompacted: false }, tally, this.#noteVerified);
    this.isFinal = await checkLateMessages(sides, this.topic, { isMarked, verify });
  }

  get #part(): LogPart {
    return this.#parts.sides.record.get('log', this.topic);
  }

  #update(change: (part: LogPart) => LogPart): Promise<void> {
    return this.#parts.sides.record.update('log', this.topic, change);
  }

  #set(fields: LogPart): Promise<void> {
    return this.#parts.sides.record.set('log', this.topic, fields);
  }

  get #isCuttingOver(): boolean {
    return this.#wasMarked || this.#parts.sides.record.get('namespace', this.namespace).isCuttingOver === true;
  }

  get #isAddedLate(): boolean {
    const isOlder = (copy: LogCopy): boolean => copy.isOpen || (this.#isCuttingOver && !copy.#part.isLate && copy.hasRecordedSubscriptions);
    return this.#part.createdMs === undefined && this.#parts.partitionsOf(wholeName(this.topic)).some((copy) => copy !== this && isOlder(copy));
  }

  async #refreshStatus(): Promise<LoadStatus | undefined> {
    const { sides } = this.#parts;
    const status = await loadStatusOf(sides, this.topic);
    if (status?.id === sides.id && !status.isLoading) {
      await sides.record.refresh('log', this.topic);
      this.isOpen = true;
    }
    return status;
  }

  /** Another run may do the cut-over at any time. */
  async #unlessOpened(work: () => Promise<void>): Promise<void> {
    try {
      await this.begin();
      if (!this.isOpen) await work();
    } catch (error) {
      await this.#refreshStatus().catch(() => undefined);
      if (!this.isOpen) throw error;
    }
  }

  /** Subscriptions that only the target had get all messages. So do those of other partitions, on a partition that came late. */
  #cursors(log: SourceLog, end: Position): CursorState[] {
    const own = this.#parts.sides.record.get('topic', wholeName(this.topic)).own?.subscriptions ?? [];
    const assumed = [...own, ...this.lateSiblings.flatMap((copy) => copy.#part.subscriptions ?? [])];
    const all = [...assumed.map((one) => ({ ...one, isAtStart: true as const })), ...(this.#part.subscriptions ?? [])];
    const cursors = cursorsOf([...new Map(all.map((one) => [one.name, one])).values()], log, end);
    // If Pulsar had deleted such a subscription as drained, a consumer has created it here after the first messages.
    const others = this.#part.isAdded ? this.lateSiblings.filter((copy) => copy !== this) : [];
    const mayHaveSkipped = new Set(others.flatMap((copy) => copy.#part.subscriptions ?? []).map(({ name }) => name));
    return cursors.map((cursor) => (mayHaveSkipped.has(cursor.name) ? { ...cursor, markDelete: origin } : cursor));
  }

  /** A subscription without a cursor counts as drained only if the source does not list it either. */
  async #finalCursors(log: SourceLog, end: Position): Promise<CursorState[]> {
    const { source, record } = this.#parts.sides;
    const { subscriptions = [] } = await record.refresh('log', this.topic);
    const missing = new Set(subscriptions.flatMap(({ name }) => (cursorOf(log, name) === undefined ? name : [])));
    const listed = missing.size === 0 ? undefined : subscriptionsIn(await statsOf(source.calls, this.topic)).find(({ name }) => missing.has(name));
    if (listed !== undefined) throw cliErrors.SOURCE_CHANGED(`Pulsar has no position for subscription ${listed.name} of ${this.topic}`);
    return this.#cursors(log, end);
  }

  async #start(): Promise<void> {
    const { target, id } = this.#parts.sides;
    const properties = this.log?.isCompacted ? [[compactionWantedKey, '']] : [];
    await target.calls.onTopic('PUT', this.topic, `restore/${id}/start`, { properties, lastTrimmed: this.#viewEnd });
  }

  /** Returns the last entry that the target has. A broker that reopens the topic drops its unfinished ledger. */
  #send(page: readonly SourceEntry[], after: Position, isLast = false): Promise<Position> {
    const { target, id } = this.#parts.sides;
    // With the time of publishing, the copy does not renew an entry's TTL and retention.
    const entries = page.map(({ position, payload, metadata }) => ({
      position,
      payload: Buffer.concat([stampOfTime(metadata.publishTimeMs), payload]),
    }));
    return target.calls.onTopic('PUT', this.topic, `restore/${id}/entries?isLast=${isLast}`, encodePage({ reached: after, entries }));
  }

  async #inspect(isMarked: boolean): Promise<void> {
    const { source } = this.#parts.sides;
    const { subscriptions: known = [], createdMs } = this.#part;
    const log = await inspectLog(source.calls, this.topic);
    const isIdentified = !log.isAbsent && isDeepStrictEqual(log.start, this.#identifiedAt);
    const stored = log.isTerminated || !isIdentified ? await storedLog(source.calls, this.topic) : undefined;
    const final = finalPositionOf(stored);
    if (log.isAbsent ? stored?.ledgers?.length : final !== undefined && isAfter(final, log.last))
      throw cliErrors.SOURCE_CHANGED(`${this.topic} changed on Pulsar while it was being inspected`);
    this.log = log;
    const storedMs = createdMsOf(stored);
    if (storedMs !== undefined && storedMs !== (createdMs ?? storedMs)) {
      await this.#replaceTopic(storedMs, isMarked);
      return this.#inspect(isMarked);
    }
    this.isSealed = isMigrated(stored) || (isMarked && (final !== undefined || log.isAbsent));
    const isTerminated = this.#part.isTerminated || (final !== undefined && !isMigrated(stored));
    if (storedMs !== undefined) await this.#set({ createdMs: storedMs, isTerminated });
    this.#identifiedAt = log.start;
    const cursorNames = JSON.stringify([...log.cursors.keys()]);
    if (cursorNames === this.#cursorNames) return;
    // Pulsar itself deletes subscriptions only on a terminated topic.
    const deleted = known.filter(({ name, isAtStart }) => !(log.isTerminated || log.isAbsent || isAtStart || cursorOf(log, name)));
    const current = subscriptionsIn(await statsOf(source.calls, this.topic));
    // One that is newer than the positions must not count as drained.
    if (current.some(({ name }) => cursorOf(log, name) === undefined)) this.log = await inspectLog(source.calls, this.topic);
    await this.#update((part) => {
      const byName = new Map(part.subscriptions?.map((one) => [one.name, one]));
      for (const { name } of deleted) byName.delete(name);
      for (const one of current) byName.set(one.name, one);
      return { ...part, subscriptions: [...byName.values()] };
    });
    this.#cursorNames = cursorNames;
  }

  /** The source has another topic under this name. During a cut-over, Pulsar deleted the old one as drained, so its subscriptions go on. */
  async #replaceTopic(createdMs: number, isMarked: boolean): Promise<void> {
    await this.#restart();
    const kept = isMarked || this.#isCuttingOver ? this.#part.subscriptions : [];
    await this.#set({ createdMs, isTerminated: false, subscriptions: kept?.map((one) => ({ ...one, isAtStart: true })) });
    this.#cursorNames = undefined;
  }

  async #copy(): Promise<void> {
    const log = this.log as SourceLog;
    this.#reached = await this.#send([], origin);
    this.#verified = earlier(this.#verified, this.#reached);
    // Another run may have recorded the entries that are missing now as verified.
    if (isAfter(log.last, this.#reached)) await this.#parts.sides.record.refresh('log', this.topic);
    const { complete, verified = origin } = this.#part;
    if (isAfter(verified, this.#reached)) await this.#set({ verified: this.#reached });
    const completeBefore = Math.max(this.#reached.ledgerId, complete && !isAfter(complete.reached, this.#reached) ? complete.beforeLedgerId : -1);
    if (log.isCompacted && log.start.ledgerId > completeBefore) await this.#copyView(log);
    if (!(await this.#copyRange({ topic: this.topic, after: this.#reached, upTo: log.last, isCompacted: false }))) return this.#copy();
    if (!log.isCompacted) return;
    const now = await inspectLog(this.#parts.sides.source.calls, this.topic);
    if (isAfter(now.start, log.start)) {
      // The reader may have missed what was trimmed.
      this.log = now;
      await this.#restart();
      return this.#copy();
    }
    const beforeLedgerId = (isAfter(log.last, this.#reached) ? log.start : log.ledgers.at(-1))?.ledgerId ?? -1;
    if (beforeLedgerId !== this.#part.complete?.beforeLedgerId) await this.#set({ complete: { reached: this.#reached, beforeLedgerId } });
  }

  /** Copies the keys of trimmed ledgers. If these have overtaken the copy, their tombstones are gone, so it begins again. */
  async #copyView(log: SourceLog): Promise<void> {
    if ((this.#reached as Position).ledgerId >= 0) await this.#restart();
    if (!(await this.#copyRange({ topic: this.topic, after: origin, upTo: log.start, isCompacted: true })))
      throw cliErrors.COPY_REOPENED(this.topic, 'while its compacted view was copied');
    await this.#send([], this.#reached as Position, true);
    await this.#set({ complete: { reached: this.#reached as Position, beforeLedgerId: log.start.ledgerId } });
  }

  async #restart(): Promise<void> {
    const { target, id } = this.#parts.sides;
    const subscriptions = this.#part.subscriptions?.map(({ name }) => name) ?? [];
    // A partition's settings are stored with its topic.
    const restore = this.topic === wholeName(this.topic) ? await settingRequests(target, this.topic, subscriptions) : undefined;
    await this.#set({ restore });
    this.#reached = undefined;
    this.#verified = origin;
    this.#skipped = origin;
    this.#isViewVerified = false;
    await target.calls.onTopic('DELETE', this.topic, `restore/${id}`);
    await this.begin();
    if (this.isOpen) throw cliErrors.NOT_DONE(`another run has opened ${this.topic}`);
  }

  /** False if the target has fallen back. */
  async #copyRange(range: SourceRange): Promise<boolean> {
    for await (const page of readSource(this.#parts.sides, range)) {
      const { position } = page.at(-1) as SourceEntry;
      if (range.isCompacted) {
        this.#viewEnd = position;
        await this.#start();
      }
      const reached = await this.#send(page, this.#reached as Position).catch(ignoring(409));
      // An interrupted cut-over has closed the ledger, and the source has continued it.
      if (reached === undefined) await this.#restart();
      if (reached === undefined || isAfter(position, reached)) return false;
      this.#reached = position;
      this.#parts.advanced();
    }
    return true;
  }

  async #verify(upTo: Position): Promise<void> {
    const { sides, tally } = this.#parts;
    const topic = this.topic;
    const reached = this.#reached as Position;
    const viewEnd = this.#viewEnd ?? origin;
    const subscriptions = this.#cursors(this.log as SourceLog, reached).filter(({ name }) => name !== deduplicationCursor);
    const acknowledged = subscriptions.reduce((first, { markDelete }) => earlier(first, markDelete), this.#skipped);
    const needed = later(acknowledged, this.#part.verified ?? origin);
    if (isAfter(this.#skipped, needed)) {
      this.#skipped = needed;
      this.#verified = needed;
      this.#isViewVerified &&= !isAfter(viewEnd, needed);
    }
    try {
      if (!this.#isViewVerified) await verifyRange(sides, { topic, after: origin, upTo: viewEnd, isCompacted: true }, tally, () => {});
      this.#isViewVerified = this.#viewEnd !== undefined;
      await verifyRange(sides, { topic, after: later(this.#verified, viewEnd), upTo, isCompacted: false }, tally, this.#noteVerified);
    } catch (error) {
      if (!cliErrors.COPY_DIFFERS.is(error) || !isAfter(reached, await this.#send([], origin))) throw error;
      throw cliErrors.COPY_REOPENED(topic, 'during its verification');
    }
  }

  readonly #noteVerified = (position: Position): void => {
    this.#verified = position;
    this.#parts.advanced();
  };
}
