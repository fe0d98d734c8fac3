import { decoding, protoErrors } from '../errors.ts';
import { FieldCodec, type Fields, type Shape, WireWriter } from '../wire/fields.ts';
import { writeUint32 } from '../wire/int64.ts';
import { WireReader } from '../wire/reader.ts';
import { sizeBytes } from './frames.ts';

export const operation = {
  READ_ENTRY: 1,
  ADD_ENTRY: 2,
  AUTH: 5,
  WRITE_LAC: 6,
  READ_LAC: 7,
  GET_BOOKIE_INFO: 8,
  START_TLS: 9,
  FORCE_LEDGER: 10,
  GET_LIST_OF_ENTRIES_OF_LEDGER: 11,
} as const;

export const readFlag = { FENCE_LEDGER: 1, ENTRY_PIGGYBACK: 2 } as const;
export const addFlag = { RECOVERY_ADD: 1 } as const;
/** Bits of `requested`. */
export const infoFlag = { TOTAL_DISK_CAPACITY: 1, FREE_DISK_SPACE: 2 } as const;
/** The `priority` that Apache's client gives to recovery. Any positive value means the same. */
export const highPriority = 100;

const header = { version: [1, 'int', '!'], operation: [2, 'int', '!'], txnId: [3, 'number', '!'], priority: [4, 'int'] } as const;
export const authFields = { authPluginName: [1, 'string', '!'], payload: [2, 'bytes', '!'] } as const;
const ledger = { ledgerId: [1, 'number', '!'] } as const;
const entry = { ...ledger, entryId: [2, 'number', '!'] } as const;
const keyAndBody = { masterKey: [3, 'bytes', '!'], body: [4, 'bytes', '!'] } as const;
const ledgerStatus = { status: [1, 'int', '!'], ledgerId: [2, 'number', '!'] } as const;
const entryStatus = { ...ledgerStatus, entryId: [3, 'number', '!'] } as const;

const requestFields = {
  header: [1, header, '!'],
  readRequest: [100, { ...entry, masterKey: [3, 'bytes'], previousLAC: [4, 'number'], timeOut: [5, 'number'], flag: [100, 'int'] }],
  addRequest: [101, { ...entry, ...keyAndBody, writeFlags: [5, 'int'], flag: [100, 'int'] }],
  authRequest: [102, authFields],
  writeLacRequest: [103, { ...ledger, lac: [2, 'number', '!'], ...keyAndBody }],
  readLacRequest: [104, ledger],
  getBookieInfoRequest: [105, { requested: [1, 'number'] }],
  startTLSRequest: [106, {}],
  forceLedgerRequest: [107, ledger],
  getListOfEntriesOfLedgerRequest: [108, ledger],
} as const satisfies Fields;

const responseFields = {
  header: [1, header, '!'],
  status: [2, 'int', '!'],
  readResponse: [100, { ...entryStatus, body: [4, 'bytes'], maxLAC: [5, 'number'], lacUpdateTimestamp: [6, 'number'] }],
  addResponse: [101, entryStatus],
  authResponse: [102, authFields],
  writeLacResponse: [103, ledgerStatus],
  readLacResponse: [104, { ...ledgerStatus, lacBody: [3, 'bytes'], lastEntryBody: [4, 'bytes'] }],
  getBookieInfoResponse: [105, { status: [1, 'int', '!'], totalDiskCapacity: [2, 'number'], freeDiskSpace: [3, 'number'] }],
  startTLSResponse: [106, {}],
  forceLedgerResponse: [107, ledgerStatus],
  getListOfEntriesOfLedgerResponse: [108, { ...ledgerStatus, availabilityOfEntriesOfLedger: [3, 'bytes'] }],
} as const satisfies Fields;

export type Header = Shape<typeof header>;
export type AuthMessage = Shape<typeof authFields>;
/** Names are those of BookkeeperProtocol.proto. Ids beyond 2^53 are rounded: check them with `Number.isSafeInteger`. */
export type Request = Shape<typeof requestFields>;
export type Response = Shape<typeof responseFields>;

const requests = new FieldCodec(requestFields);
const responses = new FieldCodec(responseFields);
const scratch = new WireWriter();
const malformedRequest = (detail: string) => protoErrors.FRAME_MALFORMED('v3 request', detail);
const malformedResponse = (detail: string) => protoErrors.FRAME_MALFORMED('v3 response', detail);

/** `frame` includes its size. Bytes in the result are views of it. Throws `PROTO_FRAME_MALFORMED`. */
export function decodeRequest(frame: Buffer): Request {
  return decoding(malformedRequest, () => requests.read(new WireReader(frame, sizeBytes)) as Request);
}

/** `frame` includes its size. Bytes in the result are views of it. Throws `PROTO_FRAME_MALFORMED`. */
export function decodeResponse(frame: Buffer): Response {
  return decoding(malformedResponse, () => responses.read(new WireReader(frame, sizeBytes)) as Response);
}

/** A whole frame. */
export function encodeRequest(request: Request): Buffer {
  return encode(requests, request);
}

/** A whole frame. */
export function encodeResponse(response: Response): Buffer {
  return encode(responses, response);
}

export function encode(codec: FieldCodec, message: object): Buffer {
  scratch.end = sizeBytes;
  codec.writeFields(message, scratch);
  writeUint32(scratch.bytes, 0, scratch.end - sizeBytes);
  return Buffer.from(scratch.bytes.subarray(0, scratch.end));
}
