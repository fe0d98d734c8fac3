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

export function bytes(value: number): string {
  const units = ['B', 'KiB', 'MiB', 'GiB', 'TiB', 'PiB'];
  const power = value < 1 ? 0 : Math.min(units.length - 1, Math.floor(Math.log2(value) / 10));
  const scaled = value / 1024 ** power;
  return `${scaled >= 100 || power === 0 ? Math.round(scaled) : scaled.toFixed(1)} ${units[power]}`;
}

export function duration(ms: number): string {
  const seconds = Math.round(ms / 1000);
  const steps: [number, string][] = [
    [86_400, 'd'],
    [3600, 'h'],
    [60, 'min'],
  ];
  const [size, unit] = steps.find(([size]) => seconds >= size) ?? [1, 's'];
  return `${Math.floor(seconds / size)} ${unit}`;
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

function two(value: number): string {
  return String(value).padStart(2, '0');
}

export function plural(value: number, one: string, many = `${one}s`): string {
  return `${count(value)} ${value === 1 ? one : many}`;
}

/** Writes bidirectional controls as JSON escapes, as the `daybook` command does, so that they cannot reorder the text around them. */
export function withVisibleControls(text: string): string {
  return text.replace(/\p{Bidi_Control}/gu, (control) => `\\u${control.charCodeAt(0).toString(16).padStart(4, '0')}`);
}
