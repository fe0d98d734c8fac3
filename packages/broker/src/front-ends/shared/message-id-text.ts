import { batchMessagesMax, decodeMessageIdText, messageIdText, type Position, positionOf, protoErrors } from '@daybook/proto';
import { type AnyMessageId, messageIdForms, parseAnyMessageId } from '@daybook/proto/browser';
import { scanMessageId } from '@daybook/proto/internal';
import type { ScanCursor } from '../../common/contract/scan.ts';
import type { MessageIds } from '../../common/contract/topic.ts';
import { base64Fault } from './strict-base64.ts';

/** A message as a client names it. */
export interface ClientMessageId extends MessageIds {
  /** Absent for a plain topic. */
  readonly partition?: number;
  /** Set for an id in numbers, which lacks the size of its batch and perhaps its partition. See `completeIds`. */
  readonly written?: AnyMessageId;
}

/** A message id of a client (usually base64 of Pulsar's `MessageIdData`) narrowed to what can be stored here. */
export type ParsedMessageId =
  | { kind: 'position'; position: ClientMessageId }
  /** Before everything (-1, -1). */
  | { kind: 'earliest' }
  /** Beyond everything that can exist here (2^63-1, and any ledger from 2^53). */
  | { kind: 'latest' };

/** The place a message id names, or why it cannot be read. */
export function parseMessageId(text: string): ParsedMessageId | { kind: 'malformed'; fault: string } {
  if (text.includes(':')) {
    const written = parseAnyMessageId(text);
    if (written === undefined) return { kind: 'malformed', fault: `expected ${messageIdForms}` };
    return { kind: 'position', position: { ...idOf(written, written.partition ?? -1, written.batchIndex), written } };
  }
  const fault = base64Fault(text);
  if (fault !== undefined) return { kind: 'malformed', fault };
  try {
    const id = decodeMessageIdText(text);
    const position = positionOf(id);
    const { partition, batchIndex, batchSize } = id;
    if (position !== undefined) return { kind: 'position', position: idOf(position, partition, batchIndex, batchSize) };
    return { kind: id.ledgerId < 0n ? 'earliest' : 'latest' };
  } catch (error) {
    if (protoErrors.MESSAGE_ID_MALFORMED.is(error)) return { kind: 'malformed', fault: error.message };
    throw error;
  }
}

function idOf({ ledgerId, entryId }: Position, partition: number, batchIndex: number, size = 0): ClientMessageId {
  if (batchIndex < 0) return partition < 0 ? { ledgerId, entryId } : { ledgerId, entryId, partition };
  const batchIndexes = [batchIndex];
  const batchSize = Math.min(size, batchMessagesMax);
  return partition < 0 ? { ledgerId, entryId, batchIndexes, batchSize } : { ledgerId, entryId, batchIndexes, batchSize, partition };
}

/** The fast path for an id as this broker prints it. Undefined leaves the decision to {@link parseMessageId}. */
export function scanClientMessageId(frame: Buffer, from: number, to: number): ClientMessageId | undefined {
  const id = scanMessageId(frame, from, to);
  return id && idOf(id, id.partition, id.batchIndex, id.batchSize);
}

export function idText({ ledgerId, entryId, batchIndexes: [batchIndex = -1] = [], batchSize = 0 }: MessageIds, partition: number): string {
  return messageIdText(ledgerId, entryId, partition, batchIndex, batchSize);
}

export function cursorText({ ledgerId, entryId, index }: ScanCursor, partition: number): string {
  return `@${ledgerId}:${entryId}:${partition}:${index}`;
}
