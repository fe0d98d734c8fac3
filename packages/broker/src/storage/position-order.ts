import { comparePositions, type Position } from '@daybook/proto';

/** Missing positions do not count. */
export function earliestOf(first: Position, ...others: readonly (Position | undefined)[]): Position {
  return others.reduce<Position>((found, one) => (one !== undefined && comparePositions(one, found) < 0 ? one : found), first);
}

/** Missing positions do not count. */
export function latestOf(first: Position, ...others: readonly (Position | undefined)[]): Position {
  return others.reduce<Position>((found, one) => (one !== undefined && comparePositions(one, found) > 0 ? one : found), first);
}
