import { cliErrors } from '../errors.js';
import type { Duration } from './test-daybook.js';

const unitsMs: Readonly<Record<string, number>> = { ms: 1, second: 1_000, minute: 60_000, hour: 3_600_000, day: 86_400_000 };

export function durationMs(duration: Duration): number {
  const [, amount, unit = ''] = /^([\d.]+) (ms|[a-z]+?)s?$/.exec(String(duration)) ?? [];
  const ms = typeof duration === 'number' ? duration : Number(amount) * (unitsMs[unit] ?? Number.NaN);
  if (!(ms >= 0 && ms < Number.POSITIVE_INFINITY)) {
    throw cliErrors.USAGE(`"${duration}" is not a duration: expected '10 minutes', '30 seconds', '2 days', or a number of milliseconds`);
  }
  return ms;
}
