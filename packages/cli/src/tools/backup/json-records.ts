import { isUtf8 } from 'node:buffer';
import { LineFault } from '@daybook/broker/internal';

/** JSON needs up to six bytes for each byte of a message. */
const recordBytesMax = 35 * 1024 * 1024;
/** Enough for the largest number of properties, indented as pairs. */
const recordLinesMax = 140_000;

const [quote, backslash, comma, openBrace, closeBrace, openBracket, closeBracket] = Buffer.from('"\\,{}[]');
const lineFeed = Buffer.from('\n');
/** White space, comments, and what kcat prints on standard error. */
const filler = /^(?:\s+|(?:#|\/\/|% Reached end of topic ).*)/;

/** Finds the top-level objects of JSON Lines, of indented objects as jq prints them, and of arrays of objects. */
export class JsonRecords {
  /** The line on which the current object begins. */
  line = 0;
  #linesCount = 0;
  #isInArray = false;
  #depth = 0;
  #parts: Buffer[] = [];
  #bytes = 0;

  /** Takes the next line, and yields the objects that end on it. Throws {@link LineFault}. */
  *add(line: Buffer): Generator<Buffer> {
    // UTF-16 without a byte order mark would otherwise be reported as a syntax error.
    if (++this.#linesCount === 1 && line.includes(0)) throw notText();
    for (let at = 0; at < line.length;) {
      if (this.#depth === 0) this.line = this.#linesCount;
      if (this.#depth === 0 && line[at] !== openBrace) {
        at = this.#skipSeparator(line, at);
        continue;
      }
      const part = line.subarray(at, this.#endOfObject(line, at));
      at += part.length;
      this.#bytes += part.length;
      if (this.#bytes > recordBytesMax) throw new LineFault(`the object is longer than ${recordBytesMax} bytes`);
      if (this.#depth > 0) {
        if (this.#parts.push(part, lineFeed) > 2 * recordLinesMax) throw incomplete(`it does not end within ${recordLinesMax} lines`);
        return;
      }
      const whole = this.#parts.length === 0 ? part : Buffer.concat([...this.#parts, part]);
      this.#parts = [];
      this.#bytes = 0;
      yield whole;
    }
  }

  end(): void {
    if (this.#depth > 0) throw incomplete('a closing bracket is missing');
    if (this.#isInArray) throw new LineFault('the array does not end: the file is truncated');
  }

  #skipSeparator(line: Buffer, at: number): number {
    const byte = line[at];
    if (byte === (this.#isInArray ? closeBracket : openBracket)) this.#isInArray = !this.#isInArray;
    else if (byte !== comma && byte !== 0x20) {
      const [skipped] = filler.exec(line.toString('utf8', at, at + 64)) ?? [];
      if (skipped === undefined && !isUtf8(line)) throw notText();
      if (skipped === undefined)
        throw new LineFault('expected a JSON object or an array of objects. To publish each line as a payload, use daybook produce');
      return /^[#/%]/.test(skipped) ? line.length : at + Buffer.byteLength(skipped);
    }
    return at + 1;
  }

  /** The offset after the object, or the length of the line. */
  #endOfObject(line: Buffer, start: number): number {
    let depth = this.#depth;
    let at = start;
    do {
      const byte = line[at++];
      if (byte === openBrace || byte === openBracket) depth++;
      else if (byte === closeBrace || byte === closeBracket) depth--;
      else if (byte === quote) at = endOfString(line, at);
    } while (depth > 0 && at < line.length);
    this.#depth = depth;
    return at;
  }
}

function endOfString(line: Buffer, start: number): number {
  for (let at = start; at < line.length; at++) {
    if (line[at] === quote) return at + 1;
    if (line[at] === backslash) at++;
  }
  throw incomplete('a string does not end');
}

export function notText(): LineFault {
  return new LineFault('it is not UTF-8 text. Save it as UTF-8, and compress it only with gzip');
}

export function incomplete(cause: string): LineFault {
  return new LineFault(`expected one complete JSON object (${cause})`);
}
