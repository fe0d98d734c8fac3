import { badArgument, ClientError, wellFormed } from '../base/errors.ts';
import { stringifyExact } from '../base/exact-json.ts';
import { encoder } from '../base/text.ts';
import type { Payload, SendOptions } from '../base/types.ts';

/** Frames get no larger, but for a single message that is. */
const frameBytesMax = 256 * 1024;
const messagesMax = 5_000;
const sizeBytes = 4;
const idempotencyKeyLengthMax = 256;
/** The end of the reason that brokers give for a terminated topic. Pulsar's receipts have no code for it. */
const terminated = ' was terminated: it accepts no more messages';

/** An answer of the broker to one message. */
export interface Answer {
  result: string;
  messageId?: string;
  /** Of the first message with the same idempotency key. */
  originalId?: string;
  errorMsg?: string;
  /** Set if the receipt covers a whole batch. `messageId` is then that of the first message. */
  count?: number;
}

/** The caller that waits for a message's receipt. A promise's bare `resolve` halves what the garbage collector keeps per message. */
export type Sender = SenderObject | ((outcome: string | Promise<never>) => void);

export function rejectSender(sender: Sender, error: Error): void {
  if (typeof sender === 'function') sender(Promise.reject(error));
  else sender.reject(error);
}

interface SenderObject {
  /** A resend could store the message twice in its transaction, so the send fails instead. */
  readonly isTransactional?: boolean;
  /** Set if the caller has asked for deduplication. It is called instead of `resolve` if the broker drops the message. */
  duplicate?(messageId: string): void;
  resolve(messageId: string): void;
  reject(error: Error): void;
}

export type TaggedSendOptions = SendOptions & { readonly txnId?: string };

export function bytesOf(payload: Payload): Uint8Array {
  if (typeof payload === 'string') return encoder.encode(wellFormed('the payload', payload));
  if (payload instanceof Uint8Array) return payload;
  if (typeof payload !== 'object' || payload === null) {
    throw badArgument(`a payload must be a string, bytes or an object, not ${payload === null ? 'null' : typeof payload}`);
  }
  // Also of another realm, as test runners have them.
  if (ArrayBuffer.isView(payload)) return new Uint8Array(payload.buffer, payload.byteOffset, payload.byteLength);
  return kindOf(payload) === 'ArrayBuffer' ? new Uint8Array(payload as ArrayBuffer) : jsonBytesOf(payload);
}

/** A value as JSON. Of a promise that nobody waited for, of a `Map` or a `Blob` that would be `{}`. */
export function jsonBytesOf(value: unknown, acceptsBigints = false): Uint8Array {
  let text: string | undefined;
  let why = 'it has no JSON representation';
  try {
    text = acceptsBigints ? stringifyExact(value) : JSON.stringify(value);
  } catch (error) {
    why = (error as Error).message;
  }
  const kind = kindOf(value);
  if (text === undefined || (text === '{}' && kind !== 'Object'))
    throw badArgument(`this ${kind} cannot be sent as JSON (${why}): send its contents`);
  return encoder.encode(text);
}

/** As `Object`, `Promise`. */
function kindOf(value: unknown): string {
  return Object.prototype.toString.call(value).slice(8, -1);
}

/** Messages that become one frame, and one answer: the list as JSON with the size of each payload, then the payloads. */
export class MessageBatch {
  /** Payloads, and what goes with them. */
  bytes = 0;
  firstSequenceId = 0;
  readonly senders: Sender[] = [];
  readonly #payloads: Uint8Array[] = [];
  #list = '';
  /** Messages of `#plainSize` bytes without members, which are not in the list yet. */
  #plainCount = 0;
  #plainSize = -1;
  #payloadBytes = 0;
  #lastSequenceId = Number.NaN;

  get isFull(): boolean {
    return this.senders.length >= messagesMax || this.bytes >= frameBytesMax;
  }

  hasRoomFor(bytes: number): boolean {
    return !this.isFull && this.bytes + bytes <= frameBytesMax;
  }

  add(message: { payload: Uint8Array; members: string; sequenceId: number; isOwnSequence: boolean }, sender: Sender): void {
    const { payload, members, sequenceId } = message;
    // Those that follow count on from the one before.
    // The broker routes a message that states its id by that id alone, so a restarted program may batch differently.
    // V8 would run a plain conversion to text for every message, even where the result is unused.
    const own = !message.isOwnSequence && sequenceId === this.#lastSequenceId + 1 ? '' : `,"sequenceId":${JSON.stringify(sequenceId)}`;
    this.#lastSequenceId = sequenceId;
    if (this.senders.length === 0) this.firstSequenceId = sequenceId;
    const size = payload.length;
    // Most are like the one before.
    if (own === '' && members === '' && size === this.#plainSize) this.#plainCount++;
    else {
      this.#listPlain();
      this.#list += `${this.#separator}{"size":${size}${own}${members}}`;
      this.#plainSize = size;
    }
    this.#payloads.push(payload);
    this.#payloadBytes += payload.length;
    this.bytes += bytesWith(payload, members);
    this.senders.push(sender);
  }

  #listPlain(): void {
    if (this.#plainCount > 0) this.#list += `,{"size":${this.#plainSize}}`.repeat(this.#plainCount);
    this.#plainCount = 0;
  }

  get #separator(): string {
    return this.#list === '' ? '[' : ',';
  }

  toFrame(): Uint8Array {
    this.#listPlain();
    const list = encoder.encode(`${this.#list}]`);
    const frame = new Uint8Array(sizeBytes + list.length + this.#payloadBytes);
    new DataView(frame.buffer).setUint32(0, list.length);
    frame.set(list, sizeBytes);
    let at = sizeBytes + list.length;
    for (const payload of this.#payloads) {
      frame.set(payload, at);
      at += payload.length;
    }
    return frame;
  }
}

/** What a message counts for while it waits. */
export function bytesWith(payload: Uint8Array, members: string): number {
  return payload.length + members.length + 64;
}

/** What is said of a message beside its payload, as members of a JSON object that has others before them. */
export function membersOf(options: TaggedSendOptions): string {
  const { key, properties, eventTime, deliverAfterMs, deliverAt, txnId, idempotencyKey } = options;
  const numbered = options.sequenceId === undefined ? '' : ',"needsDeduplication":true';
  if (
    key === undefined &&
    properties === undefined &&
    eventTime === undefined &&
    deliverAfterMs === undefined &&
    deliverAt === undefined &&
    txnId === undefined &&
    idempotencyKey === undefined
  )
    return numbered;
  if (idempotencyKey !== undefined) checkIdempotencyKey(options);
  if (typeof key === 'string') wellFormed('the key', key);
  for (const [name, value] of Object.entries(properties ?? {})) {
    if (typeof value !== 'string') throw badArgument(`property ${name} must be a string: put structured data in the payload`);
    wellFormed('the name of a property', name);
    wellFormed('a property', value);
  }
  if (deliverAfterMs !== undefined && deliverAt !== undefined) throw badArgument('a message takes either deliverAfterMs or deliverAt');
  checkDate('eventTime', eventTime);
  checkDate('deliverAt', deliverAt);
  if (typeof deliverAfterMs === 'number' && !Number.isFinite(deliverAfterMs))
    throw badArgument(`deliverAfterMs must be a number of milliseconds, not ${deliverAfterMs}`);
  const members = JSON.stringify({ key, properties, eventTime, deliverAfterMs, deliverAt: deliverAt?.getTime(), txnId, idempotencyKey });
  return members === '{}' ? numbered : `${numbered},${members.slice(1, -1)}`;
}

function checkIdempotencyKey({ idempotencyKey, sequenceId, txnId }: TaggedSendOptions): void {
  if (typeof idempotencyKey !== 'string' || idempotencyKey === '' || idempotencyKey.length > idempotencyKeyLengthMax)
    throw badArgument(`idempotencyKey must be a string of 1 to ${idempotencyKeyLengthMax} characters`);
  wellFormed('the idempotencyKey', idempotencyKey);
  if (sequenceId !== undefined) throw badArgument('a message takes either an idempotencyKey or a sequenceId');
  if (txnId !== undefined) throw badArgument('a transaction cannot use idempotencyKey: the retry of an aborted send would be dropped');
}

/** JSON would have null for a wrong one, as if it was not there. */
function checkDate(name: string, value: Date | undefined): void {
  if (value !== undefined && !Number.isFinite(value?.getTime?.())) throw badArgument(`${name} must be a valid Date, not ${value}`);
}

/** Why the broker did not store a message. */
export function failureOf({ result, errorMsg }: Answer): ClientError {
  const text = `the message was not stored: ${errorMsg ?? result}`;
  return text.endsWith(terminated) ? new ClientError('REFUSED', text, 412) : new ClientError('SEND_FAILED', text);
}
