import { pageLengthMax, type Scan, type ScanPage, scan } from './messages.ts';
import { partitionsOf } from './partitions.ts';
import { CallFailed } from './rest.ts';
import { type SchemaVersion, schemaOf } from './schemas.ts';

/** The file is built in the browser's memory. */
export const downloadLimits = { messages: 100_000, bytes: 128 * 1024 * 1024, scannedMessages: 1_000_000 };

export interface Download {
  readonly file: Blob;
  readonly messagesCount: number;
  readonly unreadableCount: number;
  /** No match is left in the direction of the scan. */
  readonly isComplete: boolean;
}

/** The matches of a scan, oldest first, in the format of `daybook export`: docs/backup.md#export-and-import. */
export async function download(start: Scan, countMax: number, signal: AbortSignal): Promise<Download> {
  const { topic } = start;
  const messages: string[][] = [];
  let { cursor } = start;
  let bytes = 0;
  let scannedCount = 0;
  let unreadableCount = 0;
  let isComplete = false;
  while (!isComplete && messages.length < countMax && bytes < downloadLimits.bytes && scannedCount < downloadLimits.scannedMessages) {
    const count = Math.min(pageLengthMax, countMax - messages.length);
    const page: ScanPage<{ lines: string[] }> = await scan({ ...start, cursor, count, format: 'export' }, signal);
    for (const { lines } of page.messages) {
      messages.push(lines);
      for (const line of lines) bytes += line.length;
    }
    cursor = page.cursor;
    scannedCount += page.scannedCount;
    unreadableCount += page.unreadableCount;
    isComplete = page.stoppedBy === 'end';
  }
  const lines = (start.direction === 'forward' ? messages : messages.toReversed()).flat();
  const head = [
    { export: { version: 1, topic, partitions: (await partitionsOf(topic)).length } },
    ...(await schemasIn(topic, lines)).map(({ version, type, data, properties }) => ({ schema: { version, type, data, properties } })),
  ];
  const all = [...head.map((line) => JSON.stringify(line)), ...lines, JSON.stringify({ end: { messages: lines.length } })];
  const file = new Blob(
    all.map((line) => `${line}\n`),
    { type: 'application/jsonl' },
  );
  return { file, messagesCount: messages.length, unreadableCount, isComplete };
}

/** The schema versions that the lines name, except deleted ones. */
async function schemasIn(topic: string, lines: readonly string[]): Promise<SchemaVersion[]> {
  const versions = new Set(lines.map((line) => (JSON.parse(line) as { schemaVersion?: unknown }).schemaVersion));
  const unlessDeleted = (error: unknown) => (error instanceof CallFailed && error.status === 404 ? [] : Promise.reject(error));
  const numbers = [...versions].filter((version) => typeof version === 'number').sort((a, b) => a - b);
  return (await Promise.all(numbers.map((version) => schemaOf(topic, version).catch(unlessDeleted)))).flat();
}
