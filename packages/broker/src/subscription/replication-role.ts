import { comparePositions, type Position } from '@daybook/proto';
import type { Cursor } from '../managed-ledger/managed-ledger-api.js';
import type { Traffic } from './traffic.js';

/* Cursor properties. They are persisted together with the position that they describe. */
const leadsKey = 'daybook.replicated.leads';
const rewoundLedgerKey = 'daybook.replicated.rewound.ledger';
const rewoundEntryKey = 'daybook.replicated.rewound.entry';

/** Under the name that Pulsar's brokers give it. */
export const replicatedMark = 'pulsar.replicated.subscription';

export function isReplicated({ properties }: Pick<Cursor, 'properties'>): boolean {
  return properties.get(replicatedMark) === 1n;
}

/** Decides whether a replicated subscription sends its position to other clusters, and which of theirs it accepts. */
export class ReplicationRole {
  readonly #cursor: Cursor;
  readonly #traffic: Traffic;
  #seenAckMs = 0;

  constructor(cursor: Cursor, traffic: Traffic) {
    this.#cursor = cursor;
    this.#traffic = traffic;
  }

  /** Takes the lead after a new local acknowledgement. Returns whether this cluster sends its position. */
  updateLead(): boolean {
    if (this.#traffic.lastAckedMs !== this.#seenAckMs) this.#setLead(1n);
    return this.#cursor.properties.get(leadsKey) === 1n;
  }

  /** Gives up the lead. Call when anything other than a local consumer's acknowledgement moves the cursor. */
  resign(): void {
    this.#setLead(0n);
  }

  /** Other clusters repeat their positions, which must not undo a backward seek from `from`. */
  rewound(from: Position): void {
    if (!isReplicated(this.#cursor) || comparePositions(this.#cursor.markDelete, from) >= 0 || !this.accepts(from)) return;
    const properties = new Map(this.#cursor.properties);
    this.#cursor.setProperties(properties.set(rewoundLedgerKey, BigInt(from.ledgerId)).set(rewoundEntryKey, BigInt(from.entryId)));
  }

  accepts(position: Position): boolean {
    const [ledgerId, entryId] = [rewoundLedgerKey, rewoundEntryKey].map((key) => Number(this.#cursor.properties.get(key) ?? -1));
    return comparePositions(position, { ledgerId, entryId } as Position) > 0;
  }

  #setLead(value: bigint): void {
    const { properties } = this.#cursor;
    this.#seenAckMs = this.#traffic.lastAckedMs;
    if ((properties.get(leadsKey) ?? 0n) !== value) this.#cursor.setProperties(new Map(properties).set(leadsKey, value));
  }
}
