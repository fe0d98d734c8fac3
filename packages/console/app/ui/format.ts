export { bytesText as bytes, durationText as duration } from '@daybook/runtime/portable';

const whole = new Intl.NumberFormat('en', { maximumFractionDigits: 0 });
const short = new Intl.NumberFormat('en', { notation: 'compact', maximumSignificantDigits: 3 });

export function count(value: number): string {
  return value < 100_000 ? whole.format(value) : short.format(value);
}

/** Per second. */
export function rate(value: number): string {
  if (value === 0) return '0';
  return value < 10 ? value.toFixed(1) : count(value);
}

/** For people: of today without the day. */
export function time(text: string | number, { isShort = false } = {}): string {
  const at = new Date(text);
  if (Number.isNaN(at.getTime())) return String(text);
  const seconds = two(at.getSeconds());
  const minutes = `${two(at.getHours())}:${two(at.getMinutes())}`;
  if (at.toDateString() === new Date().toDateString()) return `${minutes}:${seconds}`;
  const day = `${two(at.getMonth() + 1)}-${two(at.getDate())} ${minutes}`;
  return isShort ? day : `${at.getFullYear()}-${day}:${seconds}`;
}

/** As a field for times wants it. */
export function localTime(ms: number): string {
  return new Date(ms - new Date(ms).getTimezoneOffset() * 60_000).toISOString().slice(0, 19);
}

function two(value: number): string {
  return String(value).padStart(2, '0');
}

/** Always exact, because dialogs use it for what they discard. */
export function plural(value: number, one: string, many = `${one}s`): string {
  return `${whole.format(value)} ${value === 1 ? one : many}`;
}

/** Writes bidirectional controls as JSON escapes, as the `daybook` command does, so that they cannot reorder the text around them. */
export function withVisibleControls(text: string): string {
  return text.replace(/\p{Bidi_Control}/gu, (control) => `\\u${control.charCodeAt(0).toString(16).padStart(4, '0')}`);
}
