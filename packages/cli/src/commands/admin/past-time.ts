import { parseDurationMs } from '@daybook/runtime/internal';
import { cliErrors } from '../../common/errors.ts';

export const pastTimeForms = 'an age (30s, 10m, 2h, 7d), a time with its zone (2030-01-31T09:00Z), milliseconds since 1970, or earliest';

/** Milliseconds since 1970. A future time is refused. */
export function pastTimeMs(given: string, nowMs: number = Date.now()): number {
  const timeMs = timeMsOf(given.trim(), nowMs);
  if (Number.isNaN(timeMs)) throw cliErrors.USAGE(`expected ${pastTimeForms}, not "${given}"`);
  if (timeMs > nowMs) throw cliErrors.USAGE(`${given} is in the future. To discard the backlog, use clear-backlog`);
  return Math.max(0, timeMs);
}

function timeMsOf(text: string, nowMs: number): number {
  if (text.toLowerCase() === 'earliest') return 0;
  // Shorter numbers are probably seconds, or an age without its unit.
  if (/^\d{13}$/.test(text)) return Number(text);
  const ageMs = parseDurationMs(text.replace(/^-/, ''));
  if (!Number.isNaN(ageMs)) return nowMs - Math.round(ageMs);
  const [, date = ''] = /^(\d{4}-\d\d-\d\d)[T ]\d\d:\d\d(:\d\d(\.\d+)?)?(Z|[+-]\d\d:?\d\d)$/.exec(text) ?? [];
  // `Date` turns 30 February into a day in March.
  return new Date(date).toJSON()?.startsWith(date) ? Date.parse(text.replace(' ', 'T')) : Number.NaN;
}
