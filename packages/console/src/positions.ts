import type { CursorInfo, InternalStats, LedgerInfo } from './answers.ts';

/** Where an entry is: ledgers follow each other, entries count from 0. */
export interface Position {
  readonly ledgerId: number;
  readonly entryId: number;
}

/** `7:5` */
export function parsePosition(text: string): Position | undefined {
  const [, ledger, entry] = /^\s*(\d{1,15}):(-1|\d{1,15})/.exec(text) ?? [];
  return ledger === undefined ? undefined : { ledgerId: Number(ledger), entryId: Number(entry) };
}

export function positionText({ ledgerId, entryId }: Position): string {
  return `${ledgerId}:${entryId}`;
}

/** How many entries each ledger has; the last one's are counted when it is closed, so its last entry tells. */
function entriesOf({ ledgers, lastConfirmedEntry }: Pick<InternalStats, 'ledgers' | 'lastConfirmedEntry'>): readonly (Position & LedgerInfo)[] {
  const last = parsePosition(lastConfirmedEntry);
  return ledgers.map((ledger) => {
    const entries = ledger.ledgerId === last?.ledgerId ? last.entryId + 1 : ledger.entries;
    return { ...ledger, entries, entryId: entries - 1 };
  });
}

/** How many entries are stored before a position. */
function ordinal(ledgers: readonly (Position & LedgerInfo)[], { ledgerId, entryId }: Position): number {
  let before = 0;
  for (const ledger of ledgers) {
    if (ledger.ledgerId >= ledgerId) return before + (ledger.ledgerId === ledgerId ? Math.min(entryId + 1, ledger.entries) : 0);
    before += ledger.entries;
  }
  return before;
}

export interface Stretch {
  readonly isAcknowledged: boolean;
  readonly entriesCount: number;
  /** `7:5 to 7:9`, for people. */
  readonly text: string;
}

/** What follows the last message up to which everything is acknowledged: stretches with and without acknowledgement, in turn. */
export function stretchesOf(stats: Pick<InternalStats, 'ledgers' | 'lastConfirmedEntry'>, cursor: CursorInfo): Stretch[] {
  const ledgers = entriesOf(stats);
  const markDelete = parsePosition(cursor.markDeletePosition);
  const end = parsePosition(stats.lastConfirmedEntry);
  if (markDelete === undefined || end === undefined) return [];
  const stretches: Stretch[] = [];
  let from = markDelete;
  const add = (to: Position, isAcknowledged: boolean) => {
    const entriesCount = ordinal(ledgers, to) - ordinal(ledgers, from);
    if (entriesCount > 0) stretches.push({ isAcknowledged, entriesCount, text: `after ${positionText(from)}, up to ${positionText(to)}` });
    from = to;
  };
  for (const [, after = '', upTo = ''] of cursor.individuallyDeletedMessages.matchAll(/\((-?\d+:-?\d+)\.\.(\d+:\d+)\]/g)) {
    const range = { after: parsePosition(after), upTo: parsePosition(upTo) };
    if (range.after === undefined || range.upTo === undefined) continue;
    add(range.after, false);
    add(range.upTo, true);
  }
  add(end, false);
  return stretches;
}

export interface Segment {
  readonly firstEntryId: number;
  readonly bookies: readonly string[];
}

/** Out of a ledger's record as BookKeeper prints it: who has its entries, and whether it takes more. */
export function ledgerRecord(metadata: string | undefined): { state: string; segments: Segment[] } {
  const state = /\bstate=(\w+)/.exec(metadata ?? '')?.[1] ?? 'unknown';
  const ensembles = /\bensembles=\{(.*?)\}/.exec(metadata ?? '')?.[1] ?? '';
  const segments = [...ensembles.matchAll(/(\d+)=\[([^\]]*)\]/g)].map(([, first, names = '']) => ({
    firstEntryId: Number(first),
    bookies: names.split(', ').filter((name) => name !== ''),
  }));
  return { state, segments };
}
