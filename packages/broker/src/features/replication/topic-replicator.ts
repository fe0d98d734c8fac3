import { comparePositions, decodeMessage, type Position, type StoredMessage, type TopicName } from '@daybook/proto';
import { replicatedEntry } from '@daybook/proto/internal';
import { Backoff, BrokenInvariant, errorCode } from '@daybook/runtime';
import { recentMonoMs, takeTurn, WakeUp } from '@daybook/runtime/internal';
import type { MessageRate } from '../../cluster/policies/message-rate.ts';
import { type Marker, type Replicator, replicatorPrefix } from '../../common/contract/replication.ts';
import { Inflow } from '../../common/contract/traffic.ts';
import type { MemoryAccount } from '../../common/memory/fair-budget.ts';
import { type Cursor, type ManagedLedger, positionText, type StoredEntry } from '../../storage/managed-ledger-api.ts';
import { isAborted, isHeld, lastStable } from '../../storage/visibility.ts';
import { storedAtMs } from '../subscriptions/reading/entry-times.ts';
import { replicationErrors } from './errors.ts';
import { LetterFilter } from './letter-filter.ts';
import { OutboundSession, type SentEntry, type SessionOwner } from './outbound-session.ts';
import { isQuotaRefusal, serverErrorOf } from './remote/errors.ts';
import type { ReplicationHost } from './replication-host.ts';
import { clusterOfCursor, excludesCluster, Incarnation, noteWithheld, unsentOf } from './replicator-cursor.ts';

export interface ReplicatorParts {
  readonly host: ReplicationHost;
  readonly topic: TopicName;
  readonly log: ManagedLedger;
  readonly cursor: Cursor;
  hasReplicatedSubscriptions(): boolean;
  isSegment(): boolean;
}

/** A failure that lasts. `sinceMs` is wall time, and stays through retries. */
export interface Trouble {
  readonly error: Error;
  readonly sinceMs: number;
}

const readBytesMax = 1024 * 1024;
const skippedAtOnceMax = 1000;
const retryMs = { delayMsMin: 100, delayMsMax: 4000 };
/** Everything that a replicator waits for wakes it, so this only bounds the effect of a missed call. */
const idleMs = 60_000;
/** A snapshot and the update that follows it take about two snapshot intervals. */
const markerSessionIntervals = 3;

/**
 * Copies a topic's entries to one remote cluster, in order. One loop reads and sends, so at most one read is in flight, and another
 * keeps a session connected. Nothing is kept for resending: after a failure, reading starts again at the cursor.
 */
export class TopicReplicator implements Replicator, SessionOwner {
  readonly remoteCluster: string;
  readonly cursor: Cursor;
  readonly sent = new Inflow();
  readonly expired = new Inflow();
  rate: MessageRate | undefined;
  ttlMs: number | undefined;
  /** Why there is no session, or why the last one ended. */
  connectionTrouble: Trouble | undefined;
  /** Why an entry does not get through. */
  #entryTrouble: (Trouble & { readonly position: Position }) | undefined;
  readonly #parts: ReplicatorParts;
  readonly #incarnation: Incarnation;
  readonly #memory: MemoryAccount;
  readonly #stop = new AbortController();
  readonly #wakeReader: WakeUp;
  readonly #wakeConnector: WakeUp;
  readonly #reconnects: Backoff;
  readonly #retries: Backoff;
  #session: OutboundSession | undefined;
  /** Every entry up to here is acknowledged or in flight. */
  #readUpTo: Position;
  /** Changes with each rewind. What was read before it is dropped. */
  #rewindsCount = 0;
  /** Confirmed in this turn, and not yet acknowledged. */
  #confirmedInTurn: Position | undefined;
  /** The entry to send next, while there is no session. */
  #blockedAt: Position | undefined;
  #oldestMs: number | undefined;
  /** Memory for entries that may still be in the connection's buffer. */
  #heldBytes = 0;
  #retryAtMs = 0;
  /** The end of the log when the remote last refused to connect because of a quota. */
  #heldUpTo: Position | undefined;

  constructor(parts: ReplicatorParts) {
    const { host, cursor } = parts;
    this.#parts = parts;
    this.cursor = cursor;
    this.remoteCluster = clusterOfCursor(cursor.name);
    this.#incarnation = new Incarnation(cursor, host.random);
    this.#memory = host.memoryFor(this.remoteCluster).account(parts.topic.tenant);
    this.#wakeReader = new WakeUp(host.clock, this.#stop.signal);
    this.#wakeConnector = new WakeUp(host.clock, this.#stop.signal);
    this.#reconnects = new Backoff({ random: host.random, ...retryMs });
    this.#retries = new Backoff({ random: host.random, ...retryMs });
    this.#readUpTo = cursor.markDelete;
  }

  get isConnected(): boolean {
    return this.#session?.producer !== undefined;
  }

  /** True from a refusal for a remote quota until the backlog of that time has crossed. */
  get isHeldByQuota(): boolean {
    if (this.#heldUpTo === undefined) return false;
    return isQuotaRefusal(this.connectionTrouble?.error) || this.#parts.log.countBetween(this.cursor.markDelete, this.#heldUpTo) > 0;
  }

  get unsent(): Replicator['unsent'] {
    return unsentOf(this.cursor);
  }

  get confirmedUpTo(): Position {
    return this.cursor.markDelete;
  }

  get incarnation(): string {
    return this.#incarnation.text;
  }

  get readUpTo(): Position {
    return comparePositions(this.#readUpTo, this.cursor.markDelete) > 0 ? this.#readUpTo : this.cursor.markDelete;
  }

  get session(): Pick<OutboundSession, 'producer' | 'connectedSinceMs' | 'entries'> | undefined {
    return this.isConnected ? this.#session : undefined;
  }

  get entryTrouble(): (Trouble & { readonly position: Position }) | undefined {
    return this.#entryTrouble && !this.cursor.isAcknowledged(this.#entryTrouble.position) ? this.#entryTrouble : undefined;
  }

  /** When the oldest waiting entry was stored, as far as reading has shown. */
  get oldestMs(): number | undefined {
    return this.cursor.backlog === 0 ? undefined : (this.#session?.entries[0]?.storedAtMs ?? this.#oldestMs);
  }

  start(): void {
    void this.#keepConnected();
    void this.#keepSending();
  }

  sendMarker(marker: Marker, after: Position): Promise<boolean> {
    if (this.#session?.producer === undefined) return Promise.resolve(false);
    const confirmation = this.#session.queueMarker(marker, after);
    this.#sendMarkers();
    return confirmation;
  }

  /** Call when a transaction has ended, the rate has changed, or the cursor was moved from outside. */
  wake(): void {
    this.#sendMarkers();
    this.#wakeReader.call();
  }

  /** Waits for nothing: what is in flight is sent again by the topic's next owner. */
  close(): void {
    this.#acknowledgeConfirmed();
    this.#stop.abort();
    this.#endSession();
    this.#memory.close();
  }

  confirmed(entry: SentEntry, isKnownPosition: boolean): void {
    const { host, topic } = this.#parts;
    if (isKnownPosition && entry.isNew) {
      const fields = { topic: topic.full, cluster: this.remoteCluster, position: positionText(entry.position) };
      host.logger.warn(fields, 'the remote cluster took a new entry for a duplicate: sending it under a new producer name');
      this.#incarnation.renew();
      this.#endSession();
      return;
    }
    this.sent.add(recentMonoMs(host.clock), entry.messagesCount, entry.bytes);
    this.#oldestMs = entry.storedAtMs;
    if (this.#confirmedInTurn === undefined) host.clock.endOfTurn(() => this.#acknowledgeConfirmed());
    this.#confirmedInTurn = entry.upTo;
  }

  writable(): void {
    if (this.#heldBytes > 0 || this.cursor.backlog > 0) this.#wakeReader.call();
    this.#releaseMemory();
  }

  failed(error: Error, refused: Position | undefined): void {
    if (refused === undefined) this.connectionTrouble = this.#trouble(this.connectionTrouble, error);
    else {
      // After any other error, the entry may be stored all the same.
      if (serverErrorOf(error) === 'NotAllowedError') this.#incarnation.refused(refused);
      const refusal = replicationErrors.ENTRY_REFUSED(positionText(refused), error.message);
      this.#entryTrouble = { ...this.#trouble(this.entryTrouble, refusal), position: refused };
    }
    this.#endSession();
  }

  #trouble(before: Trouble | undefined, error: Error): Trouble {
    if (error instanceof BrokenInvariant) throw error;
    const { host, topic } = this.#parts;
    if (before === undefined || errorCode(before.error) !== errorCode(error))
      host.logger.warn({ topic: topic.full, cluster: this.remoteCluster, cause: error.message }, 'replication is interrupted: retrying');
    return { error, sinceMs: before?.sinceMs ?? host.clock.wallMs() };
  }

  async #keepConnected(): Promise<void> {
    const { host, topic, log } = this.#parts;
    const { signal } = this.#stop;
    for (let isInTurn = false; !signal.aborted;) {
      const session = new OutboundSession(host, topic, this.remoteCluster, this);
      this.#session = session;
      try {
        await this.cursor.flush();
        if (!isInTurn && this.#parts.isSegment()) await host.untilAncestorsReplicated?.(topic, this.remoteCluster, signal);
        isInTurn = true;
        if (!signal.aborted) await session.open(this.#producerName);
        // With a backlog, only a receipt shows that the trouble is over.
        if (this.#blockedAt === undefined) this.#recovered();
        this.#wakeReader.call();
      } catch (error) {
        this.#heldUpTo = isQuotaRefusal(error) ? log.lastConfirmed : undefined;
        if (!signal.aborted) this.failed(error as Error, undefined);
      }
      while (this.#session === session) await this.#wakeConnector.sleep(idleMs);
      if (session.connectedSinceMs > 0 && host.clock.wallMs() - session.connectedSinceMs > retryMs.delayMsMax) this.#reconnects.reset();
      const delayMs = this.#reconnects.nextDelayMs();
      const needsMarkers = !signal.aborted && isQuotaRefusal(this.connectionTrouble?.error) && this.#parts.hasReplicatedSubscriptions();
      await (needsMarkers ? this.#exchangeMarkers(delayMs + markerSessionIntervals * host.snapshotIntervalMs) : host.clock.sleep(delayMs, signal));
    }
  }

  /** The remote's quota may be filled by a replicated subscription's backlog, which only this cluster's markers can release. */
  async #exchangeMarkers(durationMs: number): Promise<void> {
    const { host, topic } = this.#parts;
    const session = new OutboundSession(host, topic, this.remoteCluster, this);
    this.#session = session;
    // Pulsar and release 0.4.0 refuse this producer too. The next ordinary attempt reports any other cause.
    await session.open(this.#producerName, { isForMarkers: true }).catch(() => {});
    await host.clock.sleep(durationMs, this.#stop.signal);
    if (this.#session === session) this.#endSession();
  }

  get #producerName(): string {
    return `${replicatorPrefix}${this.#parts.host.clusterName}-->${this.remoteCluster}@${this.incarnation}`;
  }

  #recovered(): void {
    const { host, topic } = this.#parts;
    if (this.connectionTrouble !== undefined) host.logger.info({ topic: topic.full, cluster: this.remoteCluster }, 'replication has resumed');
    this.connectionTrouble = undefined;
  }

  #endSession(): void {
    this.#acknowledgeConfirmed();
    this.#oldestMs = this.oldestMs;
    this.#session?.close();
    this.#session = undefined;
    this.#readUpTo = this.cursor.markDelete;
    this.#rewindsCount++;
    this.#releaseMemory();
    this.#wakeReader.call();
    this.#wakeConnector.call();
  }

  #acknowledgeConfirmed(): void {
    if (this.#confirmedInTurn === undefined) return;
    this.cursor.acknowledgeUpTo(this.#confirmedInTurn);
    this.#confirmedInTurn = undefined;
    this.#reconnects.reset();
    this.#recovered();
    this.wake();
  }

  #sendMarkers(): void {
    const { log, cursor } = this.#parts;
    this.#session?.sendMarkers((after) => comparePositions(after, cursor.markDelete) <= 0 || log.countBetween(cursor.markDelete, after) === 0);
  }

  #releaseMemory(): void {
    this.#memory.release(this.#heldBytes);
    this.#heldBytes = 0;
  }

  async #keepSending(): Promise<void> {
    const { host, log, topic } = this.#parts;
    const { signal } = this.#stop;
    while (!signal.aborted) {
      const { readUpTo } = this;
      const waitingCount = log.countBetween(readUpTo, lastStable(log));
      const entriesMax = Math.min(waitingCount, this.#room(waitingCount));
      const waitMs = Math.max(this.entryTrouble === undefined ? 0 : this.#retryAtMs - host.clock.monoMs(), this.rate?.waitMs ?? 0);
      if (entriesMax > 0 && waitMs <= 0) {
        await this.#sendNext(readUpTo, entriesMax);
        if (waitingCount > entriesMax) await takeTurn(host.clock, topic.tenant, 1);
        continue;
      }
      const appended = waitingCount > 0 ? undefined : log.onAppended(log.lastConfirmed, () => this.#wakeReader.call());
      await this.#wakeReader.sleep(waitMs > 0 ? waitMs : idleMs);
      appended?.stop();
    }
  }

  /** How many entries may be read now. Without a session, reading goes on as long as it only skips. */
  #room(waitingCount: number): number {
    const { host } = this.#parts;
    const session = this.#session;
    if (!session?.acceptsEntries) return this.#blockedAt === undefined || this.cursor.isAcknowledged(this.#blockedAt) ? skippedAtOnceMax : 0;
    if (!session.producer?.isWritable) return 0;
    // A remote that refuses an entry again may still store those behind it.
    const windowSize = this.entryTrouble === undefined ? host.queueSize : 1;
    const room = windowSize - session.entries.length;
    // Small reads of a backlog cost more than they gain.
    return room < Math.min(waitingCount, windowSize / 4) ? 0 : room;
  }

  async #sendNext(after: Position, room: number): Promise<void> {
    const { host, log, topic } = this.#parts;
    const rewindsCount = this.#rewindsCount;
    const isCurrent = (): boolean => rewindsCount === this.#rewindsCount;
    const entryBytes = Math.ceil(log.bytesAfter(after) / Math.max(1, log.countBetween(after, log.lastConfirmed)));
    const entriesMax = Math.max(1, Math.min(room, this.rate?.roomCount(entryBytes) ?? room));
    const reservedBytes = Math.max(entryBytes, Math.min(readBytesMax, 2 * entryBytes * entriesMax));
    let bytes = await this.#reserve(reservedBytes);
    let position = log.next(after);
    try {
      const entries = isCurrent() ? await this.#read(after, { entriesMax, bytesMax: reservedBytes }) : [];
      const readBytes = entries.reduce((sum, { payload }) => sum + payload.length, 0);
      this.#memory.take(readBytes - bytes);
      bytes = readBytes;
      this.#blockedAt = undefined;
      const letters = new LetterFilter(host, topic, this.remoteCluster);
      for (const entry of entries) {
        position = entry.position;
        let outcome = isCurrent() && this.#forward(entry, letters);
        for (; typeof outcome === 'object'; outcome = isCurrent() && this.#forward(entry, letters)) await outcome;
        if (!outcome) break;
      }
      if (this.entryTrouble === undefined) this.#retries.reset();
    } catch (error) {
      if (isCurrent()) {
        this.#entryTrouble = { ...this.#trouble(this.entryTrouble, error as Error), position };
        this.#retryAtMs = host.clock.monoMs() + this.#retries.nextDelayMs();
      }
    }
    this.#heldBytes += bytes;
    if (this.#session?.producer?.isWritable !== false) this.#releaseMemory();
    this.#sendMarkers();
  }

  /** Never resolves once the replicator is closed, which ends the loop. */
  #reserve(bytes: number): Promise<number> {
    return new Promise((resolve) => this.#memory.acquireThen(bytes, () => resolve(bytes)));
  }

  /** A read fails as a whole, so a damaged entry is isolated by reading one at a time. */
  async #read(after: Position, limits: { entriesMax: number; bytesMax: number }): Promise<StoredEntry[]> {
    const { log } = this.#parts;
    const first = log.next(after);
    if (this.cursor.isAcknowledged(first) || isAborted(log, first)) {
      // It may be unreadable, and have been skipped for that reason.
      return [{ position: first, payload: Buffer.alloc(0) }];
    }
    return log
      .read(after, limits)
      .catch((error: unknown) => (limits.entriesMax > 1 ? log.read(after, { ...limits, entriesMax: 1 }) : Promise.reject(error)))
      .catch((error: Error) => Promise.reject(replicationErrors.ENTRY_UNREADABLE(positionText(first), error.message)));
  }

  /** Skips or sends an entry. Returns false if it has to wait, or a promise after which to call again. */
  #forward(entry: StoredEntry, letters: LetterFilter): boolean | Promise<void> {
    const { host, log } = this.#parts;
    const { position, payload } = entry;
    if (isHeld(log, position)) return false;
    if (isAborted(log, position) || this.cursor.isAcknowledged(position)) return this.#skip(position);
    const message = messageIn(entry);
    const { markerType, replicatedFrom, replicateTo, schemaVersion, messagesInBatch: messagesCount = 1, chunksCount = 0 } = message.metadata;
    const isForOthers = excludesCluster(replicateTo, this.remoteCluster);
    if (isForOthers && (markerType ?? replicatedFrom) === undefined) noteWithheld(this.cursor, position);
    if (markerType !== undefined || replicatedFrom !== undefined || isForOthers) return this.#skip(position);
    const mayCross = letters.mayCross(position, message);
    if (mayCross !== true) return mayCross || this.#skip(position);
    const storedMs = storedAtMs(log, entry);
    if (this.ttlMs !== undefined && Math.max(storedMs, message.metadata.deliverAtMs ?? 0) + this.ttlMs <= host.clock.wallMs()) {
      this.expired.add(recentMonoMs(host.clock), 1, 0);
      return this.#skip(position);
    }
    const session = this.#session;
    this.#oldestMs = storedMs;
    if (!session?.acceptsEntries) {
      this.#blockedAt = position;
      return false;
    }
    if (this.rate?.roomCount(payload.length) === 0) return false;
    if (!this.#incarnation.isPrepared(position.ledgerId)) return this.#incarnation.prepare(position.ledgerId);
    const localVersion = schemaVersion?.length === 8 ? Number(Buffer.from(schemaVersion).readBigInt64BE()) : -1;
    const remoteVersion = localVersion < 0 ? undefined : session.schemas.knownVersion(localVersion);
    if (localVersion >= 0 && remoteVersion === undefined) return session.registerSchema(localVersion);
    const parts = replicatedEntry(payload, message, { cluster: host.clusterName, position, schemaVersion: remoteVersion });
    const sent = { position, upTo: position, storedAtMs: storedMs, messagesCount, bytes: payload.length, isNew: this.#incarnation.sending(position) };
    session.send({ parts, position, key: message.metadata.partitionKey, messagesCount, isChunk: chunksCount > 1 }, sent);
    this.#readUpTo = position;
    this.rate?.take(1, payload.length);
    return true;
  }

  #skip(position: Position): true {
    const last = this.#session?.entries.at(-1);
    this.#readUpTo = position;
    if (last !== undefined) last.upTo = position;
    else this.cursor.acknowledgeUpTo(position);
    return true;
  }
}

function messageIn({ position, payload }: StoredEntry): StoredMessage {
  try {
    return decodeMessage(payload);
  } catch (error) {
    throw replicationErrors.ENTRY_UNREADABLE(positionText(position), (error as Error).message);
  }
}
