import { detectEncoding, type Encoding } from './decode.js';
import { textErrors } from './errors.js';

const lineBytesMax = 64 * 1024 * 1024;
const [lf, cr] = [0x0a, 0x0d];

/**
 * Splits a stream at LF or CRLF, or at CR if it has no LF at all. A leading byte order mark is dropped, and UTF-16 is
 * converted to UTF-8 and reported to `onConverted`. All other bytes pass through unchanged, valid UTF-8 or not.
 */
export async function* readLines(input: AsyncIterable<Buffer>, source: string, onConverted?: (from: Encoding) => void): AsyncGenerator<Buffer> {
  let parts: Buffer[] = [];
  let pendingBytes = 0;
  let count = 0;
  for await (const chunk of asUtf8(withWholeHead(input), source, onConverted)) {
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

/** Makes the first chunk long enough to detect the encoding, without delaying a short first line. */
async function* withWholeHead(input: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
  let head: Buffer | undefined = Buffer.alloc(0);
  for await (const chunk of input) {
    if (head === undefined) yield chunk;
    else {
      head = Buffer.concat([head, chunk]);
      if (head.length < 16 && (!head.includes(lf) || head.includes(0))) continue;
      yield head;
      head = undefined;
    }
  }
  if (head !== undefined) yield head;
}

async function* asUtf8(input: AsyncIterable<Buffer>, source: string, onConverted?: (from: Encoding) => void): AsyncGenerator<Buffer> {
  let convert: ReturnType<typeof converter> | undefined;
  let isFirst = true;
  for await (let chunk of input) {
    if (isFirst) {
      isFirst = false;
      const encoding = detectEncoding(chunk, source);
      if (encoding !== 'utf-8') {
        convert = converter(encoding, source);
        onConverted?.(encoding);
      } else if (chunk.toString('hex', 0, 3) === 'efbbbf') chunk = chunk.subarray(3);
    }
    yield convert?.(chunk) ?? chunk;
  }
  if (convert !== undefined) yield convert();
}

/** Calling the result without a chunk ends the stream. */
function converter(encoding: Encoding, source: string): (chunk?: Buffer) => Buffer {
  const decoder = new TextDecoder(encoding, { fatal: true });
  return (chunk) => {
    try {
      return Buffer.from(decoder.decode(chunk, { stream: chunk !== undefined }));
    } catch (error) {
      throw textErrors.UNREADABLE(source, 'it starts as UTF-16 but contains invalid or truncated characters', { cause: error });
    }
  };
}
