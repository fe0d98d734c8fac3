import { invariant } from '@daybook/runtime';
import { Malformed } from '../errors.ts';
import { bytesFieldsBytes, writeBytesFields } from '../wire/bytes-fields.ts';
import { WireReader } from '../wire/reader.ts';
import { varintBytes, writeVarint } from '../wire/varint.ts';
import type { BookieIdentity } from './identity.ts';
import type { BookieCode } from './service.ts';
import { bookieCodeNumbers, decodeFrame, legalIdentity, type WireCodec, wireCodec } from './wire-codec.ts';

/**
 * The append stream (messages AppendRequest and AppendReply of bookie.proto). The client says hello and sends batches, numbered from 0 on each stream without a
 * gap; the bookie says hello and answers every batch once, as ranges of numbers with one code.
 */
export type AppendRequest =
  | { readonly kind: 'hello'; readonly version: number; readonly expected: BookieIdentity }
  /** Batch `i` has the number `firstSequence + i`. */
  | { readonly kind: 'batches'; readonly firstSequence: number; readonly batches: readonly Buffer[]; readonly hasCrc32cDigests?: boolean };

export type AppendReply =
  | { readonly kind: 'hello'; readonly version: number; readonly identity: BookieIdentity; readonly code: BookieCode }
  | { readonly kind: 'acknowledgements'; readonly ranges: readonly AppendAcknowledgement[] };

/** Batches `first` to `last`, both included, all ended with `code`. */
export interface AppendAcknowledgement {
  readonly first: number;
  readonly last: number;
  readonly code: BookieCode;
}

export const appendStreamVersion = 1;

/** A client puts pending batches into one message up to about this many bytes; a larger batch goes alone. */
export const appendRequestBytesDefault = 256 * 1024;

/** More valid batches than this do not fit into a message of the largest size. */
const batchesCountMax = 2 ** 18;

const helloTag = 0x0a;
const firstSequenceTag = 0x10;
export const batchesTag = 0x1a;
const crc32cDigestsTag = 0x20;

/** Writes the fields that precede the batches, and returns where they end. */
export function writeBatchesHead(out: Buffer, at: number, request: Extract<AppendRequest, { kind: 'batches' }>): number {
  out[at] = firstSequenceTag;
  const end = writeVarint(out, at + 1, request.firstSequence);
  if (request.hasCrc32cDigests !== true) return end;
  out[end] = crc32cDigestsTag;
  return writeVarint(out, end + 1, 1);
}

interface StoredHello {
  hello?: { version: number; expected: BookieIdentity };
  batches: readonly Buffer[];
}

const hello = wireCodec<StoredHello, AppendRequest>(
  'AppendRequest',
  ({ hello: said }) => {
    if (said === undefined) throw new Malformed('it has neither a hello nor numbered batches');
    return { kind: 'hello', version: said.version, expected: legalIdentity(said.expected) };
  },
  (message) => ({ hello: message as { version: number; expected: BookieIdentity }, batches: [] }),
);

/** Batches are on the way of each message: they are written by hand, copied once, and read as views that are not checked yet (see decodeAppendBatch). */
export const appendRequest: WireCodec<AppendRequest> = {
  encode: (message) => {
    if (message.kind === 'hello') return hello.encode(message);
    const { firstSequence, batches, hasCrc32cDigests } = message;
    invariant(batches.length > 0, 'a message carries at least one batch');
    const out = Buffer.allocUnsafe(1 + varintBytes(firstSequence) + (hasCrc32cDigests === true ? 2 : 0) + bytesFieldsBytes(batches));
    writeBytesFields(out, writeBatchesHead(out, 0, message), batchesTag, batches);
    return out;
  },
  decode: (bytes) => {
    if (bytes[0] === helloTag) return hello.decode(bytes);
    return decodeFrame('AppendRequest', () => {
      const reader = new WireReader(bytes);
      let firstSequence: number | undefined;
      let hasCrc32cDigests = false;
      const batches: Buffer[] = [];
      while (reader.next()) {
        if (reader.field === 2) firstSequence = reader.uint();
        else if (reader.field === 3) batches.push(reader.bytes() as Buffer);
        else if (reader.field === 4) hasCrc32cDigests = reader.uint() !== 0;
        else reader.skip();
        if (batches.length > batchesCountMax) throw new Malformed(`it has more than ${batchesCountMax} batches`);
      }
      if (firstSequence === undefined || batches.length === 0) throw new Malformed('it has neither a hello nor numbered batches');
      return hasCrc32cDigests ? { kind: 'batches', firstSequence, batches, hasCrc32cDigests } : { kind: 'batches', firstSequence, batches };
    });
  },
};

interface StoredReply {
  hello?: { version: number; identity: BookieIdentity; code: BookieCode };
  acknowledgements: readonly AppendAcknowledgement[];
}

const anyReply = wireCodec<StoredReply, AppendReply>(
  'AppendReply',
  ({ hello: said, acknowledgements }) => {
    if (said !== undefined) return { kind: 'hello', version: said.version, identity: legalIdentity(said.identity), code: said.code };
    if (acknowledgements.length === 0) throw new Malformed('it has neither a hello nor acknowledgements');
    if (acknowledgements.some(({ first, last }) => last < first)) throw new Malformed('an acknowledgement ends before it begins');
    return { kind: 'acknowledgements', ranges: acknowledgements };
  },
  (message) => {
    if (message.kind === 'hello') return { hello: message, acknowledgements: [] };
    invariant(message.ranges.length > 0, 'a message carries at least one acknowledgement');
    return { acknowledgements: message.ranges };
  },
);

const acknowledgementTag = 0x12;
const firstTag = 0x08;
const lastTag = 0x10;
const codeTag = 0x18;

/** Nearly every reply is one range of stored batches, which has a fast path. */
export const appendReply: WireCodec<AppendReply> = {
  encode: (message) => {
    const range = message.kind === 'acknowledgements' && message.ranges.length === 1 ? message.ranges[0] : undefined;
    return range?.code === 'OK' ? encodeStoredRange(range) : anyReply.encode(message);
  },
  decode: (bytes) => decodeFrame('AppendReply', () => storedRangeIn(bytes)) ?? anyReply.decode(bytes),
};

function encodeStoredRange({ first, last }: AppendAcknowledgement): Buffer {
  const out = Buffer.allocUnsafe(6 + varintBytes(first) + varintBytes(last));
  let end = 0;
  for (const value of [acknowledgementTag, out.length - 2, firstTag, first, lastTag, last, codeTag, bookieCodeNumbers.OK])
    end = writeVarint(out, end, value);
  return out;
}

/** Undefined for any reply that {@link encodeStoredRange} would not write. */
function storedRangeIn(bytes: Buffer): AppendReply | undefined {
  const rangeBytes = bytes.length - 2;
  if (bytes[0] !== acknowledgementTag || bytes[1] !== rangeBytes || rangeBytes >= 0x80) return undefined;
  const reader = new WireReader(bytes, 2);
  const first = reader.next() && reader.field === 1 ? reader.uint() : undefined;
  const last = first !== undefined && reader.next() && reader.field === 2 ? reader.uint() : undefined;
  if (first === undefined || last === undefined || last < first) return undefined;
  const isStored = reader.next() && reader.field === 3 && reader.int32() === bookieCodeNumbers.OK && !reader.next();
  return isStored ? { kind: 'acknowledgements', ranges: [{ first, last, code: 'OK' }] } : undefined;
}
