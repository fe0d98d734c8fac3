import { parseDurationMs } from '@daybook/runtime/internal';
import { cliErrors } from '../common/errors.ts';
import type { Duration } from './test-daybook.ts';

export function durationMs(duration: Duration): number {
  const ms = typeof duration === 'number' ? duration : parseDurationMs(String(duration));
  if (!(ms >= 0 && ms < Number.POSITIVE_INFINITY)) {
    throw cliErrors.USAGE(`"${duration}" is not a duration: expected '10 minutes', '30 seconds', '2 days', or a number of milliseconds`);
  }
  return ms;
}
