import { comparePositions, type EntryId, type LedgerId, type Position } from '@daybook/proto';
import type { Random } from '@daybook/runtime';
import { type Replicator, replicatorPrefix } from '../../common/contract/replication.ts';
import type { Cursor, ManagedLedger } from '../../storage/managed-ledger-api.ts';
import type { CursorProperty } from '../../storage/stored-state.ts';
import { incarnationKey } from '../../storage/stored-state.ts';

/* Cursor properties. Persisted. */
/** Nothing from a later ledger has been sent. */
const sentLedgerKey: CursorProperty = 'daybook.sentLedger';
/** The last entry that the remote refused. */
const refusedLedgerKey: CursorProperty = 'daybook.refusedLedger';
const refusedEntryKey: CursorProperty = 'daybook.refusedEntry';
/** Positions: see `Replicator.unsent`. */
const startKeys = ['daybook.startLedger', 'daybook.startEntry'] as const satisfies CursorProperty[];
const withheldKeys = ['daybook.withheldLedger', 'daybook.withheldEntry'] as const satisfies CursorProperty[];

/** Creates a replicator's cursor. If a subscription from an earlier release has its name, a `+` is appended, which no cluster name has. */
export function openReplicatorCursor(log: ManagedLedger, cluster: string, start: Position): Promise<Cursor> {
  let name = replicatorPrefix + cluster;
  while (log.cursors.get(name)?.properties.has(incarnationKey) === false) name += '+';
  return log.openCursor(name, start, new Map([[incarnationKey, 0n], ...asProperties(startKeys, start)]));
}

export function excludesCluster(replicateTo: readonly string[], cluster: string): boolean {
  return replicateTo.length > 0 && !replicateTo.includes(cluster);
}

/** Call before the cursor passes the entry, so that both are stored together. */
export function noteWithheld(cursor: Cursor, position: Position): void {
  if (comparePositions(position, positionIn(cursor, withheldKeys)) > 0)
    cursor.setProperties(new Map([...cursor.properties, ...asProperties(withheldKeys, position)]));
}

export function unsentOf(cursor: Cursor): Replicator['unsent'] {
  return { startedAfter: positionIn(cursor, startKeys), withheldUpTo: positionIn(cursor, withheldKeys) };
}

function asProperties([ledgerKey, entryKey]: readonly [string, string], { ledgerId, entryId }: Position): [string, bigint][] {
  return [
    [ledgerKey, BigInt(ledgerId)],
    [entryKey, BigInt(entryId)],
  ];
}

function positionIn({ properties }: Cursor, [ledgerKey, entryKey]: readonly [string, string]): Position {
  return { ledgerId: Number(properties.get(ledgerKey) ?? 0), entryId: Number(properties.get(entryKey) ?? -1) } as Position;
}

export function clusterOfCursor(name: string): string {
  return name.slice(replicatorPrefix.length).replace(/\++$/, '');
}

/**
 * A receiver drops every entry at or before the highest source position that it has had from a producer name. So the name
 * includes an incarnation, which changes whenever that position says nothing about this log.
 */
export class Incarnation {
  readonly #cursor: Cursor;
  readonly #random: Random;
  /** No later entry has been sent. */
  #sentUpTo: Position;
  /** The `sentLedger` that is known to be durable. */
  #preparedLedgerId = -1;

  constructor(cursor: Cursor, random: Random) {
    this.#cursor = cursor;
    this.#random = random;
    this.#sentUpTo = { ledgerId: this.#number(sentLedgerKey) as LedgerId, entryId: Number.MAX_SAFE_INTEGER as EntryId };
    if (this.#number(incarnationKey) <= 0) this.#draw();
  }

  get text(): string {
    return this.#number(incarnationKey).toString(36);
  }

  /** The caller flushes the cursor before it uses the new name. */
  renew(): void {
    this.#draw();
    // The remote has no position under the new name, so from now on its duplicates are real.
    this.#sentUpTo = { ...this.#sentUpTo, ledgerId: Number.MAX_SAFE_INTEGER as LedgerId };
    if (this.#number(refusedLedgerKey) >= 0) this.#set({ [refusedEntryKey]: -1 });
  }

  isPrepared(ledgerId: LedgerId): boolean {
    return ledgerId <= this.#preparedLedgerId;
  }

  /** Must resolve before the first entry of a ledger is sent. */
  async prepare(ledgerId: LedgerId): Promise<void> {
    if (ledgerId > this.#number(sentLedgerKey)) this.#set({ [sentLedgerKey]: ledgerId });
    await this.#cursor.flush();
    this.#preparedLedgerId = Math.max(this.#preparedLedgerId, ledgerId);
  }

  /** Notes a send, and returns true if the remote cannot have this entry yet. */
  sending(position: Position): boolean {
    if (comparePositions(position, this.#sentUpTo) <= 0)
      return position.ledgerId === this.#number(refusedLedgerKey) && position.entryId === this.#number(refusedEntryKey);
    this.#sentUpTo = position;
    return true;
  }

  /** The remote may have stored later entries, and would then take this one for a duplicate. */
  refused({ ledgerId, entryId }: Position): void {
    if (ledgerId !== this.#number(refusedLedgerKey) || entryId !== this.#number(refusedEntryKey))
      this.#set({ [refusedLedgerKey]: ledgerId, [refusedEntryKey]: entryId });
  }

  #draw(): void {
    this.#set({ [incarnationKey]: 1 + this.#random.u32() * 2 ** 16 + (this.#random.u32() >>> 16) });
  }

  #number(key: string): number {
    return Number(this.#cursor.properties.get(key) ?? -1);
  }

  #set(values: Readonly<Record<string, number>>): void {
    const changed = Object.entries(values).map(([key, value]) => [key, BigInt(value)] as const);
    this.#cursor.setProperties(new Map([...this.#cursor.properties, ...changed]));
  }
}
