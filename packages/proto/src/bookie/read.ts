import { invariant } from '@daybook/runtime';
import { Malformed } from '../errors.ts';
import { type EntryId, entryId } from '../ids.ts';
import { bytesFieldBytes, bytesFieldsBytes, writeBytesFields } from '../wire/bytes-fields.ts';
import { varintBytes, writeVarint } from '../wire/varint.ts';
import type { Addressed, BookieIdentity } from './identity.ts';
import type { ReadReply, ReadRequest } from './service.ts';
import { bookieCodeNumbers, checkMasterKey, legalIdentity, wireCodec } from './wire-codec.ts';

/** Ids one request may name. */
export const readEntriesCountMax = 16_384;

/** Of the ids, the first and the distance of each to the one before. */
type StoredRequest = ReadRequest & { expected: BookieIdentity };

function readRequestOf({ expected, entryIds: distances, ...request }: StoredRequest): Addressed<ReadRequest> {
  if (distances.length === 0) throw new Malformed('it names no entry');
  if (distances.length > readEntriesCountMax) throw new Malformed(`it names more than ${readEntriesCountMax} entries`);
  checkMasterKey(request.fenceWithKey);
  let id = 0;
  const entryIds = distances.map((distance, index) => {
    id += distance;
    if (index > 0 && distance === 0) throw new Malformed('entry ids do not ascend');
    if (!Number.isSafeInteger(id)) throw new Malformed('an entry id is beyond 2^53');
    return entryId(id);
  });
  return { expected: legalIdentity(expected), request: { ...request, entryIds } };
}

function storedRequestOf({ expected, request }: Addressed<ReadRequest>): StoredRequest {
  const { entryIds } = request;
  return { ...request, expected, entryIds: entryIds.map((id, index) => (id - (entryIds[index - 1] ?? 0)) as EntryId) };
}

/** No ids, ids that do not ascend and more than {@link readEntriesCountMax} are refused. */
export const readRequest = wireCodec<StoredRequest, Addressed<ReadRequest>>('ReadRequest', readRequestOf, storedRequestOf);

/** The entries are views of the message: keeping one keeps all of it. */
export const readReply = wireCodec<ReadReply>('ReadReply', completeReply, (reply) => reply);

function completeReply<T extends ReadReply>(reply: T): T {
  if ((reply.code === 'OK') !== reply.entries.length > 0) throw new Malformed(`code ${reply.code} with ${reply.entries.length} entries`);
  return reply;
}

/** The read stream: numbered requests one way, the parts of their replies the other. Messages StreamedReadRequest and StreamedReadReply of bookie.proto. */
export interface NumberedRead {
  /** Chosen by the client; no two requests of a stream have the same. */
  readonly number: number;
  readonly read: Addressed<ReadRequest>;
  /** It asks for the reply of `fence`. */
  readonly isFence?: boolean | undefined;
}

/** A part of a reply. Parts of one reply follow each other in order; those of others may come between them. */
export interface ReadPart extends ReadReply {
  readonly number: number;
  readonly isLast: boolean;
  /** Its only entry is the encoded reply of `fence`. */
  readonly isFence?: boolean | undefined;
}

export const numberedRead = wireCodec<Omit<NumberedRead, 'read'> & { request: StoredRequest }, NumberedRead>(
  'StreamedReadRequest',
  ({ request, ...rest }) => ({ read: readRequestOf(request), ...rest }),
  ({ read, ...rest }) => ({ request: storedRequestOf(read), ...rest }),
);

/** The entries are views of the message. */
export const decodeReadPart = wireCodec<ReadPart>('StreamedReadReply', completeReply, (part) => part).decode;

/**
 * A part is at most this large, with its gRPC frame, unless it is one larger entry alone. Whoever keeps an entry keeps its part, hence not more; with less, the price
 * of a message shows.
 */
export const readPartBytesMax = 64 * 1024;

const numberTag = 0x08;
const isLastTag = 0x10;
const codeTag = 0x18;
const isFenceTag = 0x28;
export const entriesTag = 0x22;
/** More than a part has beside its entries, frame included. */
const partOverheadBytes = 32;

/** Cuts a reply into parts. */
export function partsOfReply(number: number, { code, entries }: ReadReply): ReadPart[] {
  const parts: ReadPart[] = [];
  let first = 0;
  let bytes = partOverheadBytes;
  for (let i = 0; i < entries.length; i++) {
    const entryBytes = bytesFieldBytes(entries[i] as Buffer);
    if (i > first && bytes + entryBytes > readPartBytesMax) {
      parts.push({ number, isLast: false, code, entries: entries.slice(first, i) });
      first = i;
      bytes = partOverheadBytes;
    }
    bytes += entryBytes;
  }
  parts.push({ number, isLast: true, code, entries: first === 0 ? entries : entries.slice(first) });
  return parts;
}

/** Writes the fields before the entries, and returns where they end. */
export function writeReadPartHead(out: Buffer, at: number, { number, isLast, code, isFence }: ReadPart): number {
  out[at] = numberTag;
  let end = writeVarint(out, at + 1, number);
  out[end++] = isLastTag;
  out[end++] = isLast ? 1 : 0;
  if (isFence) end = out.writeUInt16BE((isFenceTag << 8) | 1, end);
  out[end++] = codeTag;
  return writeVarint(out, end, bookieCodeNumbers[code]);
}

/** By hand: each entry is copied once. `room` may be given to write into: then the result is a view of it, if it is large enough. */
export function encodeReadPart(part: ReadPart, room?: Buffer): Buffer {
  const { number, entries } = part;
  const code = bookieCodeNumbers[part.code];
  const bytes = 1 + varintBytes(number) + (part.isFence ? 4 : 2) + 1 + varintBytes(code) + bytesFieldsBytes(entries);
  const out = room !== undefined && room.length >= bytes ? room : Buffer.allocUnsafe(bytes);
  const end = writeBytesFields(out, writeReadPartHead(out, 0, part), entriesTag, entries);
  invariant(end === bytes, 'a part has the size that was computed');
  return end === out.length ? out : out.subarray(0, end);
}
