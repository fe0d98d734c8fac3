import { decoding, Malformed, protoErrors } from '../errors.ts';
import { schema } from '../generated/schema.ts';
import { asBookieId } from '../ids.ts';
import { masterKeyBytes } from '../master-key.ts';
import { MessageFormat } from '../message-format.ts';
import type { Addressed, BookieIdentity } from './identity.ts';
import type { BookieCode } from './service.ts';

/** How a request or reply of the bookie protocol is written and read. `decode` throws `PROTO_FRAME_MALFORMED`. */
export interface WireCodec<T> {
  readonly encode: (value: T) => Buffer;
  readonly decode: (bytes: Buffer) => T;
}

/** Numbers of the codes on the wire and in records (persisted): BookKeeper's status codes, and two of our own. */
export const bookieCodeNumbers: Readonly<Record<BookieCode, number>> = schema.bookie.Code.values;

/** A message of bookie.proto, turned into what the program wants by `read`, which throws Malformed, and back by `write`. */
export function wireCodec<Stored extends object, T = Stored>(name: string, read: (stored: Stored) => T, write: (value: T) => Stored): WireCodec<T> {
  const format = new MessageFormat<Stored>('bookie', name);
  return {
    encode: (value) => format.encode(write(value)),
    decode: (bytes) => decodeFrame(name, () => read(format.decode(bytes))),
  };
}

export function decodeFrame<T>(name: string, decode: () => T): T {
  return decoding((detail) => protoErrors.FRAME_MALFORMED(name, detail), decode);
}

/** A request in one message with whom it is for. */
export function addressed<Request extends object>(name: string, check: (request: Request) => void = () => undefined): WireCodec<Addressed<Request>> {
  return wireCodec<Request & { expected: BookieIdentity }, Addressed<Request>>(
    name,
    ({ expected, ...fields }) => {
      const request = fields as unknown as Request;
      check(request);
      return { expected: legalIdentity(expected), request };
    },
    ({ expected, request }) => ({ ...request, expected }),
  );
}

export function legalIdentity(identity: BookieIdentity): BookieIdentity {
  if (asBookieId(identity.bookieId) === undefined) throw new Malformed(`"${identity.bookieId}" is not a bookie id`);
  return identity;
}

export function checkMasterKey(key: Uint8Array | undefined): void {
  if (key !== undefined && key.length !== masterKeyBytes) throw new Malformed(`a master key of ${key.length} bytes`);
}
