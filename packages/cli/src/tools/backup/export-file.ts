import { isUtf8 } from 'node:buffer';
import { createReadStream } from 'node:fs';
import { pipeline } from 'node:stream';
import { createGunzip } from 'node:zlib';
import { type Json, LineFault, type LineMessage } from '@daybook/broker/internal';
import { batchMessagesMax, encodeMessage, entryPayloadBytesMax, type StoredMessage } from '@daybook/proto';
import { jsonShapeFault } from '@daybook/runtime/internal';
import { readLines, strictJson, textErrors } from '@daybook/runtime/text';
import { z } from 'zod';
import { incomplete, JsonRecords, notText } from './json-records.ts';
import { type GivenMessage, isFromKcat, type Note, readMessage } from './message-forms.ts';

export const exportVersion = 1;
/** No JSON text starts with it. */
const gzipFirstByte = 0x1f;
/** The longest list is `compactedBatchIndexes`. */
const lineShapeMax = { depth: 16, valuesCount: batchMessagesMax + 1000 };

/** The lines other than messages. Each is an object with one of these members. Persisted. */
const shapes = {
  export: z.object({
    version: z.literal(exportVersion, `this Daybook reads version ${exportVersion}`),
    topic: z.string(),
    partitions: z.int().min(0).max(10_000),
  }),
  schema: z.object({ version: z.int().min(0), type: z.string(), data: z.string(), properties: z.record(z.string(), z.string()) }),
  end: z.object({ messages: z.int().min(0) }),
};

export type ControlLine = { readonly [K in keyof typeof shapes]?: z.infer<(typeof shapes)[K]> };
export type ExportedSchema = NonNullable<ControlLine['schema']>;
export type ExportLine = ControlLine & { readonly bytes: Buffer; readonly number: number; readonly message?: GivenMessage };

export interface ExportFile {
  readonly path: string;
  /** For error messages. */
  readonly name: string;
}

export interface ReadOptions {
  /** Instead of the file. */
  readonly input?: AsyncIterable<Buffer>;
  readonly note?: (line: number, ...note: Parameters<Note>) => void;
}

/** Calls `visit` for each object. A {@link LineFault}, also from `visit`, is reported with its line number. */
export async function readExport(
  { path, name }: ExportFile,
  visit: (line: ExportLine) => Promise<void> | void,
  { input = createReadStream(path), note }: ReadOptions = {},
): Promise<void> {
  const records = new JsonRecords();
  const noteHere: Note = (kind, text) => note?.(records.line, kind, text);
  let isInExport = false;
  try {
    for await (const line of readLines(gunzipped(input), name)) {
      for (const bytes of records.add(line)) {
        const decoded = decodeRecord(bytes, isInExport, noteHere);
        isInExport ||= decoded.export !== undefined;
        await visit({ ...decoded, bytes, number: records.line });
      }
    }
    records.end();
  } catch (error) {
    if (error instanceof LineFault) throw textErrors.MALFORMED(name, records.line, error.message);
    const { syscall, code, message } = error as NodeJS.ErrnoException;
    if (code?.startsWith('Z_')) throw textErrors.UNREADABLE(name, `its gzip data is damaged or truncated (${message})`);
    throw syscall === undefined ? error : textErrors.UNREADABLE(name, message);
  }
}

/** Passes other input through. */
async function* gunzipped(input: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
  const chunks = input[Symbol.asyncIterator]();
  try {
    const first = await chunks.next();
    if (first.done) return;
    const all = (async function* (): AsyncGenerator<Buffer> {
      yield first.value;
      yield* { [Symbol.asyncIterator]: () => chunks };
    })();
    // The iteration reports the pipeline's errors.
    yield* first.value[0] === gzipFirstByte ? pipeline(all, createGunzip({ chunkSize: 64 * 1024 }), () => {}) : all;
  } finally {
    void chunks.return?.();
  }
}

function decodeRecord(bytes: Buffer, isInExport: boolean, note: Note): Omit<ExportLine, 'bytes' | 'number'> {
  const excess = jsonShapeFault(bytes, lineShapeMax);
  if (excess !== undefined) throw new LineFault(excess);
  const isRaw = !isUtf8(bytes);
  const { json, text } = parseObject(bytes.toString(isRaw ? 'latin1' : 'utf8'));
  if (isRaw && !isFromKcat(json)) throw notText();
  const [kind = '', ...others] = Object.keys(json);
  if (others.length > 0 || !Object.hasOwn(shapes, kind)) return { message: readMessage({ json, text, isRaw, isInExport }, note) };
  const { data, error } = shapes[kind as keyof typeof shapes].safeParse(json[kind]);
  const [issue] = error?.issues ?? [];
  if (issue !== undefined) throw new LineFault(`${[kind, ...issue.path].join('.')}: ${issue.message}`);
  return { [kind]: data };
}

/** Only text that is not strict JSON pays for the slower reader of hand-written files. */
function parseObject(given: string): { json: Json; text: string } {
  try {
    return { json: JSON.parse(given) as Json, text: given };
  } catch {
    try {
      const text = strictJson(given, '', lineShapeMax.valuesCount);
      return { json: JSON.parse(text) as Json, text };
    } catch (error) {
      throw incomplete((error as Error).message.replace(/^, line \d+: /, ''));
    }
  }
}

interface Defaults {
  /** Stands in for a missing sequence id. */
  readonly index: number;
  /** Stands in for a missing publish time. */
  readonly nowMs: number;
}

export function storedOf({ metadata, payload }: LineMessage, { index, nowMs }: Defaults): StoredMessage {
  return {
    brokerEntry: undefined,
    payload,
    metadata: {
      producerName: 'daybook-import',
      sequenceId: BigInt(index),
      publishTimeMs: nowMs,
      uncompressedBytes: payload.length,
      properties: [],
      replicateTo: [],
      encryptionKeys: [],
      compactedBatchIndexes: [],
      ...metadata,
    },
  };
}

export function entryOf(message: LineMessage, defaults: Defaults): Buffer {
  const entry = encodeMessage(storedOf(message, defaults));
  if (entry.length > entryPayloadBytesMax)
    throw new LineFault(`the message has ${entry.length} bytes with its metadata, and the limit is ${entryPayloadBytesMax}`);
  return entry;
}
