import { isUtf8 } from 'node:buffer';
import { smallMessageBytes } from '../../common/memory/message-memory.ts';
import { closeCodes, isClientCloseCode } from '../shared/close-codes.ts';

/** What a client sends, as {@link FrameReader} tells it. All buffers are the reader's: they are good until the call returns. */
export interface FrameListener {
  /** False: no message now. Whoever said so calls {@link FrameReader.read} later. */
  readonly isReady: boolean;
  /** A message of so many bytes, which is not a small one, comes in parts. False: there is no memory for it yet; {@link FrameReader.read} is called once there is. */
  begins(bytes: number): boolean;
  text(message: Buffer): void;
  binary(message: Buffer): void;
  /** A message that was passed over, as it is too large, and its last bytes. */
  tooLarge(message: { readonly bytes: number; readonly end: Buffer; readonly isText: boolean }): void;
  pinged(data: Buffer): void;
  ponged(data: Buffer): void;
  /** The client closes, or breaks the protocol: nothing more is read. `code` is what to answer with, undefined for none. */
  closes(code: number | undefined, reason: string): void;
}

/** Of a message that is passed over, as much is kept as tells which one it was. */
const endBytesKept = 1024;

const opcodes = { continuation: 0, text: 1, binary: 2, close: 8, ping: 9, pong: 10 } as const;
const lastFrame = 0x80;
const isLittleEndian = new Uint8Array(new Uint32Array([1]).buffer)[0] === 1;
/** Browsers cannot send ping frames, and send this text instead. */
export const textPing: Buffer = Buffer.from('ping');
const nothing = Buffer.alloc(0);

/** Of the last large message, for the next one: new memory of that size costs the system more than reading into it. */
let spare: Buffer = nothing;

/**
 * Frames of a client (RFC 6455 section 5), from the bytes of its connection. A message that is here as a whole is handed on where it lies; one that comes in
 * parts is collected in a buffer of its size, of which memory is used only as far as bytes have come; one that is too large is passed over, whatever its
 * size, so that it can be answered and the next one read.
 */
export class FrameReader {
  readonly #listener: FrameListener;
  readonly #messageBytesMax: number;
  /** What has come and was not read yet, from `#at` on. */
  #bytes: Buffer = nothing;
  #at = 0;
  #words: Int32Array | undefined;
  /** While frames are queued: the buffer that `#bytes` is the start of, with room for more. */
  #queue: Buffer = nothing;
  #receivedBytes = 0;
  /** Offset in the connection of the first frame that {@link takePings} has not inspected. */
  #scannedBytes = 0;
  #isReading = false;
  #hasEnded = false;

  /** The frame whose payload is coming. */
  #isInFrame = false;
  #isLastFrame = false;
  #bytesLeft = 0;
  #key = 0;
  /** How many bytes of the payload were read, modulo 4: where in the key the next one is. */
  #phase = 0;

  /** The message it belongs to; without a buffer when it is passed over. */
  #isInMessage = false;
  #isText = false;
  #message: Buffer | undefined;
  #messageBytes = 0;
  #end: Buffer = nothing;

  constructor(listener: FrameListener, messageBytesMax: number) {
    this.#listener = listener;
    this.#messageBytesMax = messageBytesMax;
  }

  /** Unmasks `bytes` in place and copies any unread part, so the caller may reuse the buffer. */
  push(bytes: Buffer): void {
    if (this.#hasEnded) return;
    this.#bytes = this.#at === this.#bytes.length ? bytes : Buffer.concat([this.#bytes.subarray(this.#at), bytes]);
    this.#at = 0;
    this.#words = undefined;
    this.#queue = nothing;
    this.#receivedBytes += bytes.length;
    this.read();
    if (this.#bytes !== bytes) return;
    this.#bytes = Buffer.from(bytes.subarray(this.#at));
    this.#at = 0;
    this.#words = undefined;
  }

  get waitingBytes(): number {
    return this.#bytes.length - this.#at;
  }

  /** Like {@link push}, for a listener that is not ready: many small chunks do not copy the waiting bytes each time. */
  enqueue(bytes: Buffer): void {
    if (this.#hasEnded) return;
    let end = this.#bytes.length;
    if (end + bytes.length > this.#queue.length) {
      end = this.waitingBytes;
      this.#queue = Buffer.concat([this.#bytes.subarray(this.#at)], Math.ceil(1.25 * (end + bytes.length)));
      this.#at = 0;
    }
    this.#bytes = this.#queue.subarray(0, end + bytes.copy(this.#queue, end));
    this.#words = undefined;
    this.#receivedBytes += bytes.length;
    this.read();
  }

  /** Reports each ping that waits behind messages, once. The listener does not hear of it again. */
  takePings(found: PingHandler): void {
    const bytes = this.#bytes;
    const offset = this.#receivedBytes - bytes.length;
    let at = Math.max(this.#scannedBytes - offset, this.#at + this.#bytesLeft);
    while (at + 2 <= bytes.length) {
      const start = payloadStart(bytes, at);
      if (start > bytes.length) break;
      const end = start + payloadBytes(bytes, at);
      if (end > bytes.length) break;
      if (start === at + 6) takePing(bytes.subarray(at, end), found);
      at = end;
    }
    this.#scannedBytes = offset + at;
  }

  /** Goes on with what has come. */
  read(): void {
    // The listener may ask for it from inside a call; then the loop below goes on by itself.
    if (this.#isReading) return;
    this.#isReading = true;
    while (!this.#hasEnded && (this.#isInFrame ? this.#readPayload() : this.#readHead())) {}
    this.#isReading = false;
    if (this.#at < this.#bytes.length && !this.#hasEnded) return;
    // An idle connection keeps no memory.
    this.#bytes = nothing;
    this.#queue = nothing;
    this.#at = 0;
    this.#words = undefined;
  }

  /** False when it has to wait, for more bytes or for the listener. */
  #readHead(): boolean {
    const bytes = this.#bytes;
    const at = this.#at;
    if (bytes.length - at < 2) return false;
    const first = bytes[at] as number;
    const second = bytes[at + 1] as number;
    const fault = headFault(first, second, this.#isInMessage);
    if (fault !== undefined) return this.#close(closeCodes.protocolError, fault);
    const start = payloadStart(bytes, at);
    if (start > bytes.length) return false;
    const length = payloadBytes(bytes, at);
    const opcode = first & 0x0f;
    const isWhole = start + length <= bytes.length;
    if (opcode >= opcodes.close ? !isWhole : !this.#listener.isReady) return false;
    this.#key = bytes.readInt32LE(start - 4);
    this.#phase = 0;
    if (opcode >= opcodes.close) return this.#control(opcode, start, length);
    const isLast = first >= lastFrame;
    if (isWhole && isLast && !this.#isInMessage && length <= this.#messageBytesMax) {
      this.#at = start + length;
      this.#unmask(start, this.#at);
      return this.#deliver(opcode === opcodes.text, bytes.subarray(start, this.#at));
    }
    if (!this.#isInMessage && !this.#beginMessage(isLast ? length : this.#messageBytesMax)) return false;
    if (opcode !== opcodes.continuation) this.#isText = opcode === opcodes.text;
    if (this.#messageBytes + length > this.#messageBytesMax) this.#message = undefined;
    this.#isInMessage = true;
    this.#isInFrame = true;
    this.#isLastFrame = isLast;
    this.#bytesLeft = length;
    this.#at = start;
    return true;
  }

  /** How long a message of several frames gets shows at its end: room for the largest is made. */
  #beginMessage(bytes: number): boolean {
    if (bytes > this.#messageBytesMax) return true;
    if (bytes > smallMessageBytes && !this.#listener.begins(bytes)) return false;
    // The listener accounts only for `bytes`, and the client may stall while it holds the buffer.
    this.#message = spare.length >= bytes && spare.length <= 2 * bytes ? spare : Buffer.allocUnsafe(bytes);
    if (this.#message === spare) spare = nothing;
    return true;
  }

  #readPayload(): boolean {
    const count = Math.min(this.#bytesLeft, this.#bytes.length - this.#at);
    if (count > 0) {
      const to = this.#at + count;
      this.#unmask(this.#at, to);
      if (this.#message !== undefined) this.#bytes.copy(this.#message, this.#messageBytes, this.#at, to);
      else this.#keepEnd(this.#bytes.subarray(this.#at, to));
      this.#at = to;
      this.#bytesLeft -= count;
      this.#messageBytes += count;
    }
    if (this.#bytesLeft > 0 || (this.#isLastFrame && !this.#listener.isReady)) return false;
    this.#isInFrame = false;
    return this.#isLastFrame ? this.#endMessage() : true;
  }

  #endMessage(): boolean {
    const message = this.#message;
    const bytes = this.#messageBytes;
    const end = this.#end;
    this.#message = undefined;
    this.#messageBytes = 0;
    this.#end = nothing;
    this.#isInMessage = false;
    if (message === undefined) {
      this.#listener.tooLarge({ bytes, end, isText: this.#isText });
      return true;
    }
    const goesOn = this.#deliver(this.#isText, message.subarray(0, bytes));
    if (message.length > smallMessageBytes) spare = message;
    return goesOn;
  }

  #deliver(isText: boolean, message: Buffer): boolean {
    if (!isText) this.#listener.binary(message);
    else if (isUtf8(message)) this.#listener.text(message);
    else return this.#close(closeCodes.notText, 'a text message is not valid UTF-8');
    return true;
  }

  #keepEnd(bytes: Buffer): void {
    const last = bytes.subarray(-endBytesKept);
    this.#end = Buffer.concat([this.#end, last]).subarray(-endBytesKept);
  }

  #control(opcode: number, start: number, length: number): boolean {
    this.#at = start + length;
    this.#unmask(start, this.#at);
    const data = this.#bytes.subarray(start, this.#at);
    if (opcode === opcodes.ping) this.#listener.pinged(data);
    if (opcode === opcodes.pong) this.#listener.ponged(data);
    if (opcode !== opcodes.close) return true;
    if (length === 0) return this.#close(undefined, '');
    const code = length === 1 ? 0 : data.readUInt16BE(0);
    if (!isClientCloseCode(code)) return this.#close(closeCodes.protocolError, `${code} is not a valid close code`);
    return this.#close(code, '');
  }

  #close(code: number | undefined, reason: string): boolean {
    this.#hasEnded = true;
    this.#message = undefined;
    this.#listener.closes(code, reason);
    return false;
  }

  /** Where it is worth it four bytes at a time, as they lie in memory. */
  #unmask(from: number, to: number): void {
    const bytes = this.#bytes;
    const key = this.#key;
    // The mask of `@daybook/client` in Node.js.
    if (key === 0) return;
    let at = from;
    let phase = this.#phase;
    if (to - from >= 64 && isLittleEndian) {
      const shift = -bytes.byteOffset & 3;
      this.#words ??= new Int32Array(bytes.buffer, bytes.byteOffset + shift, (bytes.length - shift) >> 2);
      const words = this.#words;
      while (((at - shift) & 3) !== 0) (bytes[at++] as number) ^= key >>> ((phase++ & 3) << 3);
      const turned = (phase & 3) === 0 ? key : (key >>> ((phase & 3) << 3)) | (key << (32 - ((phase & 3) << 3)));
      const end = (to - shift) >> 2;
      for (let word = (at - shift) >> 2; word < end; word++) (words[word] as number) ^= turned;
      at = (end << 2) + shift;
    }
    while (at < to) (bytes[at++] as number) ^= key >>> ((phase++ & 3) << 3);
    this.#phase = (this.#phase + to - from) & 3;
  }
}

function payloadStart(bytes: Buffer, frameAt: number): number {
  const length = (bytes[frameAt + 1] as number) & 0x7f;
  return frameAt + (length < 126 ? 6 : length === 126 ? 8 : 14);
}

function payloadBytes(bytes: Buffer, frameAt: number): number {
  const length = (bytes[frameAt + 1] as number) & 0x7f;
  if (length < 126) return length;
  return length === 126 ? bytes.readUInt16BE(frameAt + 2) : bytes.readUInt32BE(frameAt + 2) * 2 ** 32 + bytes.readUInt32BE(frameAt + 6);
}

type PingHandler = (data: Buffer, isText: boolean) => void;

/** If a short frame is a ping, reports it and overwrites it with a pong of zero bytes, which means nothing. */
function takePing(frame: Buffer, found: PingHandler): void {
  const isText = frame[0] === (lastFrame | opcodes.text) && frame.length === 6 + textPing.length;
  if (!isText && frame[0] !== (lastFrame | opcodes.ping)) return;
  const data = Buffer.from(frame.subarray(6).map((byte, index) => byte ^ (frame[2 + (index & 3)] as number)));
  if (isText && !data.equals(textPing)) return;
  frame.fill(0, 2)[0] = lastFrame | opcodes.pong;
  found(data, isText);
}

/** What is wrong with the first two bytes of a frame. */
function headFault(first: number, second: number, isInMessage: boolean): string | undefined {
  const opcode = first & 0x0f;
  if ((first & 0x70) !== 0) return 'a reserved bit is set, and no extension was agreed on';
  if ((second & 0x80) === 0) return 'client frames must be masked';
  switch (opcode) {
    case opcodes.continuation:
      return isInMessage ? undefined : 'a frame continues a message that never began';
    case opcodes.text:
    case opcodes.binary:
      return isInMessage ? 'a message begins inside another one' : undefined;
    case opcodes.close:
    case opcodes.ping:
    case opcodes.pong:
      return first < lastFrame || (second & 0x7f) > 125 ? 'control frames must be unfragmented and at most 125 bytes' : undefined;
    default:
      return `unknown opcode ${opcode}`;
  }
}
