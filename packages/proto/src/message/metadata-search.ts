import { Malformed } from '../errors.ts';
import { readUint32 } from '../wire/int64.ts';
import { WireReader } from '../wire/reader.ts';

// Finds text in metadata without decoding it, and without reading the payloads.

const propertiesField = 1;
const payloadSizeField = 3;

/** Whether one of the texts occurs in a range. Ranges are short, so this is faster than a native search. */
export function mentionsAny(bytes: Uint8Array, from: number, to: number, texts: readonly Uint8Array[]): boolean {
  for (const text of texts) {
    const first = text[0];
    for (let start = from, last = to - text.length; start <= last; start++) {
      if (bytes[start] !== first) continue;
      let length = 1;
      while (length < text.length && bytes[start + length] === text[length]) length++;
      if (length === text.length) return true;
    }
  }
  return false;
}

/** Whether a message of an uncompressed batch may have a property with one of these keys. A corrupt batch is searched whole. */
export function batchMentionsAny(payload: Buffer, keys: readonly Buffer[]): boolean {
  try {
    for (let offset = 0; offset < payload.length;) {
      const start = offset + 4;
      const end = start <= payload.length ? start + readUint32(payload, offset) : start;
      if (end > payload.length) throw new Malformed('its batch is truncated');
      let payloadBytes = -1;
      let hasProperties = false;
      for (const reader = new WireReader(payload, start, end); reader.next();) {
        hasProperties ||= reader.field === propertiesField;
        if (reader.field === payloadSizeField) payloadBytes = reader.int32();
        else reader.skip();
      }
      if (payloadBytes < 0) throw new Malformed('a message of its batch has no size');
      if (hasProperties && mentionsAny(payload, start, end, keys)) return true;
      offset = end + payloadBytes;
    }
    return false;
  } catch (error) {
    if (error instanceof Malformed) return keys.some((key) => payload.includes(key));
    throw error;
  }
}
