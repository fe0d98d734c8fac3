/** So many bookies look up each new ledger id. */
const keepersCount = 3;

/** The ledger ids that a bookie looks up. `position` is its place among `count` bookies, or -1 if it is none of them. */
export interface IdShare {
  readonly position: number;
  readonly count: number;
}

/** What a progress key states: its bookie has seen the records of its share below `firstPendingId`. */
export interface Claim extends IdShare {
  readonly firstPendingId: number;
}

export function isInShare({ position, count }: IdShare, ledgerId: number): boolean {
  return count <= keepersCount || (position >= 0 && (ledgerId + count - position) % count < keepersCount);
}

/** A claim on all ids is a plain number. Persisted. */
export function encodeClaim({ position, count, firstPendingId }: Claim): Buffer {
  return Buffer.from(count <= keepersCount ? String(firstPendingId) : `@${position}/${count}:${firstPendingId}`);
}

export function decodeClaim(value: Buffer): Claim | undefined {
  const [, position = 0, count = 1, firstPendingId] = /^(?:@(-?\d+)\/(\d+):)?(\d+)$/.exec(value.toString()) ?? [];
  return firstPendingId === undefined ? undefined : { position: Number(position), count: Number(count), firstPendingId: Number(firstPendingId) };
}

/** A bookie that has been away for more ids than this does not look them up. */
export const catchUpIdsMax = 10_000;

/** The lowest recent id whose record none of its keepers had seen. */
export function firstPendingIdOf(claims: readonly Claim[]): number | undefined {
  const [newest] = claims.toSorted((one, other) => other.firstPendingId - one.firstPendingId);
  if (newest === undefined) return undefined;
  // Shares of another count date from before a bookie came or went, and may leave holes among ids that were seen long ago.
  const oldestId = Math.min(...claims.filter(({ count }) => count === newest.count).map(({ firstPendingId }) => firstPendingId));
  const isSeen = (id: number): boolean => claims.some((claim) => id < claim.firstPendingId && isInShare(claim, id));
  let id = Math.max(oldestId, newest.firstPendingId - catchUpIdsMax);
  while (isSeen(id)) id++;
  return id;
}
