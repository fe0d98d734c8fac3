import { crc32cParts } from '@daybook/runtime';
import type { Position } from '../ids.ts';
import { writeUint32 } from '../wire/int64.ts';
import { WireReader } from '../wire/reader.ts';
import { writeVarint } from '../wire/varint.ts';
import { readKeyValue } from './metadata.ts';
import { checksumMagic, type StoredMessage, withoutBrokerEntry } from './payload.ts';

/** The property in which a replicated message names its position in the source topic, as `LEDGER:ENTRY`. */
export const sourcePositionKey = '__MSG_PROP_REPL_SOURCE_POSITION';

export interface ReplicationSource {
  readonly cluster: string;
  readonly position: Position;
  /** Replaces the message's own version. Undefined or empty removes it. */
  readonly schemaVersion: Uint8Array | undefined;
}

const fields = { property: 4, replicatedFrom: 5, schemaVersion: 16, transactionLeastBits: 22, transactionMostBits: 23 } as const;
const headBytes = 10;
const keyField = Buffer.from([0x0a, sourcePositionKey.length, ...Buffer.from(sourcePositionKey)]);

/**
 * An entry as a replicator sends it: a new head with the patched metadata, and a view of the untouched payload. `message` is the
 * decoded entry. Metadata fields that this release does not know are kept.
 */
export function replicatedEntry(entry: Buffer, message: StoredMessage, { cluster, position, schemaVersion }: ReplicationSource): [Buffer, Buffer] {
  const { metadata, payload } = message;
  const plain = message.brokerEntry === undefined ? entry : withoutBrokerEntry(entry);
  const start = plain.readUInt16BE(0) === checksumMagic ? headBytes : 4;
  const end = plain.length - payload.length;
  const place = `${position.ledgerId}:${position.entryId}`;
  const clusterBytes = Buffer.byteLength(cluster);
  const head = Buffer.allocUnsafe(headBytes + end - start + keyField.length + place.length + clusterBytes + (schemaVersion?.length ?? 0) + 20);
  const hasOutdatedFields =
    (metadata.schemaVersion ?? metadata.transactionMostBits ?? metadata.transactionLeastBits) !== undefined ||
    metadata.properties.some(({ key }) => key === sourcePositionKey);
  let at = hasOutdatedFields ? copyLastingFields(plain.subarray(start, end), head) : headBytes + plain.copy(head, headBytes, start, end);
  at = writeFieldHead(head, at, fields.property, keyField.length + 2 + place.length);
  head.set(keyField, at);
  at = writeFieldHead(head, at + keyField.length, 2, place.length);
  for (let index = 0; index < place.length; index++) head[at++] = place.charCodeAt(index);
  at = writeFieldHead(head, at, fields.replicatedFrom, clusterBytes);
  at += head.write(cluster, at);
  if (schemaVersion?.length) {
    at = writeFieldHead(head, at, fields.schemaVersion, schemaVersion.length);
    head.set(schemaVersion, at);
    at += schemaVersion.length;
  }
  head.writeUInt16BE(checksumMagic, 0);
  writeUint32(head, 6, at - headBytes);
  writeUint32(head, 2, crc32cParts([head.subarray(6, at), payload]));
  return [head.subarray(0, at), payload];
}

function writeFieldHead(target: Buffer, at: number, field: number, length: number): number {
  return writeVarint(target, writeVarint(target, at, field * 8 + 2), length);
}

/** Returns the end of what it has written. */
function copyLastingFields(metadata: Buffer, head: Buffer): number {
  let at = headBytes;
  for (const reader = new WireReader(metadata); reader.next();) {
    const { field } = reader;
    const bytes = reader.skip();
    if (field === fields.schemaVersion || field === fields.transactionLeastBits || field === fields.transactionMostBits) continue;
    if (field === fields.property && isSourcePosition(bytes)) continue;
    head.set(bytes, at);
    at += bytes.length;
  }
  return at;
}

function isSourcePosition(property: Uint8Array): boolean {
  const reader = new WireReader(property);
  return reader.next() && readKeyValue(reader.message()).key === sourcePositionKey;
}
