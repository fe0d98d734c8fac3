import { JsonSyntaxError, type LiteralJson, messageMetadataBytesMax, NumberText, parseLiteralJson, unescapedText } from '@daybook/proto';
import { parseOffsetTime } from '../../common/codecs/iso-time.ts';
import { idempotencyProperty } from '../../common/contract/idempotency.ts';
import { schemaVersionBytes } from '../../common/contract/schemas.ts';
import { smallMessageBytes } from '../../common/memory/message-memory.ts';
import { PublishRequest } from '../shared/entry-codec.ts';
import { base64Fault, decodeBase64, paddingOf } from '../shared/strict-base64.ts';

/** Pulsar's codes in `send-error:<code>`: 3 the frame cannot be read, 7 a value in it is wrong, 8 anything else. */
export type SendErrorCode = 3 | 7 | 8;

export interface PublishRefusal {
  code: SendErrorCode;
  text: string;
  /** Undefined: none given, or not readable. */
  context: string | undefined;
}

/**
 * Reads a producer's frame into `request`, or says why it is refused. Canonical frames (`{"payload":"...","context":"..."}`, what clients send by the
 * thousand) are read by a byte scan; everything else, and every doubt, goes through {@link readProducerFrameStrictly}. Both agree (tested).
 */
export function readProducerFrame(frame: Buffer, nowMs: number, request: PublishRequest): PublishRefusal | undefined {
  return scanCanonicalFrame(frame, request) ? undefined : readProducerFrameStrictly(frame, nowMs, request);
}

const quote = 0x22;
const head = Buffer.from('{"payload":"');
const middle = Buffer.from('","context":"');

/** False when the frame is not canonical, or its payload is not base64. */
function scanCanonicalFrame(frame: Buffer, request: PublishRequest): boolean {
  if (!startsWith(frame, head, 0)) return false;
  const end = frame.indexOf(quote, head.length);
  if (end < 0) return false;
  let context: string | undefined;
  if (frame.length === end + 2 && frame[end + 1] === 0x7d) context = undefined;
  else {
    if (!startsWith(frame, middle, end)) return false;
    const from = end + middle.length;
    const to = frame.length - 2;
    if (to < from || frame[to] !== quote || frame[to + 1] !== 0x7d || !isPlainAscii(frame, from, to)) return false;
    context = frame.toString('latin1', from, to);
  }
  const to = head.length + unpaddedLength(frame, head.length, end);
  const payload = decodeBase64(to - head.length > smallMessageBytes ? frame.subarray(head.length, to) : frame.toString('latin1', head.length, to));
  if (payload === undefined) return false;
  request.clear();
  request.context = context;
  request.payload = payload;
  return true;
}

/** Length of the base64 between two positions without its padding; -1 (which no text has) when the padding is not right. */
function unpaddedLength(frame: Buffer, from: number, to: number): number {
  if (to === from || frame[to - 1] !== 0x3d) return to - from;
  if (((to - from) & 3) !== 0) return 1;
  return frame[to - 2] === 0x3d ? to - from - 2 : to - from - 1;
}

function startsWith(frame: Buffer, part: Buffer, at: number): boolean {
  if (frame.length < at + part.length) return false;
  for (let i = 0; i < part.length; i++) if (frame[at + i] !== part[i]) return false;
  return true;
}

/** No quote, backslash, control character or byte beyond ASCII: the JSON text is the text itself. */
function isPlainAscii(frame: Buffer, from: number, to: number): boolean {
  for (let i = from; i < to; i++) {
    const byte = frame[i] as number;
    if (byte < 0x20 || byte > 0x7e || byte === quote || byte === 0x5c) return false;
  }
  return true;
}

/** Thrown inside the strict reader; never leaves it. */
class Refused extends Error {
  readonly refusal: PublishRefusal;
  constructor(code: 3 | 7 | 8, text: string, context: string | undefined) {
    super(text);
    this.refusal = { code, text, context };
  }
}

export function readProducerFrameStrictly(frame: Buffer, nowMs: number, request: PublishRequest): PublishRefusal | undefined {
  request.clear();
  try {
    const { members, payload } = membersOf(frame);
    fill(members, payload, nowMs, request);
    return undefined;
  } catch (error) {
    if (error instanceof Refused) return error.refusal;
    if (error instanceof JsonSyntaxError) {
      return { code: 3, text: `Failed to de-serialize from JSON: ${error.message}`, context: contextAtEnd(frame) };
    }
    throw error;
  }
}

/** One message of a list, with the base64 text of its payload. */
export function readListedMessage(
  members: Map<string, LiteralJson>,
  payload: LiteralJson | undefined,
  nowMs: number,
): PublishRequest | PublishRefusal {
  const request = new PublishRequest();
  try {
    fill(members, payload, nowMs, request);
    // In Pulsar's own frames these two mean nothing.
    request.ownSequenceId = long(members, 'sequenceId');
    request.needsDeduplication = bool(members, 'needsDeduplication');
    const schemaVersion = long(members, 'schemaVersion');
    if (schemaVersion !== undefined) request.schemaVersion = schemaVersionBytes(schemaVersion);
    return request;
  } catch (error) {
    if (error instanceof Refused) return error.refusal;
    if (error instanceof JsonSyntaxError) return { code: 3, text: error.message, context: undefined };
    throw error;
  }
}

/** JSON can escape half a surrogate pair, which would be stored as another character. */
export function textFault({ partitionKey, idempotencyKey, properties, replicateTo }: PublishRequest): string | undefined {
  let isWellFormed = partitionKey?.isWellFormed() !== false && idempotencyKey?.isWellFormed() !== false;
  for (const name in properties) isWellFormed &&= name.isWellFormed() && properties[name]?.isWellFormed() !== false;
  isWellFormed &&= replicateTo?.every((cluster) => cluster.isWellFormed()) !== false;
  return isWellFormed ? undefined : 'A key, property or cluster name contains half a surrogate pair: send well-formed Unicode';
}

/** The context of a message that cannot be read as a whole: known when it comes last in the frame, as Daybook's client has it. */
export function contextAtEnd(frame: Buffer): string | undefined {
  return /,"context":"([^"\\]*)"\}$/.exec(frame.toString('utf8', Math.max(0, frame.length - 1024)))?.[1];
}

/** The JSON values of one frame. A message with the most properties fits. */
export const frameValuesMax = 40_000;
const largeFrameBytes = 1024 * 1024;
/** A payload fills a frame if no more than this is left. */
const restBytesMax = 4 * messageMetadataBytesMax;

/** A payload that fills a large frame is decoded from its bytes, without passing through the JSON parser. */
function membersOf(frame: Buffer): { members: Map<string, LiteralJson>; payload: LiteralJson | Buffer | undefined } {
  const found = frame.length < largeFrameBytes ? undefined : largePayload(frame);
  const parseWith = (placeholder: string): Map<string, LiteralJson> | undefined => {
    const parsed = found && parseMembers(frame.toString('utf8', 0, found.start) + placeholder + frame.toString('utf8', found.end));
    return parsed?.get('payload') === placeholder ? parsed : undefined;
  };
  // The real payload may equal one placeholder, but not two.
  const members = parseWith('*') && parseWith('#');
  if (found === undefined || members === undefined) {
    const all = parseMembers(frame.toString('utf8'));
    return { members: all, payload: all.get('payload') };
  }
  const payload = frame.subarray(found.start, found.end);
  return { members, payload: payload.includes('\\') ? unescapedText(payload.toString('latin1')) : payload };
}

/** The text that follows a name `payload` and fills nearly all of the frame. A property may have that name, too. */
function largePayload(frame: Buffer): { start: number; end: number } | undefined {
  let end = 0;
  for (let tries = 0; tries < 100; tries++) {
    const name = frame.indexOf('"payload"', end);
    if (name < 0) return undefined;
    const start = name + (/^"payload"\s*:\s*"?/.exec(frame.toString('latin1', name, name + 100))?.[0].length ?? 0);
    end = frame.indexOf(quote, start);
    if (end < 0) return undefined;
    // After a backslash, the quote may be part of the text.
    if (end - start >= frame.length - restBytesMax && frame[start - 1] === quote && frame[end - 1] !== 0x5c) return { start, end };
  }
  return undefined;
}

function parseMembers(text: string): Map<string, LiteralJson> {
  const value = parseLiteralJson(text, frameValuesMax);
  if (!(value instanceof Map)) throw new JsonSyntaxError(`a message must be a JSON object, not ${kindOf(value)}`);
  return value;
}

/** First everything that is of the wrong type (3, as where Pulsar's parser fails), then what has a wrong value (7). */
function fill(members: Map<string, LiteralJson>, payload: LiteralJson | Buffer | undefined, nowMs: number, request: PublishRequest): void {
  const context = scalarText(members, 'context');
  scalar(members, 'payload');
  const properties = propertiesOf(members.get('properties'));
  request.partitionKey = scalarText(members, 'key');
  request.transaction = scalarText(members, 'txnId');
  request.idempotencyKey = scalarText(members, 'idempotencyKey');
  request.replicateTo = replicateToOf(members.get('replicationClusters'));
  const eventTime = scalarText(members, 'eventTime');
  const deliverAtMs = long(members, 'deliverAt') ?? 0n;
  const deliverAfterMs = long(members, 'deliverAfterMs') ?? 0n;
  for (const name of ['sequenceId', 'schemaVersion']) long(members, name);
  for (const name of ['keySchema', 'valueSchema']) scalarText(members, name);
  const parameter = scalarText(members, 'encryptionParam');
  const compression = scalarText(members, 'compressionType');
  const size = long(members, 'uncompressedMessageSize');
  if (parameter !== undefined || compression !== undefined || size !== undefined) {
    request.encryption = { parameter, compression, uncompressedBytes: size === undefined ? undefined : Number(BigInt.asUintN(31, size)) };
  }
  if (bool(members, 'disableReplication')) request.replicateTo = ['__local__'];

  request.context = context;
  fillPayload(payload, request);
  const record = Object.create(null) as Record<string, string>;
  for (const [name, value] of properties) {
    if (value === null) throw new Refused(7, `The property ${JSON.stringify(name)} has no value: null is not allowed`, context);
    if (name === idempotencyProperty) request.idempotencyKey ??= value;
    else record[name] = value;
  }
  request.properties = record;
  if (eventTime !== undefined) {
    const eventTimeMs = parseOffsetTime(eventTime);
    if (eventTimeMs === undefined)
      throw new Refused(7, `Text '${eventTime}' is not a time with an offset, such as 2026-01-31T12:00:00.5+02:00`, context);
    // 0 stands for none.
    if (eventTimeMs !== 0) request.eventTimeMs = eventTimeMs;
  }
  const dueMs = deliverAfterMs > 0n ? BigInt.asIntN(64, BigInt(nowMs) + deliverAfterMs) : deliverAtMs;
  if (deliverAfterMs > 0n || deliverAtMs > 0n) request.deliverAtMs = Number(dueMs);
}

function fillPayload(payload: LiteralJson | Buffer | undefined, request: PublishRequest): void {
  const { context } = request;
  if (payload === undefined || payload === null)
    throw new Refused(7, 'The payload is missing: send a base64 string, or "" for an empty payload', context);
  if (typeof payload !== 'string' && !Buffer.isBuffer(payload)) {
    throw new Refused(7, `Invalid Base64 message-payload error=a string was expected, not ${kindOf(payload)}`, context);
  }
  const length = payload.length - paddingOf(typeof payload === 'string' ? payload : payload.toString('latin1', payload.length - 2));
  const isPaddingRight = length === payload.length || (payload.length & 3) === 0;
  const decoded = isPaddingRight ? decodeBase64(typeof payload === 'string' ? payload.slice(0, length) : payload.subarray(0, length)) : undefined;
  if (decoded === undefined) throw new Refused(7, `Invalid Base64 message-payload error=${base64Fault(payload.toString('latin1'))}`, context);
  request.payload = decoded;
}

function wrongType(name: string, wanted: string, value: LiteralJson): JsonSyntaxError {
  return new JsonSyntaxError(`"${name}" must be ${wanted}, not ${kindOf(value)}`);
}

function kindOf(value: LiteralJson): string {
  if (value === null) return 'null';
  if (value instanceof Map) return 'an object';
  if (Array.isArray(value)) return 'an array';
  if (value instanceof NumberText) return `the number ${value.text.slice(0, 30)}`;
  return typeof value === 'string' ? 'a string' : String(value);
}

function scalar(members: Map<string, LiteralJson>, name: string): LiteralJson | undefined {
  const value = members.get(name);
  if (value instanceof Map || Array.isArray(value)) throw wrongType(name, 'a string', value);
  return value;
}

/** Numbers and booleans count as the text they were spelt with; null is none. */
function scalarText(members: Map<string, LiteralJson>, name: string): string | undefined {
  return textOf(scalar(members, name) ?? null, name) ?? undefined;
}

function textOf(value: LiteralJson, name: string): string | null {
  if (value === null || typeof value === 'string') return value;
  if (value instanceof NumberText) return value.text;
  if (typeof value === 'boolean') return String(value);
  throw wrongType(name, 'a string', value);
}

function propertiesOf(value: LiteralJson | undefined): [string, string | null][] {
  if (value === undefined || value === null) return [];
  if (!(value instanceof Map)) throw wrongType('properties', 'an object of strings', value);
  return Array.from(value, ([name, item]) => [name, textOf(item, `properties.${name}`)]);
}

function replicateToOf(value: LiteralJson | undefined): string[] {
  if (value === undefined || value === null) return [];
  if (!Array.isArray(value)) throw wrongType('replicationClusters', 'an array of strings', value);
  return value.map((item) => textOf(item, 'replicationClusters') ?? 'null');
}

const integer = /^\s*[+-]?\d{1,30}\s*$/;

/** A 64-bit number, also as a text; a fraction is cut off, null is 0. */
function long(members: Map<string, LiteralJson>, name: string): bigint | undefined {
  const value = members.get(name);
  if (value === undefined || value === null) return undefined;
  let number: bigint;
  if (value instanceof NumberText) number = integer.test(value.text) ? BigInt(value.text) : truncated(name, value);
  else if (typeof value === 'string' && integer.test(value)) number = BigInt(value.trim().replace(/^\+/, ''));
  else if (value === '') return undefined;
  else throw wrongType(name, 'a whole number', value);
  if (BigInt.asIntN(64, number) !== number) throw new JsonSyntaxError(`"${name}" is beyond 64 bits`);
  return number;
}

function truncated(name: string, value: NumberText): bigint {
  const number = Number(value.text);
  if (!Number.isFinite(number) || Math.abs(number) > 2 ** 63) throw wrongType(name, 'a whole number', value);
  return BigInt(Math.trunc(number));
}

function bool(members: Map<string, LiteralJson>, name: string): boolean {
  const value = members.get(name);
  const isBool = value === undefined || value === null || typeof value === 'boolean' || value instanceof NumberText;
  if (!isBool && !(typeof value === 'string' && /^(true|false|True|False|TRUE|FALSE|)$/.test(value))) throw wrongType(name, 'a boolean', value);
  return value instanceof NumberText ? Number(value.text) !== 0 : value === true || (typeof value === 'string' && /^true$/i.test(value));
}
