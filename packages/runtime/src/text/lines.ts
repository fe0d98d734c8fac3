import { getBOMEncoding } from '@exodus/bytes/encoding-lite.js';
import { textErrors } from './errors.ts';

const lineBytesMax = 64 * 1024 * 1024;
const lf = 0x0a;
const cr = 0x0d;

/**
 * Splits a stream at LF or CRLF, or at CR if it has no LF at all. A leading byte order mark is dropped, and UTF-16 with
 * one is converted to UTF-8 and reported to `onConverted`. All other bytes pass through unchanged, valid UTF-8 or not.
 */
export async function* readLines(input: AsyncIterable<Buffer>, source: string, onConverted?: (from: string) => void): AsyncGenerator<Buffer> {
  let parts: Buffer[] = [];
  let pendingBytes = 0;
  let count = 0;
  for await (const chunk of asUtf8(input, source, onConverted)) {
    let start = 0;
    for (let end = chunk.indexOf(lf); end >= 0; end = chunk.indexOf(lf, start)) {
      const line = parts.length === 0 ? chunk.subarray(start, end) : Buffer.concat([...parts, chunk.subarray(start, end)]);
      parts = [];
      pendingBytes = 0;
      start = end + 1;
      count++;
      yield line.at(-1) === cr ? line.subarray(0, -1) : line;
    }
    parts.push(chunk.subarray(start));
    pendingBytes += chunk.length - start;
    if (pendingBytes > lineBytesMax) throw textErrors.MALFORMED(source, count + 1, `the line is longer than ${lineBytesMax} bytes`);
  }
  let rest = Buffer.concat(parts);
  for (let end = rest.indexOf(cr); end >= 0 && count === 0; end = rest.indexOf(cr)) {
    yield rest.subarray(0, end);
    rest = rest.subarray(end + 1);
  }
  if (rest.length > 0) yield rest;
}

async function* asUtf8(input: AsyncIterable<Buffer>, source: string, onConverted?: (from: string) => void): AsyncGenerator<Buffer> {
  let head: Buffer | undefined = Buffer.alloc(0);
  let decoder: InstanceType<typeof TextDecoder> | undefined;
  const converted = (chunk: Buffer, stream: boolean): Buffer => {
    try {
      return decoder === undefined ? chunk : Buffer.from(decoder.decode(chunk, { stream }));
    } catch (error) {
      throw textErrors.UNREADABLE(source, 'it starts as UTF-16 but contains invalid or truncated characters', { cause: error });
    }
  };
  for await (let chunk of input) {
    if (head !== undefined) {
      head = Buffer.concat([head, chunk]);
      const encoding = getBOMEncoding(head);
      // A pipe can split the mark. A short first line must not wait.
      if (encoding === null && head.length < 3 && !head.includes(lf)) continue;
      chunk = head.subarray(encoding === 'utf-8' ? 3 : 0);
      head = undefined;
      if (encoding !== null && encoding !== 'utf-8') {
        decoder = new TextDecoder(encoding, { fatal: true });
        onConverted?.(encoding);
      }
    }
    yield converted(chunk, true);
  }
  yield converted(head ?? Buffer.alloc(0), false);
}
