import {
  type BookieId,
  type BookieService,
  createDigest,
  decodeEntry,
  type Entry,
  type EntryId,
  type LedgerId,
  type LedgerMetadata,
  masterKey,
} from '@daybook/proto';
import { DaybookError } from '@daybook/runtime';
import { lastSegment, segmentEnd } from '../base/distribution.ts';
import { type EntryRun, ownCountOf, runsHave, runsWith, runsWithout } from './entry-runs.ts';
import { repairErrors } from './errors.ts';

/** What the bookies hold of a ledger whose record may be outdated. */
export interface LedgerSurvey {
  /** A closed record under which every entry can be read: the given one if that is right. Undefined if entries are missing. */
  readonly record: LedgerMetadata | undefined;
  /** Entries that some bookie holds. */
  readonly heldCount: number;
  /** Some entry has fewer replicas than `record` asks for. */
  readonly needsRepair: boolean;
  /** Undefined if no bookie has an intact replica. */
  read(entryId: number): Promise<Entry | undefined>;
}

/** A response can be damaged on its way, and an entry that counts as unreadable can cost its whole ledger. */
const readRounds = 5;
const beyondAllEntries = (2 ** 48) as EntryId;

type Digested = Pick<LedgerMetadata, 'digestType' | 'password'>;

interface Holder {
  readonly service: BookieService;
  readonly runs: readonly EntryRun[];
}

/**
 * Asks every bookie, because ensembles may have changed since the record was written. An open ledger ends with the last
 * entry that has no gap before it, which includes all acknowledged ones; `fences` makes that end final.
 * Rejects with `REPAIR_BOOKIE_SILENT` rather than take a failed request for absence.
 */
export async function surveyLedger(
  bookies: readonly BookieService[],
  { ledgerId, record, fences }: { ledgerId: LedgerId; record: LedgerMetadata; fences: boolean },
): Promise<LedgerSurvey> {
  const isOpen = record.state !== 'CLOSED';
  const key = fences && isOpen ? masterKey(record.password) : undefined;
  const holders = (await Promise.all(bookies.map((service) => ask(service, ledgerId, key)))).filter(({ runs }) => runs.length > 0);
  const held = runsWith(
    holders.flatMap(({ runs }) => runs),
    [],
  );
  const heldCount = held.reduce((sum, { first, last }) => sum + last - first + 1, 0);
  const read = (entryId: number) => readFrom(holders, { ledgerId, record, entryId: entryId as EntryId });
  const gapless = held[0]?.first === 0 ? held[0].last : -1;
  const closed = isOpen ? await closedAt(record, { gapless, highest: held.at(-1)?.last ?? -1 }, read) : record;
  if (closed === undefined || closed.lastEntryId > gapless) return { record: undefined, heldCount, needsRepair: false, read };
  const placed = lacksReplicas(closed, holders) && mayHaveMoved(closed, holders) ? spreadOver(closed, holders) : closed;
  return { record: placed, heldCount, needsRepair: lacksReplicas(placed, holders), read };
}

/** The first entry of a ledger that has no record. Undefined if no bookie has it intact under this digest. */
export async function readFirstEntry(bookies: readonly BookieService[], ledgerId: LedgerId, record: Digested): Promise<Entry | undefined> {
  const holders = await Promise.all(bookies.map((service) => ask(service, ledgerId, undefined)));
  return readFrom(holders, { ledgerId, record, entryId: 0 as EntryId });
}

async function ask(service: BookieService, ledgerId: LedgerId, key: Uint8Array | undefined): Promise<Holder> {
  // A bookie in limbo is fenced all the same, and what it has lost will not come back.
  const check = (code: string): void => {
    if (!['OK', 'NO_LEDGER', 'NO_ENTRY', 'UNKNOWN_LEDGER_STATE'].includes(code)) throw repairErrors.BOOKIE_SILENT(service.bookieId, ledgerId, code);
  };
  // Unlike `fence`, this does not fail when the newest entry is unreadable.
  if (key !== undefined) check((await service.read({ ledgerId, entryIds: [beyondAllEntries], bytesMax: 1, fenceWithKey: key })).code);
  const { code, runs } = await service.listEntries(ledgerId);
  check(code);
  return { service, runs };
}

async function readFrom(holders: readonly Holder[], at: { ledgerId: LedgerId; record: Digested; entryId: EntryId }): Promise<Entry | undefined> {
  const { ledgerId, record, entryId } = at;
  const replicas = holders.filter(({ runs }) => runsHave(runs, entryId));
  for (const { service } of Array.from({ length: readRounds }, () => replicas).flat()) {
    const { code, entries } = await service.read({ ledgerId, entryIds: [entryId], bytesMax: 1 });
    if (code !== 'OK' && code !== 'IO_ERROR') throw repairErrors.BOOKIE_SILENT(service.bookieId, ledgerId, code);
    try {
      if (entries[0] !== undefined) return decodeEntry(entries[0], createDigest(record.digestType, record.password), ledgerId, entryId);
    } catch (error) {
      if (!(error instanceof DaybookError)) throw error;
    }
  }
  return undefined;
}

/** Undefined if an acknowledged entry lies beyond a gap, or the end is unreadable. */
async function closedAt(
  record: LedgerMetadata,
  ends: { gapless: number; highest: number },
  read: LedgerSurvey['read'],
): Promise<LedgerMetadata | undefined> {
  const { gapless, highest } = ends;
  if (gapless < lastSegment(record).firstEntryId - 1) return undefined;
  if (highest > gapless && ((await read(highest))?.lastAddConfirmed ?? highest) > gapless) return undefined;
  const length = gapless < 0 ? 0 : (await read(gapless))?.length;
  return length === undefined ? undefined : { ...record, state: 'CLOSED', lastEntryId: gapless as EntryId, length };
}

function lacksReplicas(record: LedgerMetadata, holders: readonly Holder[]): boolean {
  return record.segments.some(({ firstEntryId: first, ensemble }) => {
    const segment = { first, last: segmentEnd(record, first, record.lastEntryId) };
    const runsOf = (bookieId: BookieId) => holders.find(({ service }) => service.bookieId === bookieId)?.runs ?? [];
    return ensemble.some((bookieId, index) => ownCountOf(record, index, runsWithout(segment, runsOf(bookieId))) > 0);
  });
}

/** False if readers would ask every holder for every entry. */
function mayHaveMoved(record: LedgerMetadata, holders: readonly Holder[]): boolean {
  if (record.ensembleSize > record.writeQuorumSize) return true;
  return record.segments.some(({ ensemble }) => holders.some(({ service }) => !ensemble.includes(service.bookieId)));
}

/** Without striping, a reader tries every member for every entry, so the lost ensemble changes need not be known. */
function spreadOver(record: LedgerMetadata, holders: readonly Holder[]): LedgerMetadata {
  const members = new Set(holders.map(({ service }) => service.bookieId));
  for (const bookieId of lastSegment(record).ensemble) if (members.size < record.writeQuorumSize) members.add(bookieId);
  return { ...record, ensembleSize: members.size, writeQuorumSize: members.size, segments: [{ firstEntryId: 0 as EntryId, ensemble: [...members] }] };
}
