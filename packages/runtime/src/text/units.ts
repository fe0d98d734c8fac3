const sizeUnits = ['B', 'KiB', 'MiB', 'GiB', 'TiB', 'PiB'];
const unitsMs: Readonly<Record<string, number>> = { ms: 1, s: 1000, m: 60_000, h: 3_600_000, d: 86_400_000 };

/** For people, such as `1.5 MiB`. */
export function bytesText(bytes: number): string {
  const power = bytes >= 1024 ? sizeUnits.findLastIndex((_, index) => bytes >= 1024 ** index) : 0;
  return `${(bytes / 1024 ** power).toFixed(power === 0 ? 0 : 1)} ${sizeUnits[power]}`;
}

/** For people, such as `3 min 20 s` or `2 h`. */
export function durationText(ms: number): string {
  const seconds = Math.max(0, Math.round(ms / 1000));
  const parts = [
    `${Math.floor(seconds / 86_400)} d`,
    `${Math.floor(seconds / 3600) % 24} h`,
    `${Math.floor(seconds / 60) % 60} min`,
    `${seconds % 60} s`,
  ];
  const isShown = (part: string): boolean => !part.startsWith('0');
  const first = parts.findIndex(isShown);
  return first < 0
    ? '0 s'
    : parts
        .slice(first, first + 2)
        .filter(isShown)
        .join(' ');
}

/** Reads a number with its unit, such as `90s`, `7d` or `10 minutes`. NaN for any other text. */
export function parseDurationMs(text: string): number {
  const [, count, unit = ''] = /^([\d.]+) ?(ms|[smhd]|(?:second|minute|hour|day)s?)$/.exec(text) ?? [];
  return Number(count) * Number(unitsMs[unit === 'ms' ? unit : unit.charAt(0)]);
}
