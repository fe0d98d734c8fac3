import type { Clock, Timer } from '@daybook/runtime';
import type { ManagedLedger } from './managed-ledger-api.ts';
import type { LogProperty } from './stored-state.ts';

/** Leases that stop trimming, as JSON. */
const holdsKey: LogProperty = '#holds';
/** How long restored messages are kept in any case: time to add a subscription or a retention policy. */
export const graceMs: number = 60 * 60_000;

function holdsIn(properties: ReadonlyMap<string, string>): [id: string, untilMs: number][] {
  return JSON.parse(properties.get(holdsKey) ?? '[]');
}

/** Sets a hold among a log's properties, or removes it if `durationMs` is 0. Also removes those that have lapsed. */
export function setHold(properties: Map<string, string>, id: string, { nowMs, durationMs }: { nowMs: number; durationMs: number }): void {
  const holds = [...new Map(holdsIn(properties)).set(id, nowMs + durationMs)].filter(([, untilMs]) => untilMs > nowMs);
  if (holds.length === 0) properties.delete(holdsKey);
  else properties.set(holdsKey, JSON.stringify(holds));
}

export function heldUntilMs(properties: ReadonlyMap<string, string>): number {
  return Math.max(...holdsIn(properties).map(([, untilMs]) => untilMs));
}

/** Calls `task` when the log's last hold lapses. Undefined if it is not held. */
export function whenHoldsLapse(clock: Clock, { properties }: ManagedLedger, task: () => void): Timer | undefined {
  const leftMs = heldUntilMs(properties) - clock.wallMs();
  return leftMs > 0 ? clock.after(leftMs, task) : undefined;
}
