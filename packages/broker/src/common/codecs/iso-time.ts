import { isoTime as fullIsoTime, parseIsoTime } from '@daybook/runtime';

let lastSecond = Number.NaN;
/** `2026-11-29T17:35:44` of that second. It is kept because messages come in runs of the same second. */
let lastText = '';

/** `2026-11-29T17:35:44.89Z`: trailing zeros of the fraction are dropped, as Pulsar prints times. */
export function isoTime(epochMs: number): string {
  const second = Math.floor(epochMs / 1000);
  if (second !== lastSecond) {
    lastText = secondText(second);
    lastSecond = second;
  }
  return lastText + fraction(epochMs - second * 1000);
}

/** The calendar repeats every 400 years. */
const cycleSeconds = 146_097 * 86_400;

/** Clients choose publish and event times, which can lie outside the range of `Date`. */
function secondText(second: number): string {
  const cycles = Math.floor(second / cycleSeconds);
  const text = fullIsoTime((second - cycles * cycleSeconds) * 1000);
  const year = Number(text.slice(0, 4)) + 400 * cycles;
  return `${year < 0 ? '-' : year > 9999 ? '+' : ''}${String(Math.abs(year)).padStart(4, '0')}${text.slice(4, 19)}`;
}

function fraction(ms: number): string {
  if (ms === 0) return 'Z';
  const digits = String(ms).padStart(3, '0');
  return `.${ms % 10 !== 0 ? digits : ms % 100 !== 0 ? digits.slice(0, 2) : digits.slice(0, 1)}Z`;
}

const offsetTime = /^(\d{4}|[+-]\d{4,6})(-\d\d-\d\d)T(\d\d:\d\d)(?::(\d\d)(?:\.(\d{1,9}))?)?(?:Z|([+-])(\d\d):([0-5]\d)(?::([0-5]\d))?)$/i;

/** Milliseconds since the epoch of an ISO-8601 date and time with an offset (`Z`, `+02:00`), or undefined when the text is none. Cut to the millisecond. */
export function parseOffsetTime(text: string): number | undefined {
  const [, year, day, time, second = '00', digits = '', sign, hours = 0, minutes = 0, seconds = 0] = offsetTime.exec(text) ?? [];
  if (year === undefined) return undefined;
  const cycles = Math.floor((Number(year) - 2000) / 400);
  const localMs = parseIsoTime(`${Number(year) - 400 * cycles}${day}T${time}:${second}.${digits.slice(0, 3).padEnd(3, '0')}Z`);
  const offsetSeconds = Number(hours) * 3600 + Number(minutes) * 60 + Number(seconds);
  if (localMs === undefined || offsetSeconds > 18 * 3600) return undefined;
  return localMs + (cycles * cycleSeconds - (sign === '-' ? -offsetSeconds : offsetSeconds)) * 1000;
}
