import { decoding, Malformed, protoErrors } from '../errors.ts';
import { FieldCodec, WireWriter } from '../wire/fields.ts';
import { readUint32, writeUint32 } from '../wire/int64.ts';
import { WireReader } from '../wire/reader.ts';
import { type Command, type CommandType, commandTable } from './commands.ts';

/**
 * A frame of Pulsar's binary protocol. Integers are big-endian.
 *
 * | size | field |
 * |---|---|
 * | 4 | size of everything that follows |
 * | 4 | size of the command |
 * | n | BaseCommand: field 1 is the type, and the field with the type's number is the command |
 * | rest | SEND and MESSAGE only: the message as it is stored (message/payload.ts) |
 */
export type PulsarFrame = { [T in CommandType]: { readonly type: T; readonly command: Command<T>; readonly payload: Buffer } }[CommandType];

const headBytes = 8;
/** Enough for tens of thousands of ids in one ACK. Decoding multiplies this size. */
const commandBytesMax = 2 * 1024 * 1024;
/** The length of such a command's body is one byte. */
const plainSendBytesMax = 128;
const types = new Map<number, CommandType>(Object.entries(commandTable).map(([type, [id]]) => [id, type as CommandType]));
const codecs = new Map<CommandType, { readonly id: number; readonly codec: FieldCodec }>();
const scratch = new WireWriter();

function codecOf(type: CommandType): { readonly id: number; readonly codec: FieldCodec } {
  const known = codecs.get(type);
  if (known !== undefined) return known;
  const [id, fields] = commandTable[type];
  codecs.set(type, { id, codec: new FieldCodec(fields) });
  return codecOf(type);
}

/** `frame` includes its size. Bytes in the result are views of it. Throws `PROTO_COMMAND_MALFORMED`. */
export function decodePulsarFrame(frame: Buffer): PulsarFrame {
  return decoding(protoErrors.COMMAND_MALFORMED, frameIn, frame);
}

function frameIn(frame: Buffer): PulsarFrame {
  if (frame.length < headBytes) throw new Malformed('it is truncated');
  const end = headBytes + readUint32(frame, 4);
  if (end > frame.length) throw new Malformed('it is truncated');
  const send = end <= plainSendBytesMax ? plainSendIn(frame, end) : undefined;
  if (send !== undefined) return { type: 'SEND', command: send, payload: frame.subarray(end) };
  if (end > commandBytesMax) throw new Malformed(`it is larger than ${commandBytesMax} bytes`);
  const reader = new WireReader(frame, headBytes, end);
  let id = 0;
  let body: WireReader | undefined;
  let bodyId = 0;
  while (reader.next()) {
    if (reader.field === 1) id = reader.int32();
    else if (types.has(reader.field)) {
      bodyId = reader.field;
      body = reader.message();
    } else reader.skip();
  }
  const type = types.get(id);
  if (type === undefined || body === undefined || bodyId !== id) throw new Malformed(`type ${id} is unknown or has no body`);
  return { type, command: codecOf(type).codec.read(body), payload: frame.subarray(end) } as PulsarFrame;
}

/** The fast path for a SEND as clients write it, outside transactions and chunks. Undefined for any other command. */
function plainSendIn(frame: Buffer, end: number): Command<'SEND'> | undefined {
  const start = headBytes + 4;
  // Field 1 has the value 6, and field 6 fills the rest.
  if (end < start || readUint32(frame, headBytes) !== 0x08_06_32_00 + end - start) return undefined;
  const reader = new WireReader(frame, start, end);
  const producerId = nextField(reader) === 1 ? reader.int64() : undefined;
  if (producerId === undefined || nextField(reader) !== 2) return undefined;
  const send: { producerId: bigint; sequenceId: bigint; numMessages?: number; highestSequenceId?: bigint } = {
    producerId,
    sequenceId: reader.int64(),
  };
  while (reader.next()) {
    if (reader.field === 3) send.numMessages = reader.int32();
    else if (reader.field === 6) send.highestSequenceId = reader.int64();
    else return undefined;
  }
  return send;
}

function nextField(reader: WireReader): number {
  return reader.next() ? reader.field : 0;
}

/** The payload, which may be given in parts, is copied. */
export function encodePulsarFrame<T extends CommandType>(type: T, command: Command<T>, payload: Uint8Array | readonly Uint8Array[] = []): Buffer {
  const { id, codec } = codecOf(type);
  scratch.end = headBytes;
  scratch.varint(8);
  scratch.varint(id);
  scratch.varint(id * 8 + 2);
  codec.write(command, scratch);
  const { bytes, end } = scratch;
  const parts = payload instanceof Uint8Array ? [payload] : payload;
  const frame = Buffer.allocUnsafe(parts.reduce((sum, { length }) => sum + length, end));
  writeUint32(frame, 0, frame.length - 4);
  writeUint32(frame, 4, end - headBytes);
  for (let at = headBytes; at < end; at++) frame[at] = bytes[at] as number;
  let at = end;
  for (const part of parts) {
    frame.set(part, at);
    at += part.length;
  }
  return frame;
}
