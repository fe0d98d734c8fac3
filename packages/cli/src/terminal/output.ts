import { printable, printableLines } from '@daybook/runtime/text';

export { bytesText, durationText } from '@daybook/runtime/internal';

/** How a command tells its result: lines for people, or JSON. */
export interface OutputOptions {
  json?: boolean;
}

export function printLine(text: string): void {
  process.stdout.write(`${printableLines(text)}\n`);
}

export function printWarning(text: string): void {
  process.stderr.write(`daybook: warning: ${printable(text)}\n`);
}

export function printJson(value: unknown): void {
  printLine(JSON.stringify(value));
}

/** A REST response: indented JSON, plain text, or nothing. */
export function printResponse(response: unknown): void {
  if (response !== undefined) printLine(typeof response === 'string' ? response : JSON.stringify(response, undefined, 2));
}

/** One result: as JSON, or as its text. */
export function printResult<T>({ json }: OutputOptions, value: T, text: (value: T) => string): void {
  if (json === true) printJson(value);
  else printLine(text(value));
}

/** One line per fact, aligned. Undefined ones are left out. */
export function factsText(facts: object): string {
  const lines = Object.entries(facts).filter(([, value]) => value !== undefined);
  const width = Math.max(0, ...lines.map(([name]) => name.length));
  return lines.map(([name, value]) => `${printable(name).padEnd(width)}  ${cellText(value)}`).join('\n');
}

/** Rows as aligned columns under their names; a text when there are none. */
export function tableText(rows: readonly object[], none: string): string {
  const [first] = rows;
  if (first === undefined) return none;
  const names = Object.keys(first);
  const cells = [names, ...rows.map((row) => names.map((name) => cellText((row as Record<string, unknown>)[name])))];
  const widths = names.map((_name, column) => cells.reduce((width, row) => Math.max(width, (row[column] as string).length), 0));
  return cells
    .map((row) =>
      row
        .map((cell, column) => cell.padEnd(widths[column] as number))
        .join('  ')
        .trimEnd(),
    )
    .join('\n');
}

function cellText(value: unknown): string {
  if (value === undefined || value === null) return '-';
  if (Array.isArray(value)) return value.map(cellText).join(', ') || '-';
  return printable(typeof value === 'object' ? JSON.stringify(value) : String(value));
}

/** Progress for people, on standard error: one line that is written over on a terminal, a new one now and then otherwise. */
export class ProgressLine {
  readonly #everyMs: number;
  readonly #nowMs: () => number;
  #lastMs = Number.NEGATIVE_INFINITY;
  #isOpen = false;

  constructor(nowMs: () => number, everyMs = process.stderr.isTTY ? 100 : 5_000) {
    this.#nowMs = nowMs;
    this.#everyMs = everyMs;
  }

  tell(text: string): void {
    const nowMs = this.#nowMs();
    if (nowMs - this.#lastMs < this.#everyMs) return;
    this.#lastMs = nowMs;
    this.#isOpen = process.stderr.isTTY;
    process.stderr.write(process.stderr.isTTY ? `\r\u001b[K${printable(text)}` : `${printable(text)}\n`);
  }

  end(): void {
    if (this.#isOpen) process.stderr.write('\n');
    this.#isOpen = false;
  }
}
