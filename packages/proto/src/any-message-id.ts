import { protoErrors } from './errors.ts';
import type { Position } from './ids.ts';
import { decodeMessageIdText, positionOf } from './message-id.ts';

/** A stored message as a person names it. Ledger ids are unique in a cluster, so the position also identifies the partition. */
export interface AnyMessageId extends Position {
  /** -1 names the whole entry. Ignore it if the entry is no batch: in the id of a REST publish, that number is the partition. */
  readonly batchIndex: number;
  /** Set if the form names it without doubt. */
  readonly partition?: number;
  /** It names the gap before this message, which need not exist. Scans and pages of history return such cursors. */
  readonly isGap?: boolean;
}

/** For help and error messages. */
export const messageIdForms = 'a message id such as CAcQBTAA, 7:5 or 7:5:0';

const colonForm = /^(@?)(\d{1,16}):(\d{1,16})(?::(-1|\d{1,10})(?=:))?(?::(-1|\d{1,7}))?$/;

/**
 * Reads every form of a message id that Daybook prints: base64, `ledger:entry`, `ledger:entry:batchIndex`, `ledger:entry:partition`,
 * `ledger:entry:partition:batchIndex`, and a cursor, which is the last form after `@`. Undefined for any other text. Runs in browsers.
 */
export function parseAnyMessageId(given: string): AnyMessageId | undefined {
  const text = given.trim().replace(/^(["'])(.*)\1$/, '$2');
  const [, gap, ledger, entry, partition = -1, index = -1] = colonForm.exec(text) ?? [];
  if (ledger !== undefined) {
    const id = { ledgerId: Number(ledger), entryId: Number(entry), batchIndex: Number(index) } as AnyMessageId;
    if (!Number.isSafeInteger(id.ledgerId) || !Number.isSafeInteger(id.entryId)) return undefined;
    return { ...inPartition(id, Number(partition)), ...(gap === '@' && { isGap: true }) };
  }
  try {
    const id = decodeMessageIdText(text);
    const position = positionOf(id);
    return position === undefined || position.entryId < 0
      ? undefined
      : inPartition({ ...position, batchIndex: Math.max(-1, id.batchIndex) }, id.partition);
  } catch (error) {
    if (protoErrors.MESSAGE_ID_MALFORMED.is(error)) return undefined;
    throw error;
  }
}

function inPartition(id: AnyMessageId, partition: number): AnyMessageId {
  return partition < 0 ? id : { ...id, partition };
}

/** `ledger:entry`, or `ledger:entry:batchIndex`. */
export function anyMessageIdText({ ledgerId, entryId, batchIndex }: AnyMessageId): string {
  return `${ledgerId}:${entryId}${batchIndex < 0 ? '' : `:${batchIndex}`}`;
}
