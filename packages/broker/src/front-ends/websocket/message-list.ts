import { isUtf8 } from 'node:buffer';
import { JsonSyntaxError, type LiteralJson, NumberText, parseLiteralJson } from '@daybook/proto';
import { jsonShapeFault } from '@daybook/runtime/internal';
import { PublishRequest } from '../shared/entry-codec.ts';
import { frameValuesMax, type PublishRefusal, readListedMessage } from './producer-frame.ts';

/** A message of a list, or why this one is refused. */
export type ListedMessage = PublishRequest | PublishRefusal;

/** Reading more messages at once would hold the event loop. */
export const messagesMax = 5_000;
const sizeBytes = 4;
const openBracket = 0x5b;

/** Whether a text frame holds a list of messages and not a single one. */
export function isMessageList(frame: Buffer): boolean {
  return frame[0] === openBracket;
}

/** `[{"payload":"...", ...}, ...]`: members as in a frame with one message. The result is good for longer than the frame. */
export function readTextList(frame: Buffer, nowMs: number): readonly ListedMessage[] | PublishRefusal {
  let list: LiteralJson;
  try {
    list = parseLiteralJson(frame.toString('utf8'), frameValuesMax);
  } catch (error) {
    if (error instanceof JsonSyntaxError) return unreadable(error.message);
    throw error;
  }
  const messages = list as Map<string, LiteralJson>[];
  if (messages.length === 0 || !messages.every((message) => message instanceof Map))
    return unreadable('a list of messages must contain only JSON objects, and at least one');
  if (messages.length > messagesMax) return unreadable(`a frame is limited to ${messagesMax} messages`);
  return messages.map((members) => {
    const message = readListedMessage(members, members.get('payload'), nowMs);
    // What was decoded is overwritten with the next one.
    if (message instanceof PublishRequest) message.payload = Uint8Array.from(message.payload);
    return message;
  });
}

/**
 * | size | |
 * |---|---|
 * | 4 | size of the list |
 * | n | the list as JSON: members as in text frames, but `size` in place of `payload` |
 * | rest | all payloads, one after another |
 *
 * The payloads are views into the frame.
 */
export function readBinaryList(frame: Buffer, nowMs: number): readonly ListedMessage[] | PublishRefusal {
  const listEnd = frame.length < sizeBytes ? Number.POSITIVE_INFINITY : sizeBytes + frame.readUInt32BE(0);
  if (listEnd > frame.length) return unreadable('a binary frame must start with the size of its list of messages, in 4 bytes, big-endian');
  const list = listOf(frame.subarray(sizeBytes, listEnd));
  if (!Array.isArray(list)) return unreadable(list);
  const messages: ListedMessage[] = [];
  // Views of a plain array are cheaper than those of a Buffer.
  const bytes = new Uint8Array(frame.buffer, frame.byteOffset, frame.length);
  let exactList: LiteralJson[] | undefined;
  const exactMembers = (): LiteralJson => {
    exactList ??= parseLiteralJson(frame.toString('utf8', sizeBytes, listEnd), frameValuesMax) as LiteralJson[];
    return exactList[messages.length] as LiteralJson;
  };
  let at = listEnd;
  for (const members of list as unknown[]) {
    const size = (members as { size?: unknown } | null)?.size;
    if (typeof size !== 'number' || !Number.isInteger(size) || size < 0)
      return unreadable('each message of a binary frame requires the "size" of its payload');
    try {
      messages.push(messageOf(members as object, bytes.subarray(at, at + size), nowMs, exactMembers));
    } catch (error) {
      if (error instanceof JsonSyntaxError) return unreadable(error.message);
      throw error;
    }
    at += size;
  }
  if (at !== frame.length) return unreadable(`the payload sizes add up to ${at - listEnd} bytes, but ${frame.length - listEnd} were received`);
  return messages;
}

/** A text says what is wrong. */
function listOf(json: Buffer): unknown[] | string {
  if (!isUtf8(json)) return 'the list of messages is not valid UTF-8';
  if (json.length > 2 * frameValuesMax && jsonShapeFault(json, { valuesCount: frameValuesMax }) !== undefined)
    return `the list of a binary frame is limited to ${frameValuesMax} values: send several frames`;
  let list: unknown;
  try {
    list = JSON.parse(json.toString('utf8'));
  } catch (error) {
    return `the list of messages is not valid JSON: ${(error as Error).message}`;
  }
  if (!Array.isArray(list) || list.length === 0) return 'a binary frame requires a list of at least one message';
  return list.length > messagesMax ? `a frame is limited to ${messagesMax} messages` : list;
}

/** Most messages are a payload with perhaps a key; everything else is read as in text frames. */
function messageOf(members: object, payload: Uint8Array, nowMs: number, exactMembers: () => LiteralJson): ListedMessage {
  let key: string | undefined;
  let sequenceId: number | undefined;
  let needsDeduplication = false;
  let isPlain = true;
  for (const name in members) {
    if (name === 'key') key = (members as { key: string }).key;
    else if (name === 'sequenceId') sequenceId = (members as { sequenceId: number }).sequenceId;
    else if (name === 'needsDeduplication' && (members as Record<string, unknown>)[name] === true) needsDeduplication = true;
    else if (name !== 'size') isPlain = false;
  }
  const isNumbered = sequenceId === undefined || Number.isSafeInteger(sequenceId);
  if (isPlain && isNumbered && (key === undefined || (typeof key === 'string' && key.length < 256))) {
    const message = new PublishRequest();
    message.partitionKey = key;
    message.needsDeduplication = needsDeduplication;
    if (sequenceId !== undefined) message.ownSequenceId = BigInt(sequenceId);
    message.payload = payload;
    return message;
  }
  const message = readListedMessage((mayBeRounded(members, 3) ? exactMembers() : literal(members, 3)) as Map<string, LiteralJson>, '', nowMs);
  if (message instanceof PublishRequest) message.payload = payload;
  return message;
}

/** `JSON.parse` rounds 64-bit integers, so deduplication would drop messages with different sequence ids. */
function mayBeRounded(value: unknown, depth: number): boolean {
  if (typeof value === 'number') return !Number.isSafeInteger(value);
  return typeof value === 'object' && value !== null && depth > 0 && Object.values(value).some((item) => mayBeRounded(item, depth - 1));
}

/** No member of a message is nested deeper than its properties, so deeper values are cut off. */
function literal(value: unknown, depth: number): LiteralJson {
  if (typeof value === 'number') return new NumberText(String(value));
  if (typeof value !== 'object' || value === null) return value as string | boolean | null;
  if (depth === 0) return null;
  if (Array.isArray(value)) return value.map((item) => literal(item, depth - 1));
  return new Map(Object.entries(value).map(([name, item]) => [name, literal(item, depth - 1)]));
}

function unreadable(text: string): PublishRefusal {
  return { code: 3, text: `Failed to de-serialize from JSON: ${text}`, context: undefined };
}
