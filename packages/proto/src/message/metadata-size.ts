import { decoding, protoErrors } from '../errors.ts';
import { readUint32 } from '../wire/int64.ts';
import { WireReader } from '../wire/reader.ts';
import { brokerEntryMagic, checksumMagic } from './payload.ts';

// Measures a message (payload.ts) without decoding it.

const propertiesField = 4;
const encryptionKeysField = 13;
const keyMetadataField = 3;
const compactedIndexesField = 31;

/** The bytes in front of the message's payload; 0 if `entry` is too short to be a message. */
export function bytesBeforePayload(entry: Uint8Array): number {
  const start = metadataStart(entry);
  const end = start > entry.length ? start : start + readUint32(entry, start - 4);
  return end > entry.length ? 0 : end;
}

/**
 * Whether the metadata has more than `max` properties, or more fields of any kind than so many properties have. The time and
 * memory for decoding grow with that number. Stops counting at the limit. Throws `PROTO_MESSAGE_MALFORMED`.
 */
export function exceedsPropertiesCount(entry: Uint8Array, max: number): boolean {
  let propertiesLeft = max;
  // A property is a field with two nested ones.
  let fieldsLeft = 3 * max + 1000;
  const count = (reader: WireReader, level: 'metadata' | 'key' | 'pair'): void => {
    while (propertiesLeft >= 0 && fieldsLeft-- >= 0 && reader.next()) {
      const { field } = reader;
      if (level === 'metadata' && field === propertiesField) {
        propertiesLeft--;
        count(reader.message(), 'pair');
      } else if (level === 'metadata' && field === encryptionKeysField) count(reader.message(), 'key');
      else if (level === 'key' && field === keyMetadataField) count(reader.message(), 'pair');
      else if (level === 'metadata' && field === compactedIndexesField) fieldsLeft -= reader.skip().length;
      else reader.skip();
    }
    if (fieldsLeft >= 0) fieldsLeft++;
  };
  decoding(protoErrors.MESSAGE_MALFORMED, () => count(new WireReader(entry, metadataStart(entry), bytesBeforePayload(entry)), 'metadata'));
  return propertiesLeft < 0 || fieldsLeft < 0;
}

function metadataStart(entry: Uint8Array): number {
  const afterBrokerEntry = magicAt(entry, 0) === brokerEntryMagic ? 6 + readUint32(entry, 2) : 0;
  return afterBrokerEntry + (magicAt(entry, afterBrokerEntry) === checksumMagic ? 10 : 4);
}

function magicAt(entry: Uint8Array, offset: number): number {
  return offset + 6 > entry.length ? 0 : readUint32(entry, offset) >>> 16;
}
