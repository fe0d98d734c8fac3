import type { EntryId, LedgerId, Position } from '@daybook/proto';
import { entryId, parseTopicName } from '@daybook/proto';
import type { Timer } from '@daybook/runtime';
import { topicErrors } from '../../common/contract/errors.ts';
import type { MessageIds } from '../../common/contract/topic.ts';
import type { TransactionalAck, TransactionCallBody, TransactionId, TransactionOutcome, TransactionUse } from '../../common/contract/transactions.ts';
import { coordinatorOf, transactionErrors } from '../../common/contract/transactions.ts';
import type { Cursor, ManagedLedger } from '../../storage/managed-ledger-api.ts';
import { positionText } from '../../storage/managed-ledger-api.ts';
import { deadLetterCursor, waitingCursor } from '../../storage/stored-state.ts';
import { isAborted, isHeld } from '../../storage/visibility.ts';
import type { Subscription } from '../subscriptions/subscription.ts';
import type { RecoveredParticipant } from './participant-recovery.ts';
import type { ParticipantRecord, ParticipantState } from './participant-state.ts';
import type { PendingAck } from './reserved-messages.ts';
import { ReservedMessages } from './reserved-messages.ts';
import type { StateLog } from './state-log.ts';
import type { HostingTopic, TransactionHost } from './transaction-host.ts';

export interface ParticipatingTopic extends HostingTopic {
  readonly subscriptions: { get(name: string): Subscription; list(): readonly Subscription[]; wake(how: { sparesFollowers: boolean }): void };
  readonly replication?: { wake(): void } | undefined;
}

/** A transaction that this owner of the topic has met. */
interface Active {
  readonly sinceMs: number;
  /** The roles and subscriptions for which the coordinator has enlisted the topic, or is being asked to. */
  readonly admissions: Map<string, true | Promise<void>>;
  readonly fingerprints: Set<string>;
  inFlightCount: number;
  whenStored?: () => void;
  completion?: Promise<void>;
}

const openItemsMax = 200_000;
/** How often a checkpoint is written, and coordinators are asked about transactions older than this. */
const tickMs = 3000;

/** One topic's part in transactions: admits their publishes and acknowledgements, and applies their outcomes. */
export class TopicParticipant {
  readonly state: ParticipantState;
  readonly stateLog: StateLog<ParticipantRecord>;
  /** Since the topic was loaded. */
  readonly counts: Record<TransactionOutcome, number> = { committed: 0, aborted: 0 };
  readonly #host: TransactionHost;
  readonly #topic: ParticipatingTopic;
  readonly #log: ManagedLedger;
  readonly #active = new Map<TransactionId, Active>();
  /** Transactional appends, oldest first. `serial` counts all appends, like {@link #storedCount}. */
  readonly #inFlight: { readonly serial: number; readonly id: TransactionId; readonly fingerprint: string }[] = [];
  /** The coordinators with a query in progress. */
  readonly #asking = new Set<string>();
  #storedCount = 0;
  #timer: Timer | undefined;
  #checkpointedCount = 0;
  #isClosed = false;

  constructor(host: TransactionHost, topic: ParticipatingTopic, log: ManagedLedger, { state, stateLog }: RecoveredParticipant) {
    this.#host = host;
    this.#topic = topic;
    this.#log = log;
    this.state = state;
    this.stateLog = stateLog;
    stateLog.onFailure = (error) => topic.lose(error);
    for (const id of [...state.published.keys(), ...state.pendingAcks.keys()]) this.#activate(id);
  }

  get hasAppendsInFlight(): boolean {
    return this.#inFlight.length > 0;
  }

  /** Has the coordinator confirm that the transaction is open and the role's. Undefined if it already has. */
  admit({ id, role }: TransactionUse, subscription?: string): Promise<void> | undefined {
    const key = JSON.stringify([role, subscription]);
    const known = this.#active.get(id)?.admissions.get(key);
    if (known !== undefined) return known === true ? undefined : known;
    const enlisting = this.#host.transactions.call(coordinatorOf(id), 'enlist', { id, role, topic: this.#topic.name.full, subscription });
    const { admissions } = this.#activate(id);
    const admission = enlisting.then(
      () => void admissions.set(key, true),
      (error: unknown) => {
        admissions.delete(key);
        throw error;
      },
    );
    admissions.set(key, admission);
    return admission;
  }

  /** Calls `append` for an admitted entry, which follows `aheadCount` appends in flight. False if the transaction already has the entry. */
  publish(id: TransactionId, fingerprint: string, aheadCount: number, append: () => void): boolean {
    const active = this.#writable(id, 1);
    if (active.fingerprints.has(fingerprint)) return false;
    append();
    // After a metadata rollback, only a state log with entries shows that the topic has transactions.
    if (this.stateLog.log.entriesCount === 0 && this.stateLog.isDurable) void this.stateLog.flush();
    active.fingerprints.add(fingerprint);
    active.inFlightCount++;
    this.#inFlight.push({ serial: this.#storedCount + aheadCount, id, fingerprint });
    return true;
  }

  /** Called for all appends, in the turn in which they become readable. */
  stored(ledgerId: LedgerId, first: EntryId, count: number): void {
    const offset = first - this.#storedCount;
    this.#storedCount += count;
    const later = this.#inFlight.findIndex(({ serial }) => serial >= this.#storedCount);
    for (const { serial, id, fingerprint } of this.#inFlight.splice(0, later < 0 ? this.#inFlight.length : later)) {
      this.stateLog.add({ type: 'published', id, fingerprint, position: { ledgerId, entryId: entryId(offset + serial) } });
      const active = this.#active.get(id) as Active;
      if (--active.inFlightCount === 0) active.whenStored?.();
    }
    this.#arm();
  }

  async acknowledge(request: TransactionalAck): Promise<void> {
    const { id, subscription, ids, isCumulative } = request;
    await this.admit(request, subscription);
    this.#writable(
      id,
      ids.reduce((sum, { batchIndexes }) => sum + (batchIndexes?.length ?? 1), 0),
    );
    const target = this.#topic.subscriptions.get(subscription);
    const { cursor, type } = target;
    if (isCumulative && (type === 'Shared' || type === 'Key_Shared')) throw topicErrors.CUMULATIVE_REFUSED();
    const ackOf = (message: MessageIds): PendingAck & ParticipantRecord => ({ type: 'acknowledged', id, subscription, message, isCumulative });
    const acks = ids.map(ackOf);
    const earlier = new ReservedMessages();
    for (const ack of acks) {
      const why = earlier.conflictWith(ack) === undefined ? this.#conflictOf(ack, cursor) : 'the request names it twice';
      if (why !== undefined) throw transactionErrors.CONFLICT(id, positionText(ack.message), why);
      earlier.add(ack);
    }
    for (const ack of acks) this.stateLog.add(ack);
    // Clients may name only the last chunk of a message.
    const withChunks = isCumulative ? ids : target.withChunks(ids);
    for (const ack of withChunks.length > ids.length ? withChunks.map(ackOf) : [])
      if (this.#conflictOf(ack, cursor) === undefined) this.stateLog.add(ack);
    await this.stateLog.flush();
  }

  complete({ id, outcome }: TransactionCallBody<'complete'>): Promise<void> {
    const active = this.#activate(id);
    active.completion ??= this.#complete(id, active, outcome).finally(() => this.#active.delete(id));
    return active.completion;
  }

  close(error: Error): Promise<void> {
    this.#isClosed = true;
    this.#timer?.cancel();
    for (const { whenStored } of this.#active.values()) whenStored?.();
    if (this.#log.countBetween(this.state.recordedUpTo, this.#log.lastConfirmed) > 0) this.#checkpoint();
    return this.stateLog.close(error);
  }

  #activate(id: TransactionId): Active {
    const active = this.#active.getOrInsertComputed(id, () => ({
      sinceMs: this.#host.clock.monoMs(),
      admissions: new Map(),
      fingerprints: new Set(this.state.published.get(id)?.fingerprints),
      inFlightCount: 0,
    }));
    this.#arm();
    return active;
  }

  /** The outcome may have arrived since the admission. */
  #writable(id: TransactionId, itemsCount: number): Active {
    this.#topic.assertOpen();
    const active = this.#active.get(id);
    if (active === undefined || active.completion !== undefined) throw transactionErrors.NOT_OPEN(id, 'ended');
    if (this.state.openItemsCount + this.#inFlight.length + itemsCount > openItemsMax)
      throw transactionErrors.TOO_LARGE(id, `${openItemsMax} uncommitted entries and acknowledgements per topic`);
    return active;
  }

  #conflictOf(ack: PendingAck, cursor: Cursor): string | undefined {
    const { message, subscription } = ack;
    const log = this.#log;
    if (isAnyAcknowledged(cursor, message)) return 'it is already acknowledged';
    const exists = log.countBetween(log.previous(message), message) === 1 || this.#topic.subscriptions.get(subscription).isOnlyInView(message);
    if (!exists || isHeld(log, message) || isAborted(log, message)) return `${this.#topic.name.full} has no such message`;
    const holder = this.state.reserved.get(subscription)?.conflictWith(ack);
    return holder && `transaction ${holder} has a pending acknowledgement that conflicts with it`;
  }

  async #complete(id: TransactionId, active: Active, outcome: TransactionOutcome): Promise<void> {
    this.#topic.assertOpen();
    if (active.inFlightCount > 0)
      await new Promise<void>((resolve) => {
        active.whenStored = resolve;
      });
    const acks = this.state.pendingAcks.get(id) ?? [];
    // The cursors are durable before the pending acknowledgements are forgotten.
    if (outcome === 'committed' && acks.length > 0)
      await Promise.all(this.#bySubscription(acks).map(([subscription, own]) => subscription.commit(own)));
    this.#topic.assertOpen();
    const positions = this.state.published.get(id)?.positions ?? [];
    if (positions.length > 0) this.counts[outcome]++;
    this.stateLog.add({ type: 'ended', id, outcome });
    if (outcome === 'aborted') this.#undo(positions, acks);
    this.#topic.subscriptions.wake({ sparesFollowers: true });
    this.#topic.replication?.wake();
    await this.stateLog.flush();
  }

  #undo(positions: readonly Position[], acks: readonly PendingAck[]): void {
    const cursors = [
      ...this.#topic.subscriptions.list().map(({ cursor }) => cursor),
      ...[deadLetterCursor, waitingCursor].map((name) => this.#log.cursors.get(name)),
    ];
    for (const cursor of cursors) for (const position of positions) cursor?.acknowledge(position);
    for (const [subscription, own] of this.#bySubscription(acks))
      subscription.redeliver(own.flatMap(({ message, isCumulative }) => (isCumulative ? [] : [message])));
  }

  /** Leaves out subscriptions that have been deleted. */
  #bySubscription(acks: readonly PendingAck[]): [Subscription, PendingAck[]][] {
    const names = new Set(acks.map(({ subscription }) => subscription));
    return this.#topic.subscriptions
      .list()
      .filter(({ name }) => names.has(name))
      .map((one) => [one, acks.filter(({ subscription }) => subscription === one.name)]);
  }

  #arm(): void {
    if (!this.#isClosed) this.#timer ??= this.#host.clock.after(tickMs, () => this.#tick());
  }

  #tick(): void {
    this.#timer = undefined;
    // An idle topic writes nothing, so that it stays readable while the disks are full.
    if (this.#storedCount > this.#checkpointedCount) {
      this.#checkpoint();
      void this.stateLog.flush();
    }
    const oldMs = this.#host.clock.monoMs() - tickMs;
    const old = [...this.#active].flatMap(([id, { sinceMs }]) => (sinceMs <= oldMs ? [id] : []));
    const byCoordinator = Map.groupBy(old, (id) => coordinatorOf(id).full);
    for (const [coordinator, ids] of byCoordinator) if (!this.#asking.has(coordinator)) void this.#abortOrphans(coordinator, ids);
    if (this.#active.size > 0) this.#arm();
  }

  /** Resolves once recovery no longer reads the topic's entries up to here. */
  async checkpointPast(position: Position): Promise<void> {
    if (this.#log.countBetween(this.state.recordedUpTo, position) > 0) this.#checkpoint();
    if (!this.stateLog.isDurable) await this.stateLog.flush();
  }

  #checkpoint(): void {
    this.#checkpointedCount = this.#storedCount;
    this.stateLog.add(this.state.checkpoint(this.#log.lastConfirmed, this.#log.beforeFirst.ledgerId));
  }

  /** Asking also makes a broker load a coordinator that has lost its owner, which then applies its timeouts. */
  async #abortOrphans(coordinator: string, ids: readonly TransactionId[]): Promise<void> {
    const topic = this.#topic.name.full;
    // One without an admission may still be enlisted later, so it is only forgotten.
    const admitted = ids.filter((id) => this.#isAdmitted(id));
    for (const id of ids) if (!this.#isAdmitted(id) && this.#active.get(id)?.admissions.size === 0) this.#active.delete(id);
    if (admitted.length === 0) return;
    this.#asking.add(coordinator);
    try {
      const orphans = await this.#host.transactions.call(parseTopicName(coordinator), 'orphans', { topic, ids: admitted });
      await Promise.all(orphans.map((id) => this.complete({ id, outcome: 'aborted' })));
    } catch (error) {
      if (!this.#isClosed) this.#host.logger.info({ topic, error }, 'cannot reach a transaction coordinator: retrying');
    }
    this.#asking.delete(coordinator);
  }

  #isAdmitted(id: TransactionId): boolean {
    return this.state.published.has(id) || this.state.pendingAcks.has(id) || [...(this.#active.get(id)?.admissions.values() ?? [])].includes(true);
  }
}

export function isAnyAcknowledged(cursor: Cursor, message: MessageIds): boolean {
  const { batchIndexes = [], batchSize = 0 } = message;
  if (cursor.isAcknowledged(message)) return true;
  const wanted = new Set(batchIndexes);
  return cursor.acknowledgedPart(message, batchSize).some((index) => wanted.has(index));
}
