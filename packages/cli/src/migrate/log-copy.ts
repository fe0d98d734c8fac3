import { type LoadStatus, origin, type TopicStart } from '@daybook/broker/backup';
import { compactionWantedKey, encodePage, stampOfTime } from '@daybook/broker/internal';
import { ClientError, topicPath } from '@daybook/client';
import { type Position, parseTopicName, partitionedTopicOf } from '@daybook/proto';
import { ignoring } from '../backup/broker-calls.js';
import { positionText } from '../backup/topic-source.js';
import { cliErrors } from '../errors.js';
import { copySchemas } from './schemas.js';
import { keepingSettings } from './settings.js';
import type { Sides } from './sides.js';
import {
  cursorOf,
  cursorsOf,
  earlier,
  entriesAfter,
  inspectLog,
  isAfter,
  isMigrated,
  later,
  type SourceLog,
  type Subscription,
  statsOf,
  storedLog,
  subscriptionsIn,
} from './source-log.js';
import { readSource, type SourceEntry, type SourceRange } from './source-reader.js';
import { type Tally, verifyRange } from './verify.js';

/** What the source forgets during a cut-over. The target stores it with the unfinished copy. Persisted. */
interface Note {
  readonly subscriptions: readonly Subscription[];
  /** By its users, and not by the cut-over. */
  readonly isTerminated: boolean;
  /** Of a compacted topic: the copy up to `reached` lacks nothing from the ledgers before this one. */
  readonly complete?: { readonly reached: Position; readonly beforeLedgerId: number } | undefined;
}

export interface CopyParts {
  readonly sides: Sides;
  readonly tally: Tally;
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
  /** Entries from before this run are not verified again, because clients are waiting. */
  readonly wasSkipped: boolean;
  log: SourceLog | undefined;
  readonly #parts: CopyParts;
  #note: Note;
  #cursorNames: string | undefined;
  #reached: Position | undefined;
  #verified: Position = origin;
  /** The end of the compacted view on the target. */
  #viewEnd: Position | undefined;
  #isViewVerified = false;
  /** It was open on the target while the source could still take messages. */
  #mayHaveLateMessages = false;

  constructor(parts: CopyParts, topic: string, status: LoadStatus | undefined, isMarked: boolean) {
    const isOurs = status?.id === parts.sides.id;
    this.#parts = parts;
    this.topic = topic;
    this.namespace = parseTopicName(topic).namespaceName;
    this.wasSkipped = isOurs && isMarked;
    this.isOpen = isOurs && !status.isLoading;
    this.#note = isOurs && status.note !== undefined ? (JSON.parse(status.note) as Note) : { subscriptions: [], isTerminated: false };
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
    return this.#note.subscriptions.length;
  }

  /** Creates the topic on the target, closed to clients. */
  async begin(): Promise<void> {
    if (this.isOpen || this.#reached !== undefined) return;
    const { calls } = this.#parts.sides.target;
    const start = await calls.onTopic<TopicStart>('GET', this.topic, 'start').catch(ignoring(404));
    this.#viewEnd = start?.isLoading ? start.lastTrimmed : undefined;
    await this.#start();
    this.#reached = await this.#send([], origin);
    if (this.wasSkipped) [this.#verified, this.#isViewVerified] = [this.#reached, this.#viewEnd !== undefined];
  }

  /** Copies and verifies what the source has now. `isMarked`: its namespace is marked as migrated. */
  async follow(isMarked: boolean): Promise<void> {
    try {
      await this.begin();
      await this.#inspect(isMarked);
      await this.#copy();
      await this.#verify();
    } catch (error) {
      // Another run may have done the cut-over.
      const status = await this.#parts.sides.target.calls.onTopic<LoadStatus>('GET', this.topic, 'load').catch(() => undefined);
      this.isOpen = status?.id === this.#parts.sides.id && !status.isLoading;
      if (!this.isOpen) throw error;
    }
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
    for (let isStored = false; !isStored; ) {
      this.#cursorNames = undefined;
      await this.follow(redirects);
      if (this.isOpen) return;
      const reached = this.#reached as Position;
      isStored = !isAfter(reached, await this.#send([], reached, true));
    }
    await copySchemas(sides, partitionedTopicOf(parseTopicName(this.topic)).full);
    // Consumers go on acknowledging, and receive again what they acknowledge after this.
    if (redirects) await this.#inspect(true);
    const log = this.log as SourceLog;
    const cursors = cursorsOf(this.#note.subscriptions, log);
    await target.calls.onTopic('PUT', this.topic, `restore/${id}/end`, { cursors, sequenceIds: [], isTerminated: this.#note.isTerminated });
    this.isOpen = true;
    if (log.isCompacted) await target.calls.json('PUT', `${topicPath(this.topic)}/compaction`).catch(ignoring(409));
  }

  /** After a manual cut-over, a producer may have returned to the source. */
  async verifyOpen(): Promise<void> {
    const { sides, tally } = this.#parts;
    const log = await inspectLog(sides.source.calls, this.topic);
    this.log = log;
    await verifyRange(sides, { topic: this.topic, log, after: this.#verified, upTo: log.last, isCompacted: false }, tally, this.#noteVerified);
    this.#mayHaveLateMessages = true;
  }

  /** Whether the source of an open topic has ended. Throws if it has taken messages since {@link verifyOpen}. */
  async hasSourceEnded(): Promise<boolean> {
    if (!this.#mayHaveLateMessages) return true;
    const { last, isTerminated } = await inspectLog(this.#parts.sides.source.calls, this.topic);
    if (isAfter(last, this.#verified)) throw cliErrors.COPY_DIFFERS(this.topic, `entry ${positionText(last)} is on Pulsar, but not on Daybook`);
    return isTerminated;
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
    const log = await inspectLog(source.calls, this.topic);
    const stored = log.isTerminated ? await storedLog(source.calls, this.topic) : {};
    // Writes can complete until the termination is stored.
    const hasEnded = stored.terminatedPosition !== undefined;
    this.log = log;
    this.isSealed = isMigrated(stored) || (isMarked && (hasEnded || log.ledgers.length === 0));
    const isTerminated = this.#note.isTerminated || (hasEnded && !isMigrated(stored));
    const cursorNames = JSON.stringify([isTerminated, ...log.cursors.keys()]);
    if (cursorNames === this.#cursorNames) return;
    const kept = this.#note.subscriptions.filter(({ name }) => log.isTerminated || cursorOf(log, name) !== undefined);
    const current = subscriptionsIn(await statsOf(source.calls, this.topic));
    // One that is newer than the positions must not count as deleted.
    if (current.some(({ name }) => cursorOf(log, name) === undefined)) this.log = await inspectLog(source.calls, this.topic);
    await this.#setNote({ subscriptions: [...new Map([...kept, ...current].map((one) => [one.name, one])).values()], isTerminated });
    this.#cursorNames = cursorNames;
  }

  async #setNote(change: Partial<Note>): Promise<void> {
    const { target, id } = this.#parts.sides;
    this.#note = { ...this.#note, ...change };
    await target.calls.onTopic('PUT', this.topic, `restore/${id}/note`, JSON.stringify(this.#note));
  }

  async #copy(): Promise<void> {
    const log = this.log as SourceLog;
    this.#reached = await this.#send([], origin);
    this.#verified = earlier(this.#verified, this.#reached);
    const { complete } = this.#note;
    const completeBefore = Math.max(this.#reached.ledgerId, complete && !isAfter(complete.reached, this.#reached) ? complete.beforeLedgerId : -1);
    if (log.isCompacted && log.start.ledgerId > completeBefore) await this.#copyView(log);
    if (!(await this.#copyRange({ topic: this.topic, log, after: this.#reached, upTo: log.last, isCompacted: false }))) return this.#copy();
    if (!log.isCompacted) return;
    const now = await inspectLog(this.#parts.sides.source.calls, this.topic);
    if (isAfter(now.start, log.start)) {
      // The reader may have missed what was trimmed.
      this.log = now;
      await this.#restart();
      return this.#copy();
    }
    const beforeLedgerId = (isAfter(log.last, this.#reached) ? log.start : log.ledgers.at(-1))?.ledgerId ?? -1;
    if (beforeLedgerId !== this.#note.complete?.beforeLedgerId) await this.#setNote({ complete: { reached: this.#reached, beforeLedgerId } });
  }

  /** Copies the keys of trimmed ledgers. If these have overtaken the copy, their tombstones are gone, so it begins again. */
  async #copyView(log: SourceLog): Promise<void> {
    if ((this.#reached as Position).ledgerId >= 0) await this.#restart();
    if (!(await this.#copyRange({ topic: this.topic, log, after: origin, upTo: log.start, isCompacted: true })))
      throw new ClientError('UNREACHABLE', `Daybook reopened ${this.topic} while its compacted view was copied`);
    await this.#send([], this.#reached as Position, true);
    await this.#setNote({ complete: { reached: this.#reached as Position, beforeLedgerId: log.start.ledgerId } });
  }

  async #restart(): Promise<void> {
    const { target, id } = this.#parts.sides;
    const subscriptions = this.#note.subscriptions.map(({ name }) => name);
    await keepingSettings(target, this.topic, subscriptions, async () => {
      await target.calls.onTopic('DELETE', this.topic, `restore/${id}`);
      [this.#reached, this.#verified, this.#isViewVerified] = [undefined, origin, false];
      await this.begin();
    });
    await this.#setNote({ complete: undefined });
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

  async #verify(): Promise<void> {
    const { sides, tally } = this.#parts;
    const [topic, log, upTo, viewEnd] = [this.topic, this.log as SourceLog, this.#reached as Position, this.#viewEnd ?? origin];
    try {
      if (!this.#isViewVerified) await verifyRange(sides, { topic, log, after: origin, upTo: viewEnd, isCompacted: true }, tally, () => {});
      this.#isViewVerified = this.#viewEnd !== undefined;
      await verifyRange(sides, { topic, log, after: later(this.#verified, viewEnd), upTo, isCompacted: false }, tally, this.#noteVerified);
    } catch (error) {
      if (!cliErrors.COPY_DIFFERS.is(error) || !isAfter(upTo, await this.#send([], origin))) throw error;
      throw new ClientError('UNREACHABLE', `Daybook reopened ${topic} during its verification`);
    }
  }

  readonly #noteVerified = (position: Position): void => {
    this.#verified = position;
    this.#parts.advanced();
  };
}
