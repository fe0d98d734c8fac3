import { decoding, Malformed, protoErrors } from '../errors.ts';
import { masterKeyBytes } from '../master-key.ts';
import { FieldCodec } from '../wire/fields.ts';
import { readInt64, writeInt64, writeUint32 } from '../wire/int64.ts';
import { WireReader } from '../wire/reader.ts';
import { sizeBytes } from './frames.ts';
import { status } from './status.ts';
import { type AuthMessage, authFields, encode } from './v3.ts';

/**
 * Protocol v2. After its size, a frame has the version (1 byte), the opcode (1) and flags (2). Ids take 8 bytes.
 *
 * | opcode | request | response |
 * |---|---|---|
 * | 1 add | master key (20), entry | status (4), ledger id, entry id |
 * | 2 read | ledger id, entry id, [master key] | as add, then [entry] |
 * | 3 auth | protobuf AuthMessage | the same |
 * | 7 batch read | ledger id, entry id, request id, count (4), bytes (8), [master key] | as add, then request id, (size (4), entry)* |
 */
const opcodes = { add: 1, read: 2, auth: 3, batchRead: 7 } as const;

export const v2Flag = { DO_FENCING: 1, RECOVERY_ADD: 2, HIGH_PRIORITY: 4 } as const;

interface Ids {
  ledgerId: number;
  entryId: number;
}

/** Ids beyond 2^53 are rounded: check them with `Number.isSafeInteger`. */
export type V2Request = { version: number; flags: number } & (
  | { kind: 'add'; masterKey: Uint8Array; body: Uint8Array }
  | (Ids & { kind: 'read'; masterKey?: Uint8Array | undefined })
  | (Ids & { kind: 'batchRead'; requestId: number; maxCount: number; maxSize: number; masterKey?: Uint8Array | undefined })
  | { kind: 'auth'; message: AuthMessage }
);

/** `status` is the equivalent code of v3. */
export type V2Response =
  | (Ids & { kind: 'add' | 'read'; status: number; body?: Uint8Array | undefined })
  | (Ids & { kind: 'batchRead'; status: number; requestId: number; entries: readonly Uint8Array[] })
  | { kind: 'auth'; message: AuthMessage };

const headBytes = 8;
const auth = new FieldCodec(authFields);
const irregularStatuses: Readonly<Record<number, number>> = { [status.EOK]: 0, [status.ENOLEDGER]: 1, [status.ENOENTRY]: 2, [status.EBADREQ]: 100 };
const v2Status = (value: number): number => irregularStatuses[value] ?? value - 400;
const v3Statuses = new Map<number, number>(Object.values(status).map((value) => [v2Status(value), value]));
const malformedRequest = (detail: string) => protoErrors.FRAME_MALFORMED('v2 request', detail);
const malformedResponse = (detail: string) => protoErrors.FRAME_MALFORMED('v2 response', detail);

/** `frame` includes its size. Bytes in the result are views of it. Throws `PROTO_FRAME_MALFORMED`. */
export function decodeV2Request(frame: Buffer): V2Request {
  return decoding(malformedRequest, () => {
    need(frame, headBytes);
    const version = frame[4] as number;
    const flags = frame.readUInt16BE(6);
    switch (frame[5]) {
      case opcodes.add:
        // The response needs the two ids that start the entry.
        need(frame, 44);
        return { kind: 'add', version, flags, masterKey: frame.subarray(headBytes, 28), body: frame.subarray(28) };
      case opcodes.read:
        return { kind: 'read', version, flags, masterKey: trailingKey(frame, 24), ledgerId: readInt64(frame, 8), entryId: readInt64(frame, 16) };
      case opcodes.batchRead: {
        const masterKey = trailingKey(frame, 44);
        const ids = { ledgerId: readInt64(frame, 8), entryId: readInt64(frame, 16), requestId: readInt64(frame, 24) };
        return { kind: 'batchRead', version, flags, masterKey, ...ids, maxCount: frame.readInt32BE(32), maxSize: readInt64(frame, 36) };
      }
      case opcodes.auth:
        return { kind: 'auth', version, flags, message: authMessageOf(frame) };
      default:
        throw new Malformed(`unknown opcode ${frame[5]}`);
    }
  });
}

/** A whole frame. */
export function encodeV2Request(request: V2Request): Buffer {
  const frame = requestFrame(request);
  frame[4] = request.version;
  frame.writeUInt16BE(request.flags, 6);
  return frame;
}

function requestFrame(request: V2Request): Buffer {
  if (request.kind === 'auth') return authFrame(request.message);
  if (request.kind === 'add') return newFrame('add', headBytes, Buffer.concat([request.masterKey, request.body]));
  const frame = newFrame(request.kind, request.kind === 'read' ? 24 : 44, request.masterKey);
  writeInt64(frame, 8, request.ledgerId);
  writeInt64(frame, 16, request.entryId);
  if (request.kind === 'read') return frame;
  writeInt64(frame, 24, request.requestId);
  writeUint32(frame, 32, request.maxCount);
  writeInt64(frame, 36, request.maxSize);
  return frame;
}

/** `frame` includes its size. Bytes in the result are views of it. Throws `PROTO_FRAME_MALFORMED`. */
export function decodeV2Response(frame: Buffer): V2Response {
  return decoding(malformedResponse, () => {
    need(frame, headBytes);
    if (frame[5] === opcodes.auth) return { kind: 'auth', message: authMessageOf(frame) };
    need(frame, 28);
    const head = { status: v3Statuses.get(frame.readInt32BE(8)) ?? status.EIO, ledgerId: readInt64(frame, 12), entryId: readInt64(frame, 20) };
    if (frame[5] === opcodes.add) return { kind: 'add', ...head };
    if (frame[5] === opcodes.read) return { kind: 'read', ...head, body: frame.length > 28 ? frame.subarray(28) : undefined };
    if (frame[5] !== opcodes.batchRead) throw new Malformed(`unknown opcode ${frame[5]}`);
    const entries: Buffer[] = [];
    for (let at = need(frame, 36); at < frame.length;) {
      const start = need(frame, at + 4);
      at = need(frame, start + frame.readUInt32BE(at));
      entries.push(frame.subarray(start, at));
    }
    return { kind: 'batchRead', ...head, requestId: readInt64(frame, 28), entries };
  });
}

/** A whole frame. */
export function encodeV2Response(response: V2Response): Buffer {
  if (response.kind === 'auth') return authFrame(response.message);
  const frame = response.kind === 'batchRead' ? batchFrame(response.requestId, response.entries) : newFrame(response.kind, 28, response.body);
  writeOutcome(frame, 0, response, response.status);
  return frame;
}

/** Writes a whole frame and returns where it ends. */
export function writeV2AddResponse(target: Buffer, start: number, ids: Ids, value: number): number {
  writeHead(target, start, opcodes.add, 28);
  writeOutcome(target, start, ids, value);
  return start + 28;
}

function writeHead(target: Buffer, start: number, opcode: number, frameBytes: number): void {
  writeUint32(target, start, frameBytes - sizeBytes);
  writeUint32(target, start + 4, (2 << 24) | (opcode << 16));
}

function writeOutcome(target: Buffer, start: number, { ledgerId, entryId }: Ids, value: number): void {
  writeUint32(target, start + 8, v2Status(value));
  writeInt64(target, start + 12, ledgerId);
  writeInt64(target, start + 20, entryId);
}

function batchFrame(requestId: number, entries: readonly Uint8Array[]): Buffer {
  let at = 36;
  const length = entries.reduce((sum, entry) => sum + 4 + entry.length, at);
  const frame = newFrame('batchRead', length);
  writeInt64(frame, 28, requestId);
  for (const entry of entries) {
    writeUint32(frame, at, entry.length);
    frame.set(entry, at + 4);
    at += 4 + entry.length;
  }
  return frame;
}

/** The caller must fill the bytes between the head and `tailOffset`. */
function newFrame(kind: keyof typeof opcodes, tailOffset: number, tail?: Uint8Array): Buffer {
  const frame = Buffer.allocUnsafe(tailOffset + (tail?.length ?? 0));
  writeHead(frame, 0, opcodes[kind], frame.length);
  if (tail !== undefined) frame.set(tail, tailOffset);
  return frame;
}

function authFrame(message: AuthMessage): Buffer {
  return newFrame('auth', headBytes, encode(auth, message).subarray(sizeBytes));
}

function authMessageOf(frame: Buffer): AuthMessage {
  return auth.read(new WireReader(frame, headBytes)) as AuthMessage;
}

function trailingKey(frame: Buffer, offset: number): Buffer | undefined {
  return frame.length === offset ? undefined : frame.subarray(offset, need(frame, offset + masterKeyBytes));
}

function need(frame: Buffer, end: number): number {
  if (frame.length < end) throw new Malformed('it is truncated');
  return end;
}
