import { comparePositions, type Position } from '@daybook/proto';
import { lastLedgerStoredBefore } from '../../features/subscriptions/reading/entry-times.ts';
import type { ManagedLedger } from '../../storage/managed-ledger-api.ts';
import { earliestOf, latestOf } from '../../storage/position-order.ts';
import { passedKey, waitedKey } from './log-properties.ts';

/*
 * The default retention counts from when a message was released, so that clearing an old backlog can be undone too. Most messages are
 * consumed at once, and their age is a good enough measure. The log records the others before they are released, so no crash loses that.
 */

/** The messages after the position may have been unconsumed until the time. Persisted. */
type Wait = readonly [ledgerId: number, entryId: number, untilMs: number];
type Properties = ReadonlyMap<string, string>;

/** The messages in (after, upTo], which nobody has received. */
export interface Pass {
  readonly after: Position;
  readonly upTo: Position;
  /** A request has discarded them by name. */
  readonly isRequested: boolean;
}

/** The messages were passed over before the time. Persisted. */
type StoredPass = Pass & { readonly untilMs: number };

/** A message that is consumed sooner counts as consumed when it was stored. Loaded topics look for later ones this often. */
export const promptMs: number = 30 * 60_000;
/** Each record covers this time, which bounds their number and their writes. */
const stepMs = 6 * 3_600_000;

/** The positions after which messages were unconsumed at some time since `sinceMs`. */
export function waitsIn(properties: Properties, sinceMs: number): Position[] {
  return storedWaits(properties).flatMap((wait) => (wait[2] > sinceMs ? positionOf(wait) : []));
}

/** The latest time at which a message of this ledger is recorded as unconsumed, or 0. */
export function waitedUntilMs(properties: Properties, ledgerId: number): number {
  return Math.max(0, ...storedWaits(properties).flatMap((wait) => (wait[0] <= ledgerId ? wait[2] : [])));
}

/** Records that the old messages after `released` are still unconsumed, unless a record says so already. */
export async function recordWaiting(log: ManagedLedger, released: Position, ageMs: number, nowMs: number): Promise<void> {
  if (log.countBetween(released, lastLedgerStoredBefore(log, nowMs - promptMs)) === 0) return;
  const waits = storedWaits(log.properties);
  if (waits.some((wait) => wait[2] >= nowMs + promptMs && comparePositions(positionOf(wait), released) <= 0)) return;
  const earlier = waits.filter((wait) => wait[2] > nowMs - ageMs && comparePositions(positionOf(wait), released) < 0);
  const text = JSON.stringify([...earlier, [released.ledgerId, released.entryId, Math.ceil(nowMs + stepMs)]]);
  await log.setProperties((all) => all.set(waitedKey, text));
}

/** What has been passed over since `sinceMs`. */
export function passesIn(properties: Properties, sinceMs: number): StoredPass[] {
  return (JSON.parse(properties.get(passedKey) ?? '[]') as StoredPass[]).filter(({ untilMs }) => untilMs > sinceMs);
}

/** Call it before the messages are released. The passes of one step and kind share a record. */
export async function recordPass(log: ManagedLedger, pass: Pass, ageMs: number, nowMs: number): Promise<void> {
  if (comparePositions(pass.after, pass.upTo) >= 0 || log.countBetween(pass.after, pass.upTo) === 0) return;
  await log.setProperties((all) => {
    const passes = passesIn(all, nowMs - ageMs);
    const open = passes.find(({ untilMs, isRequested }) => untilMs >= nowMs && isRequested === pass.isRequested);
    const merged: StoredPass = {
      after: plain(earliestOf(pass.after, open?.after)),
      upTo: plain(latestOf(pass.upTo, open?.upTo)),
      isRequested: pass.isRequested,
      untilMs: open?.untilMs ?? Math.ceil(nowMs + stepMs),
    };
    all.set(passedKey, JSON.stringify([...passes.filter((one) => one !== open), merged]));
  });
}

function storedWaits(properties: Properties): Wait[] {
  return JSON.parse(properties.get(waitedKey) ?? '[]') as Wait[];
}

function positionOf([ledgerId, entryId]: Wait): Position {
  return { ledgerId, entryId } as Position;
}

/** A message id has further fields. */
function plain({ ledgerId, entryId }: Position): Position {
  return { ledgerId, entryId };
}
