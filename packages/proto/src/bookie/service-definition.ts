import { appendReply, appendRequest } from './append.ts';
import {
  awaitLacRequest,
  codeReply,
  fenceRequest,
  forceRequest,
  infoReply,
  infoRequest,
  lacReply,
  ledgerRequest,
  listEntriesReply,
  writeLacRequest,
} from './queries.ts';
import { decodeReadPart, encodeReadPart, numberedRead, readReply, readRequest } from './read.ts';
import type { WireCodec } from './wire-codec.ts';

/** Both sides must allow messages of this size (`grpc.max_receive_message_length`): the largest batch or read reply with room to spare. */
export const bookieMessageBytesMax = 16 * 1024 * 1024;

/** One method in the form that grpc-js's `ServiceDefinition` has, without importing it. */
export interface BookieMethod<Request, Reply> {
  readonly path: string;
  readonly requestStream: boolean;
  readonly responseStream: boolean;
  readonly requestSerialize: (value: Request) => Buffer;
  readonly requestDeserialize: (bytes: Buffer) => Request;
  readonly responseSerialize: (value: Reply) => Buffer;
  readonly responseDeserialize: (bytes: Buffer) => Reply;
}

function method<Request, Reply>(name: string, request: WireCodec<Request>, reply: WireCodec<Reply>, isStream = false): BookieMethod<Request, Reply> {
  return {
    path: `/daybook.bookie.v1.Bookie/${name}`,
    requestStream: isStream,
    responseStream: isStream,
    requestSerialize: request.encode,
    requestDeserialize: request.decode,
    responseSerialize: reply.encode,
    responseDeserialize: reply.decode,
  };
}

/** Service Bookie of bookie.proto. */
export const bookieServiceDefinition = {
  append: method('Append', appendRequest, appendReply, true),
  read: method('Read', readRequest, readReply),
  streamedRead: method('StreamedRead', numberedRead, { encode: (part) => encodeReadPart(part), decode: decodeReadPart }, true),
  fence: method('Fence', fenceRequest, lacReply),
  readLac: method('ReadLac', ledgerRequest('ReadLacRequest'), lacReply),
  awaitLac: method('AwaitLac', awaitLacRequest, lacReply),
  writeLac: method('WriteLac', writeLacRequest, codeReply),
  force: method('Force', forceRequest, codeReply),
  listEntries: method('ListEntries', ledgerRequest('ListEntriesRequest'), listEntriesReply),
  info: method('Info', infoRequest, infoReply),
} as const;
