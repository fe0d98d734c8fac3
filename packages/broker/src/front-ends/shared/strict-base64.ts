/**
 * Standard base64 (RFC 4648 section 4) as Java's basic decoder takes it: no URL-safe letters, no blanks or line breaks; padding may be left out.
 */

/** Bytes that `length` characters of unpadded base64 stand for; -1 when no text has that length. */
export function decodedBytes(length: number): number {
  const rest = length & 3;
  return rest === 1 ? -1 : (length >> 2) * 3 + (rest === 0 ? 0 : rest - 1);
}

/** Why a text is not standard base64, or undefined when it is. */
export function base64Fault(text: string): string | undefined {
  let end = text.length;
  if (end > 0 && text.charCodeAt(end - 1) === 0x3d) end -= text.charCodeAt(end - 2) === 0x3d ? 2 : 1;
  const stranger = /[^A-Za-z0-9+/]/.exec(text.slice(0, end));
  if (stranger !== null) return `Illegal base64 character ${stranger[0].charCodeAt(0).toString(16)}`;
  if (end !== text.length && (text.length & 3) !== 0) return 'Input byte array has wrong 4-byte ending unit';
  if ((end & 3) === 1) return 'Last unit does not have enough valid bits';
  return undefined;
}

/** How many of the last characters are padding: 0, 1 or 2. */
export function paddingOf(text: string): number {
  if (!text.endsWith('=')) return 0;
  return text.endsWith('==') ? 2 : 1;
}

/** Grows to the largest payload. */
let scratch = Buffer.allocUnsafe(64 * 1024);
/** A multiple of 4. */
const pieceLength = 64 * 1024;
const wideCharacter = /[\u0100-\uffff]/;

/**
 * What unpadded base64 stands for, or undefined when it is wrong ({@link base64Fault} says how). A large text is given as the bytes it came in: a text of that
 * size would cost more than decoding it. The view is good until the next call.
 */
export function decodeBase64(base64: string | Buffer): Uint8Array | undefined {
  const bytes = decodedBytes(base64.length);
  // Node takes URL-safe letters as well.
  if (bytes < 0 || base64.includes('-') || base64.includes('_')) return undefined;
  // It also decodes only the low byte of each character.
  if (typeof base64 === 'string' && wideCharacter.test(base64)) return undefined;
  if (bytes > scratch.length) scratch = Buffer.allocUnsafe(bytes);
  let written = 0;
  if (typeof base64 === 'string') written = scratch.write(base64, 0, bytes, 'base64');
  else {
    for (let from = 0; from < base64.length; from += pieceLength) {
      written += scratch.write(base64.toString('latin1', from, from + pieceLength), written, 'base64');
    }
  }
  // It passes over all other strangers: then fewer bytes come out than the length promises.
  return written === bytes ? scratch.subarray(0, bytes) : undefined;
}
