import { masterKeyBytes } from '../master-key.ts';
import { writeUint32 } from '../wire/int64.ts';
import { writeVarint64 } from '../wire/varint.ts';
import { sizeBytes } from './frames.ts';
import { writeV2AddResponse } from './v2.ts';

/** What the response to an add repeats. */
export interface AddIds {
  /** Undefined in v2. */
  readonly txnId: number | undefined;
  readonly ledgerId: number;
  readonly entryId: number;
}

/** An add request of either version. */
export interface Add extends AddIds {
  readonly masterKey: Uint8Array;
  readonly body: Uint8Array;
  readonly isRecovery: boolean;
  readonly isPriority: boolean;
}

/** Field tags of v3, as bytes. */
const tags = { header: 0x0a, varint1: 0x08, varint2: 0x10, varint3: 0x18, masterKey: 0x1a, body: 0x22, addLow: 0xaa, addHigh: 0x06 } as const;
/** Version 3 and operation ADD_ENTRY. */
const addHeaderStart = 0x0803_1002;
const responseBytesMax = 56;

/** Nearly all requests are v3 adds without flags, so this decodes them without the general codec's intermediate objects. */
export class PlainAddDecoder {
  #at = 0;
  #key: Uint8Array = new Uint8Array(masterKeyBytes);

  /** Undefined for any other frame, field order or damage: use `decodeRequest`. The body is a view of `frame`. */
  decode(frame: Buffer): Add | undefined {
    this.#at = sizeBytes;
    const headerEnd = this.#field(frame, tags.header) + this.#at;
    if (this.#field(frame, tags.varint1) !== 3 || this.#field(frame, tags.varint2) !== 2) return undefined;
    const txnId = this.#field(frame, tags.varint3);
    if (txnId < 0 || this.#at !== headerEnd || frame[this.#at++] !== tags.addLow || !this.#isLastField(frame, tags.addHigh)) return undefined;
    const ledgerId = this.#field(frame, tags.varint1);
    const entryId = this.#field(frame, tags.varint2);
    if (ledgerId < 0 || entryId < 0 || this.#field(frame, tags.masterKey) !== masterKeyBytes) return undefined;
    const keyAt = this.#at;
    this.#at += masterKeyBytes;
    if (!this.#isLastField(frame, tags.body)) return undefined;
    return { txnId, ledgerId, entryId, masterKey: this.#keyAt(frame, keyAt), body: frame.subarray(this.#at), isRecovery: false, isPriority: false };
  }

  /** The varint after `tag`, or -1 if the tag differs or the varint is truncated or longer than 49 bits. */
  #field(frame: Buffer, tag: number): number {
    if (frame[this.#at++] !== tag) return -1;
    const end = Math.min(frame.length, this.#at + 7);
    for (let value = 0, factor = 1; this.#at < end; factor *= 128) {
      const byte = frame[this.#at++] as number;
      value += (byte & 0x7f) * factor;
      if (byte < 0x80) return value;
    }
    return -1;
  }

  #isLastField(frame: Buffer, tag: number): boolean {
    const length = this.#field(frame, tag);
    return length >= 0 && this.#at + length === frame.length;
  }

  /** Consecutive adds with the same key share one copy. */
  #keyAt(frame: Buffer, at: number): Uint8Array {
    const key = this.#key;
    let index = 0;
    while (index < masterKeyBytes && frame[at + index] === key[index]) index++;
    if (index < masterKeyBytes) this.#key = new Uint8Array(frame.subarray(at, at + masterKeyBytes));
    return this.#key;
  }
}

/** One frame for each add, all in one buffer. */
export function encodeAddResponses(adds: readonly AddIds[], status: number): Buffer {
  const target = Buffer.allocUnsafe(adds.length * responseBytesMax);
  let at = 0;
  for (const add of adds) at = add.txnId === undefined ? writeV2AddResponse(target, at, add, status) : writeV3(target, at, add, status);
  return target.subarray(0, at);
}

function writeV3(target: Buffer, start: number, { txnId = 0, ledgerId, entryId }: AddIds, status: number): number {
  target[start + 4] = tags.header;
  writeUint32(target, start + 6, addHeaderStart);
  let at = writeField(target, start + 10, tags.varint3, txnId);
  target[start + 5] = at - start - 6;
  at = writeField(target, at, tags.varint2, status);
  target[at++] = tags.addLow;
  target[at++] = tags.addHigh;
  const lengthAt = at++;
  at = writeField(target, at, tags.varint1, status);
  at = writeField(target, at, tags.varint2, ledgerId);
  at = writeField(target, at, tags.varint3, entryId);
  target[lengthAt] = at - lengthAt - 1;
  writeUint32(target, start, at - start - sizeBytes);
  return at;
}

function writeField(target: Buffer, at: number, tag: number, value: number): number {
  target[at] = tag;
  return writeVarint64(target, at + 1, value);
}
