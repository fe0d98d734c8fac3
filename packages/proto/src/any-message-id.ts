import { protoErrors } from './errors.js';
import type { Position } from './ids.js';
import { decodeMessageIdText, positionOf } from './message-id.js';

/** A stored message as a person names it. Ledger ids are unique in a cluster, so the position also identifies the partition. */
export interface AnyMessageId extends Position {
  /** -1 names the whole entry. Ignore it if the entry is no batch: in the id of a REST publish, that number is the partition. */
  readonly batchIndex: number;
}

/** For help and error messages. */
export const messageIdForms = 'a message id such as CAcQBTAA, 7:5 or 7:5:0';

const colonForm = /^(\d{1,16}):(\d{1,16})(?::(?:-1|\d{1,10})(?=:))?(?::(-1|\d{1,7}))?$/;

/**
 * Reads every form of a message id that Daybook prints: base64, `ledger:entry`, `ledger:entry:batchIndex` and
 * `ledger:entry:partition`, and also Pulsar's `ledger:entry:partition:batchIndex`. Undefined for any other text. Runs in browsers.
 */
export function parseAnyMessageId(given: string): AnyMessageId | undefined {
  const text = given.trim().replace(/^(["'])(.*)\1$/, '$2');
  const [, ledger, entry, index = -1] = colonForm.exec(text) ?? [];
  if (ledger !== undefined) {
    const id = { ledgerId: Number(ledger), entryId: Number(entry), batchIndex: Number(index) } as AnyMessageId;
    return Number.isSafeInteger(id.ledgerId) && Number.isSafeInteger(id.entryId) ? id : undefined;
  }
  try {
    const id = decodeMessageIdText(text);
    const position = positionOf(id);
    return position === undefined || position.entryId < 0 ? undefined : { ...position, batchIndex: Math.max(-1, id.batchIndex) };
  } catch (error) {
    if (protoErrors.MESSAGE_ID_MALFORMED.is(error)) return undefined;
    throw error;
  }
}

/** `ledger:entry`, or `ledger:entry:batchIndex`. */
export function anyMessageIdText({ ledgerId, entryId, batchIndex }: AnyMessageId): string {
  return `${ledgerId}:${entryId}${batchIndex < 0 ? '' : `:${batchIndex}`}`;
}
