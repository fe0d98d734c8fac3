import type { Position } from '@daybook/proto';
import { justBefore, type ManagedLedger, type StoredEntry } from '../../../storage/managed-ledger-api.ts';
import type { ReadLimits } from '../../../storage/read/read-ahead-cache.ts';

/** Reading so many entries in vain costs less than a further request. */
const gapMax = { entries: 16, bytes: 16 * 1024 };
const runsAtOnceMax = 8;

/**
 * Reads the entries at ascending or descending positions. It takes at least one, and stops at about `bytesMax`.
 * `count` says how many of the positions it has dealt with. Those that were trimmed have no entry.
 */
export async function readPositions(
  log: ManagedLedger,
  positions: readonly Position[],
  { bytesMax }: Pick<ReadLimits, 'bytesMax'>,
): Promise<{ entries: StoredEntry[]; count: number }> {
  const runs = runsOf(positions, Math.max(1, log.totalBytes / Math.max(1, log.entriesCount)), bytesMax);
  const entries: StoredEntry[] = [];
  let count = 0;
  let bytes = 0;
  /** False if not all of the run was taken. */
  const take = (read: readonly (StoredEntry | undefined)[], run: readonly Position[]): boolean => {
    for (const entry of read) {
      bytes += entry?.payload.length ?? 0;
      if (bytes > bytesMax && entries.length > 0) return false;
      if (entry !== undefined) entries.push(entry);
      count++;
    }
    return read.length === run.length;
  };
  for (let at = 0; at < runs.length; at += runsAtOnceMax) {
    const reads = await Promise.allSettled(runs.slice(at, at + runsAtOnceMax).map((run) => readRun(log, run, bytesMax)));
    for (const [index, read] of reads.entries()) {
      // An unreadable entry does not hold back those before it.
      if (read.status === 'rejected' && count === 0) throw read.reason;
      if (read.status === 'rejected' || !take(read.value, runs[at + index] as Position[])) return { entries, count };
    }
  }
  return { entries, count };
}

/** Groups neighbours, as far as entries of the average size fit into `bytesMax`. */
function runsOf(positions: readonly Position[], entryBytes: number, bytesMax: number): Position[][] {
  const runs: Position[][] = [];
  let bytes = 0;
  for (const position of positions) {
    const last = runs.at(-1)?.at(-1);
    const gap = last?.ledgerId === position.ledgerId ? Math.abs(position.entryId - last.entryId) - 1 : Number.POSITIVE_INFINITY;
    const isNear = gap <= gapMax.entries && gap * entryBytes <= gapMax.bytes;
    bytes += entryBytes * (isNear ? gap + 1 : 1);
    if (last !== undefined && bytes > bytesMax) break;
    if (isNear) runs.at(-1)?.push(position);
    else runs.push([position]);
  }
  return runs;
}

/** The entries of the run's first positions, at least of one. */
async function readRun(log: ManagedLedger, run: readonly Position[], bytesMax: number): Promise<(StoredEntry | undefined)[]> {
  const first = run[0] as Position;
  const last = run.at(-1) as Position;
  const [low, high] = first.entryId <= last.entryId ? [first, last] : [last, first];
  const span: StoredEntry[] = [];
  const size = high.entryId - low.entryId + 1;
  for (let bytes = 0; size > 1 && span.length < size && bytes < bytesMax;) {
    const limits = { entriesMax: size - span.length, bytesMax };
    const more = await log.read(span.at(-1)?.position ?? justBefore(low), limits).catch((): StoredEntry[] => []);
    if (more[0]?.position.ledgerId !== low.ledgerId) break;
    for (const { payload } of more) bytes += payload.length;
    span.push(...more);
  }
  if (first.entryId - low.entryId >= span.length) return [await log.readOne(first)];
  return run.map(({ entryId }) => span[entryId - low.entryId]).filter((entry) => entry !== undefined);
}
