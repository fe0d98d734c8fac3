import { type EntryId, type KeyValue, type LedgerId, messageIdText, partitionedTopicOf, type TopicName } from '@daybook/proto';
import { isoTime } from '../../common/codecs/iso-time.js';
import type { DeliveredMessage } from '../routing/delivery/delivery-writer.js';
import { encryptionContext } from '../shared/encryption.js';
import type { PublishRefusal } from './producer-frame.js';

/**
 * Frames to clients. All texts here are "octet texts": one character per byte of UTF-8, so that a whole turn's frames can be joined as text and written
 * with the cheap latin1 encoding.
 */

// biome-ignore lint/suspicious/noControlCharactersInRegex: everything in ASCII.
const ascii = /^[\x00-\x7f]*$/;

export function octets(text: string): string {
  return ascii.test(text) ? text : Buffer.from(text, 'utf8').toString('latin1');
}

/** A JSON text as octets. */
export function jsonText(text: string): string {
  return octets(JSON.stringify(text));
}

const plain = /^[A-Za-z0-9_.:+/= -]*$/;

/** As {@link jsonText}; cheap for what contexts mostly are. */
function jsonContext(context: string): string {
  return plain.test(context) ? `"${context}"` : jsonText(context);
}

/** In the answer to a single message Pulsar has these two, whatever happened; among the answers to a list they would be a third of the bytes. */
const constantMembers = ',"errorCode":0,"schemaVersion":0}';

const duplicateMember = ',"duplicate":true';

/** The answer to a stored message; `partition` is -1 for none. */
export function storedAnswer(ledgerId: LedgerId, entryId: EntryId, partition: number, context: string | undefined): string {
  const id = messageIdText(ledgerId, entryId, partition, -1, 0);
  const end = entryId < 0 ? duplicateMember + constantMembers : constantMembers;
  if (context === undefined) return `{"result":"ok","messageId":"${id}"${end}`;
  return `{"result":"ok","messageId":"${id}","context":${jsonContext(context)}${end}`;
}

/** The answer to a message that repeats an idempotency key. */
export function repeatedAnswer(originalId: string, context: string | undefined): string {
  return listedStoredAnswer(originalId, context, true).slice(0, -1) + constantMembers;
}

export function withOriginalId(answer: string, originalId: string): string {
  return `${answer.slice(0, -1)},"originalId":"${originalId}"}`;
}

export function errorAnswer(refusal: PublishRefusal): string {
  return listedErrorAnswer(refusal).slice(0, -1) + constantMembers;
}

/** The same for a message of a list. */
export function listedStoredAnswer(messageId: string, context: string | undefined, isDuplicate = false): string {
  const echoed = context === undefined ? '' : `,"context":${jsonContext(context)}`;
  return `{"result":"ok","messageId":"${messageId}"${echoed}${isDuplicate ? duplicateMember : ''}}`;
}

/** For `count` consecutive messages of a list, whose ids differ from the first only in the batch index. */
export function batchStoredAnswer(firstMessageId: string, count: number): string {
  return `{"result":"ok","messageId":"${firstMessageId}","count":${count}}`;
}

export function listedErrorAnswer({ code, text, context }: PublishRefusal): string {
  const echoed = context === undefined ? '' : `,"context":${jsonContext(context)}`;
  return `{"result":"send-error:${code}","errorMsg":${jsonText(text)}${echoed}}`;
}

export function endOfTopicAnswer(isEnd: boolean): string {
  return isEnd ? '{"endOfTopic":true}' : '{"endOfTopic":false}';
}

/** Whether a reader has all messages that were there when it began. */
export function caughtUpAnswer(isCaughtUp: boolean): string {
  return isCaughtUp ? '{"caughtUp":true}' : '{"caughtUp":false}';
}

/** `place`: with which another reader begins there. */
export function startAnswer(place: string): string {
  return `{"start":"${place}"}`;
}

/** `hasGap`: messages from the target on have been deleted. */
export function seekAnswer(hasGap: boolean): string {
  return hasGap ? '{"seek":"done","gap":true}' : '{"seek":"done"}';
}

/** The order of the members is Pulsar's; `payload` is the second one, with its name. */
export function deliveryText(message: DeliveredMessage, payload: string): string {
  const { messageId, properties, publishTimeMs, redeliveryCount, eventTimeMs, partitionKey, metadata } = message;
  let text = `{"messageId":"${messageId}",${payload},"properties":${propertiesText(properties)},"publishTime":"${isoTime(publishTimeMs)}","redeliveryCount":${redeliveryCount}`;
  if (eventTimeMs !== 0) text += `,"eventTime":"${isoTime(eventTimeMs)}"`;
  if (metadata.encryptionKeys.length > 0) text += `,"encryptionContext":${octets(JSON.stringify(encryptionContext(metadata)))}`;
  if (partitionKey !== undefined) text += `,"key":${jsonText(partitionKey)}`;
  if (metadata.schemaVersion?.length === 8) text += `,"schemaVersion":${Buffer.from(metadata.schemaVersion).readBigInt64BE()}`;
  return `${text}}`;
}

function propertiesText(properties: readonly KeyValue[]): string {
  if (properties.length === 0) return '{}';
  return `{${properties.map(({ key, value }) => `${jsonText(key)}:${jsonText(value)}`).join(',')}}`;
}

export function originNotice(origin: string, isChanged: boolean): string {
  return `{"origin":"${origin}","isReset":${isChanged}}`;
}

/** Follows the origins of all topics that the client is attached to at first. */
export function attachedNotice(isReset: boolean): string {
  return `{"attached":true,"isReset":${isReset}}`;
}

export const gapNotice: string = '{"gap":true}';

export function positionNotice(messageId: string): string {
  return `{"passed":"${messageId}"}`;
}

export function resetNotice(topic: TopicName, kind: 'reset' | 'redelivering' = 'reset'): string {
  return `{"${kind}":{"topic":${jsonText(partitionedTopicOf(topic).full)},"partition":${topic.partition ?? -1}}}`;
}
