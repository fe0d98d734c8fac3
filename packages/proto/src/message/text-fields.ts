import { varintBytes, writeVarint } from '../wire/varint.ts';

/*
 * Texts of messages, written into a buffer with room for them. `tag` is that of the field, `offset` where it begins; each function returns where it ends.
 */

/** A text of that length, if it is ASCII, has a size of one byte. */
const shortTextMax = 60;

/** An upper bound of what a text field takes, with what belongs to it. */
export function textBytesMax(text: string): number {
  return 12 + 3 * text.length;
}

export function propertiesBytesMax(properties: Readonly<Record<string, string>> | undefined): number {
  let bytes = 0;
  for (const key in properties) bytes += 24 + 3 * (key.length + (properties[key] as string).length);
  return bytes;
}

/** Short ASCII, the usual case, is written without leaving JavaScript: a call to Buffer costs more than such a text. */
export function writeText(target: Buffer, offset: number, tag: number, text: string): number {
  target[offset] = tag;
  const { length } = text;
  if (length > shortTextMax) return writeLongText(target, offset + 1, text);
  target[offset + 1] = length;
  let end = offset + 2;
  for (let i = 0; i < length; i++) {
    const code = text.charCodeAt(i);
    if (code >= 0x80) return writeLongText(target, offset + 1, text);
    target[end++] = code;
  }
  return end;
}

function writeLongText(target: Buffer, offset: number, text: string): number {
  const bytes = Buffer.byteLength(text);
  const start = writeVarint(target, offset, bytes);
  return start + target.write(text, start, bytes, 'utf8');
}

/** The size goes in front of key and value but is known after them: one byte is left for it, and made more when that is not enough. */
export function writeProperty(target: Buffer, offset: number, tag: number, key: string, value: string): number {
  target[offset] = tag;
  const start = offset + 2;
  const end = writeText(target, writeText(target, start, 0x0a, key), 0x12, value);
  const bytes = end - start;
  const more = varintBytes(bytes) - 1;
  if (more > 0) target.copyWithin(start + more, start, end);
  writeVarint(target, offset + 1, bytes);
  return end + more;
}

export function writeSchemaVersion(target: Buffer, offset: number, version: Uint8Array): number {
  target[offset] = 0x82;
  target[offset + 1] = 0x01;
  const start = writeVarint(target, offset + 2, version.length);
  target.set(version, start);
  return start + version.length;
}
