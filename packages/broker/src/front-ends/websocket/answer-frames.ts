// The receipts and notices of producers, consumers and readers, as octet texts.
import { type EntryId, type LedgerId, messageIdText, partitionedTopicOf, type TopicName } from '@daybook/proto';
import { jsonText } from '../shared/octet-texts.ts';
import type { PublishRefusal } from './producer-frame.ts';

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

export const gapNotice: string = '{"gap":true}';

export function resetNotice(topic: TopicName, kind: 'reset' | 'redelivering' = 'reset'): string {
  return `{"${kind}":{"topic":${jsonText(partitionedTopicOf(topic).full)},"partition":${topic.partition ?? -1}}}`;
}
