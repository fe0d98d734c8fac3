import { comparePositions } from '@daybook/proto';
import type { Clock, Logger } from '@daybook/runtime';
import { Queue } from '@daybook/runtime/internal';
import { topicErrors } from '../../common/contract/errors.js';
import { ownerOfDigest, type StoredKey } from '../../common/contract/idempotency.js';
import type { TopicFeature } from '../../common/contract/topic-feature.js';
import { EntryDelivery } from '../../features/subscriptions/base/consumer.js';
import { DueTimer } from '../../features/subscriptions/base/due-timer.js';
import { type Cursor, idempotencyCursor, type ManagedLedger } from '../../storage/managed-ledger-api.js';
import { evictFairly } from './fair-eviction.js';

/** The keys of one partition. A snapshot of so many takes about 3 MB. */
export const keysMax = 50_000;
/** Evicting many keys at once keeps the cost per message constant. */
const evictionSlack = 5_000;
/** A crash replays the entries of about this long. */
const snapshotIntervalMs = 20_000;
const readLimits = { entriesMax: 1000, bytesMax: 5 * 1024 * 1024 };

export interface IdempotencyKeysParts {
  readonly clock: Clock;
  readonly logger: Pick<Logger, 'info'>;
  readonly topicName: string;
  readonly log: ManagedLedger;
  readonly windowMs: number;
  /** The keys of a segment's ancestors. */
  readonly inherited: (() => AsyncIterable<readonly StoredKey[]>) | undefined;
}

/**
 * The idempotency keys of a topic's recent messages. They are as durable as the messages: a cursor holds a snapshot, and the
 * entries after its mark are replayed. The cursor exists from a topic's first key until it is loaded without any.
 */
export class IdempotencyKeys implements TopicFeature {
  readonly #parts: IdempotencyKeysParts;
  readonly #timer: DueTimer;
  /** When each digest's message was stored, oldest first. */
  readonly #stored = new Map<string, number>();
  readonly #inFlight = new Set<string>();
  /** The same digests, each with the value of `#confirmedCount` at which its append is confirmed. */
  readonly #appends = new Queue<{ readonly digest: string; readonly serial: number }>();
  #confirmedCount = 0;
  /** Set once the keys are known. */
  #cursor: Cursor | undefined;
  #opening: Promise<void> | undefined;
  #isWanted = false;
  #isClosed = false;

  constructor(parts: IdempotencyKeysParts) {
    this.#parts = parts;
    this.#timer = new DueTimer(parts.clock, () => void this.release());
    // Frees the entries that a crash has left behind the cursor. After a failure, the next caller tries again.
    if (parts.log.cursors.has(idempotencyCursor)) this.#load().catch(() => {});
  }

  get hasAppendsInFlight(): boolean {
    return this.#inFlight.size > 0;
  }

  /** Resolves when messages with keys can be published; undefined if they can already. */
  admit(): Promise<void> | undefined {
    this.#isWanted = true;
    return this.#cursor === undefined ? this.#load().then(() => this.admit()) : undefined;
  }

  isDuplicate(digest: string): boolean {
    return this.#inFlight.has(digest) || (this.#stored.get(digest) ?? Number.NEGATIVE_INFINITY) > this.#expiredMs;
  }

  /** `appendsCount` appends are in flight, and this one is the last. */
  published(digest: string, appendsCount: number): void {
    this.#inFlight.add(digest);
    this.#appends.push({ digest, serial: this.#confirmedCount + appendsCount });
  }

  /** The log has confirmed the oldest `count` appends, with or without keys. */
  stored(count: number): void {
    const { clock } = this.#parts;
    this.#confirmedCount += count;
    for (let first = this.#appends.first; first !== undefined && first.serial <= this.#confirmedCount; first = this.#appends.first) {
      this.#appends.shift();
      this.#inFlight.delete(first.digest);
      this.#add(first.digest, clock.wallMs());
    }
    this.#armSnapshot();
  }

  /** The keys in the window, for the children of a segment. */
  async list(): Promise<StoredKey[]> {
    if (this.#cursor === undefined && this.#parts.log.cursors.has(idempotencyCursor)) await this.#load();
    return this.#current();
  }

  /** Stores a snapshot, so that the log can be trimmed up to its end. */
  async release(): Promise<void> {
    const { log, logger, topicName } = this.#parts;
    try {
      if (this.#cursor === undefined && log.cursors.has(idempotencyCursor)) await this.#load();
      this.#snapshot();
      await this.#cursor?.flush();
    } catch (error) {
      if (!this.#isClosed) logger.info({ topic: topicName, error }, 'could not store a snapshot of idempotency keys: retrying with the next one');
    }
  }

  /** Before an unload. A last snapshot spares the next owner the replay. */
  finish(): void {
    this.#snapshot();
    this.stop();
  }

  stop(): void {
    this.#isClosed = true;
    this.#timer.arm(undefined);
  }

  get #expiredMs(): number {
    return this.#parts.clock.wallMs() - this.#parts.windowMs;
  }

  #current(): StoredKey[] {
    const expiredMs = this.#expiredMs;
    for (const [digest, storedAtMs] of this.#stored) if (storedAtMs <= expiredMs) this.#stored.delete(digest);
    return [...this.#stored];
  }

  #add(digest: string, storedAtMs: number): void {
    if (storedAtMs < (this.#stored.get(digest) ?? storedAtMs)) return;
    this.#stored.delete(digest);
    this.#stored.set(digest, storedAtMs);
    if (this.#stored.size <= keysMax + evictionSlack) return;
    const holdings = this.#current().map(([name]) => ({ name, owner: ownerOfDigest(name), weight: 1 }));
    for (const name of evictFairly(holdings, keysMax)) this.#stored.delete(name);
  }

  #armSnapshot(): void {
    if (this.#cursor !== undefined && !this.#isClosed) this.#timer.arm(this.#parts.clock.monoMs() + snapshotIntervalMs);
  }

  /** The properties and the mark change in one turn, so they are stored together. */
  #snapshot(): void {
    if (this.#cursor === undefined || this.#cursor.backlog === 0 || this.#isClosed) return;
    this.#cursor.setProperties(new Map(this.#current().map(([digest, storedAtMs]) => [digest, BigInt(Math.ceil(storedAtMs))])));
    this.#cursor.acknowledgeUpTo(this.#parts.log.lastConfirmed);
  }

  #load(): Promise<void> {
    this.#opening ??= this.#open().finally(() => {
      this.#opening = undefined;
    });
    return this.#opening;
  }

  async #open(): Promise<void> {
    const { log, topicName, inherited } = this.#parts;
    if (this.#isClosed) throw topicErrors.UNAVAILABLE(topicName, 'it is being closed');
    const cursor = log.cursors.get(idempotencyCursor) ?? (await log.openCursor(idempotencyCursor, log.lastConfirmed));
    // A sealed segment takes no messages, and its children ask each ancestor themselves.
    if (inherited !== undefined && log.terminatedAt === undefined)
      for await (const keys of inherited()) for (const [digest, storedAtMs] of keys) this.#add(digest, storedAtMs);
    for (const [digest, storedAtMs] of cursor.properties) this.#add(digest, Number(storedAtMs));
    await this.#replay(cursor);
    if (this.#isClosed) return;
    if (!this.#isWanted && this.#current().length === 0) return log.deleteCursor(idempotencyCursor, { keepsOnFailure: true });
    this.#cursor = cursor;
    if (cursor.backlog > 0) this.#armSnapshot();
  }

  /** No message with a key is published meanwhile, so later entries do not matter. */
  async #replay({ markDelete }: Cursor): Promise<void> {
    const { log } = this.#parts;
    const end = log.lastConfirmed;
    for (let after = markDelete; comparePositions(after, end) < 0 && !this.#isClosed; ) {
      const entries = await log.read(after, readLimits);
      for (const entry of entries) {
        const metadata = new EntryDelivery(entry).message?.metadata;
        if (metadata?.idempotencyDigest !== undefined && metadata.replicatedFrom === undefined)
          this.#add(metadata.idempotencyDigest, entry.stamp?.storedAtMs ?? metadata.publishTimeMs);
      }
      after = entries.at(-1)?.position ?? end;
    }
  }
}
