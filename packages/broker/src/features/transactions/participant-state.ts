import type { LedgerId, Position } from '@daybook/proto';
import { crc32c } from '@daybook/runtime';
import type { MessageFacts } from '../../common/contract/topic.ts';
import type { TransactionId, TransactionOutcome } from '../../common/contract/transactions.ts';
import type { Visibility } from '../../storage/managed-ledger-api.ts';
import type { AbortedWord } from './aborted-entries.ts';
import { AbortedEntries } from './aborted-entries.ts';
import type { PendingAck } from './reserved-messages.ts';
import { ReservedMessages } from './reserved-messages.ts';
import type { LoggedState } from './state-log.ts';

/** Inclusive. Persisted. */
export type LedgerRange = readonly [first: number, last: number];

/** Persisted. */
export type ParticipantRecord =
  | { readonly type: 'published'; readonly id: TransactionId; readonly fingerprint: string; readonly position: Position }
  | ({ readonly type: 'acknowledged' } & PendingAck)
  | { readonly type: 'ended'; readonly id: TransactionId; readonly outcome: TransactionOutcome }
  | { readonly type: 'aborted'; readonly word: AbortedWord }
  | { readonly type: 'checkpoint'; readonly upTo: Position; readonly firstLedgerId: LedgerId; readonly forgotten?: LedgerRange | undefined };

/** Identifies an entry that a client resends unchanged after a reconnect. The checksum covers the producer's name. */
export function fingerprintOf(entry: Uint8Array, { sequenceId }: MessageFacts): string {
  return `${sequenceId}/${crc32c(entry)}`;
}

/** What open and aborted transactions have done on one topic. Committed ones leave no trace. Pure. */
export class ParticipantState implements LoggedState<ParticipantRecord>, Visibility {
  /** The entries of each open transaction, in the order of their first entries. */
  readonly published = new Map<TransactionId, { readonly positions: Position[]; readonly fingerprints: string[] }>();
  readonly pendingAcks = new Map<TransactionId, PendingAck[]>();
  /** By subscription. */
  readonly reserved = new Map<string, ReservedMessages>();
  readonly aborted = new AbortedEntries();
  heldFrom: Position | undefined;
  heldBy: TransactionId | undefined;
  /** All transactional entries of the topic up to here are recorded. Recovery reads the rest from the topic. */
  recordedUpTo: Position;
  /** Entries and acknowledgements of open transactions. */
  openItemsCount = 0;
  /** Covers the trimmed ledgers that had aborted entries. Reconciliation must not bring those back. */
  #forgotten: LedgerRange | undefined;

  constructor(recordedUpTo: Position) {
    this.recordedUpTo = recordedUpTo;
  }

  apply(record: ParticipantRecord): void {
    switch (record.type) {
      case 'published':
        this.#addEntry(record);
        break;
      case 'acknowledged':
        this.#addAck(record);
        break;
      case 'ended':
        this.#end(record.id, record.outcome);
        break;
      case 'aborted':
        this.aborted.addWord(record.word);
        break;
      case 'checkpoint':
        this.recordedUpTo = record.upTo;
        this.#forgotten = record.forgotten;
        this.aborted.dropBefore(record.firstLedgerId);
    }
  }

  *snapshot(): Generator<ParticipantRecord> {
    for (const word of this.aborted.words()) yield { type: 'aborted', word };
    for (const [id, { positions, fingerprints }] of this.published)
      for (const [index, position] of positions.entries()) yield { type: 'published', id, fingerprint: fingerprints[index] as string, position };
    for (const acks of this.pendingAcks.values()) for (const ack of acks) yield { type: 'acknowledged', ...ack };
    yield this.checkpoint(this.recordedUpTo);
  }

  /** A record that forgets the aborted entries before `firstLedgerId`. */
  checkpoint(upTo: Position, firstLedgerId = 0 as LedgerId): ParticipantRecord {
    let forgotten = this.#forgotten;
    for (const id of this.aborted.ledgersBefore(firstLedgerId)) forgotten = [Math.min(id, forgotten?.[0] ?? id), Math.max(id, forgotten?.[1] ?? id)];
    return { type: 'checkpoint', upTo, firstLedgerId, forgotten };
  }

  #addEntry({ id, fingerprint, position }: ParticipantRecord & { type: 'published' }): void {
    const entries = this.published.get(id) ?? { positions: [], fingerprints: [] };
    entries.positions.push(position);
    entries.fingerprints.push(fingerprint);
    this.published.set(id, entries);
    this.heldFrom ??= position;
    this.heldBy ??= id;
    this.recordedUpTo = position;
    this.openItemsCount++;
  }

  #addAck(ack: PendingAck): void {
    const reserved = this.reserved.get(ack.subscription) ?? new ReservedMessages();
    const acks = this.pendingAcks.get(ack.id) ?? [];
    reserved.add(ack);
    acks.push(ack);
    this.reserved.set(ack.subscription, reserved);
    this.pendingAcks.set(ack.id, acks);
    this.openItemsCount += ack.message.batchIndexes?.length ?? 1;
  }

  #end(id: TransactionId, outcome: TransactionOutcome): void {
    for (const position of this.published.get(id)?.positions ?? []) {
      if (outcome === 'aborted') this.aborted.add(position);
      this.openItemsCount--;
    }
    for (const ack of this.pendingAcks.get(id) ?? []) {
      const reserved = this.reserved.get(ack.subscription);
      reserved?.remove(ack);
      if (reserved?.isEmpty) this.reserved.delete(ack.subscription);
      this.openItemsCount -= ack.message.batchIndexes?.length ?? 1;
    }
    this.published.delete(id);
    this.pendingAcks.delete(id);
    const [oldest] = this.published;
    this.heldBy = oldest?.[0];
    this.heldFrom = oldest?.[1].positions[0];
  }
}
