import type { BookieId, LedgerId } from '@daybook/proto';
import { blockStartOf, LedgerIds } from '../ledgers/ledger-ids.ts';
import { deleteKey } from '../store/delete-key.ts';
import { metadataErrors } from '../store/errors.ts';
import type { MetadataStore } from '../store/metadata-store.ts';
import { onOneConnection } from '../store/one-connection.ts';
import { paths } from '../store/paths.ts';
import { updateKey } from '../store/update-key.ts';
import { type Claim, decodeClaim, firstPendingIdOf } from './id-shares.ts';

/** The marker of unreconciled older metadata. While it exists, nothing is deleted and no topic is served. Persisted as JSON. */
export interface Rollback {
  /** The evidence of the process that noticed first. */
  readonly why: string;
  /** The id counter of the older metadata. Ledgers from this id on were created after the copy was taken. */
  readonly nextLedgerId: number;
  /** Ledgers from this id on had an id in the copy, but perhaps no record yet. At most `nextLedgerId`. */
  readonly firstPendingId?: number;
  /** An operator has given up on newer metadata: bookies may start, and brokers may reconcile. */
  readonly isAccepted: boolean;
}

/** What a reconciliation leaves in the metadata. Persisted as JSON. */
export interface HoldRecord {
  readonly reconciledAtMs: number;
  readonly releasedAtMs?: number;
  /** Set until a broker has compared tiered storage with the metadata: the first ledger id that the older metadata did not know. */
  readonly firstNewId?: number;
}

/** A ledger of which a bookie knows more than the metadata. */
export interface ReportedLedger {
  readonly ledgerId: LedgerId;
  /** The bookie's copy of the ledger's record, in base64. */
  readonly record?: string | undefined;
  /** The bookie has collected it, because newer metadata had deleted it. Bookies remember only recent ones. */
  readonly isCollected?: true;
}

export interface BookieReport {
  /** The highest ledger id that the bookie has heard of. */
  readonly ledgerIdMax: number;
  readonly ledgers: readonly ReportedLedger[];
  /** The bookies that had a cookie before the rollback. */
  readonly members?: readonly BookieId[] | undefined;
}

const reportPartLengthMax = 256 * 1024;

export async function readRollback(store: MetadataStore): Promise<Rollback | undefined> {
  const found = await store.get(paths.rollback.marker);
  return found && parse<Rollback>(paths.rollback.marker, found.value);
}

/** Stops the cluster. An existing marker stays as it is. */
export async function declareRollback(store: MetadataStore, why: string): Promise<Rollback> {
  const nextLedgerId = await new LedgerIds(store).nextMin();
  const firstPendingId = Math.max(blockStartOf(nextLedgerId), Math.min(nextLedgerId, firstPendingIdOf(await claimsIn(store)) ?? nextLedgerId));
  let rollback: Rollback = { why, nextLedgerId, firstPendingId, isAccepted: false };
  await updateKey(store, paths.rollback.marker, (stored) => {
    if (stored === undefined) return encode(rollback);
    rollback = parse<Rollback>(paths.rollback.marker, stored.value);
    return undefined;
  });
  return rollback;
}

async function claimsIn(store: MetadataStore): Promise<Claim[]> {
  const { allProgress } = paths.rollback;
  const keys = await Promise.all((await store.children(allProgress)).map((name) => store.get(`${allProgress}/${name}`)));
  return keys.flatMap((key) => (key && decodeClaim(key.value)) ?? []);
}

/**
 * Records the operator's decision. Ids first move to a block above `ledgerIdMax`, because accepted bookies take writes again.
 * In metadata that was restored again meanwhile, the new block would hide the second rollback.
 */
export function acceptRollback(metadata: MetadataStore, ledgerIdMax = 0): Promise<void> {
  return onOneConnection(metadata, async (store) => {
    if ((await readRollback(store))?.isAccepted !== false) return;
    await new LedgerIds(store).goOnAbove(ledgerIdMax);
    await updateKey(
      store,
      paths.rollback.marker,
      (stored) => stored && encode({ ...parse<Rollback>(paths.rollback.marker, stored.value), isAccepted: true }),
    );
  });
}

/** If a rollback is pending, moves ids past the block of `usedId`. Idempotent. */
export function leaveBlockOf(metadata: MetadataStore, usedId: number): Promise<void> {
  return onOneConnection(metadata, async (store) => {
    const ids = new LedgerIds(store);
    if ((await readRollback(store)) !== undefined && blockStartOf(await ids.nextMin()) <= usedId) await ids.goOnAbove(usedId);
  });
}

/** Releases the cluster. The new block of ids tells bookies, including absent ones, that their evidence has been dealt with. */
export async function resolveRollback(store: MetadataStore, ledgerIdMax: number): Promise<void> {
  await new LedgerIds(store).goOnAbove(ledgerIdMax);
  await deleteKey(store, paths.rollback.marker);
}

/** A report is ephemeral. Part 0 is written last and counts the others. */
export async function publishReport(store: MetadataStore, bookieId: BookieId, { ledgerIdMax, ledgers, members }: BookieReport): Promise<void> {
  await withdrawReport(store, bookieId);
  const parts: ReportedLedger[][] = [];
  let length = Number.POSITIVE_INFINITY;
  for (const ledger of ledgers) {
    if (length > reportPartLengthMax) {
      parts.push([]);
      length = 0;
    }
    parts.at(-1)?.push(ledger);
    length += 60 + (ledger.record?.length ?? 0);
  }
  const put = (index: number, value: unknown) => store.put(partPath(bookieId, index), encode(value), 'absent', { ephemeral: true });
  for (const [index, part] of parts.entries()) await put(index + 1, part);
  await put(0, { ledgerIdMax, members, partsCount: parts.length });
}

/** Answers a roll call by raising the report's version. False if this session has no report. */
export async function renewReport(store: MetadataStore, bookieId: BookieId): Promise<boolean> {
  const head = await store.get(partPath(bookieId, 0));
  if (head?.ownEphemeral !== true) return false;
  await store.put(partPath(bookieId, 0), head.value, head.version);
  return true;
}

export async function readReportVersion(store: MetadataStore, bookieId: BookieId): Promise<number | undefined> {
  return (await store.get(partPath(bookieId, 0)))?.version;
}

export async function withdrawReport(store: MetadataStore, bookieId: BookieId): Promise<void> {
  const parent = paths.rollback.report(bookieId);
  for (const name of await store.children(parent)) await deleteKey(store, `${parent}/${name}`);
}

/** Undefined unless the report is complete. */
export async function readReport(store: MetadataStore, bookieId: BookieId): Promise<BookieReport | undefined> {
  const read = async <T>(index: number): Promise<T | undefined> => {
    const path = partPath(bookieId, index);
    const found = await store.get(path);
    return found && parse<T>(path, found.value);
  };
  const head = await read<Omit<BookieReport, 'ledgers'> & { partsCount: number }>(0);
  if (head === undefined) return undefined;
  const ledgers: ReportedLedger[] = [];
  for (let index = 1; index <= head.partsCount; index++) {
    const part = await read<ReportedLedger[]>(index);
    if (part === undefined) return undefined;
    ledgers.push(...part);
  }
  return { ledgerIdMax: head.ledgerIdMax, ledgers, members: head.members };
}

function partPath(bookieId: BookieId, index: number): string {
  return `${paths.rollback.report(bookieId)}/${index}`;
}

function encode(value: unknown): Buffer {
  return Buffer.from(JSON.stringify(value));
}

function parse<T>(path: string, value: Buffer): T {
  try {
    return JSON.parse(value.toString()) as T;
  } catch (error) {
    throw metadataErrors.CORRUPT(path, 'it is not JSON', { cause: error });
  }
}
