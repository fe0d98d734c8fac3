import { type BatchedMessage, joinBatch, type StoredMessage } from '@daybook/proto';
import { isPlainBatch } from '../../../common/codecs/decompress.ts';
import { emptiedMessage } from '../../../common/codecs/without-messages.ts';
import type { Work } from '../../../common/contract/work.ts';
import { type MessageFilter, Subject } from '../../../common/filters/message-filter.ts';
import { rebuiltBatch } from '../../../common/payloads/rebuilt-batch.ts';
import { eachMessage, readUnpacked } from '../../../common/payloads/unpack.ts';
import type { StoredEntry } from '../../../storage/managed-ledger-api.ts';
import { indexesExcept } from '../base/batch-indexes.ts';
import { DecodedEntry } from '../base/decoded-entry.ts';

/** What a filter makes of an entry. A list has the indexes of a batch that do not match, while others do. */
export type Verdict = 'all' | 'none' | 'unreadable' | readonly number[];

/** What leaves the broker of a batch that matches in part: nothing, the batch with the other messages emptied, or also one without them. */
export type Redaction = false | 'empty' | 'condense';

export const unreadableBatch = 'a filter cannot be applied to an encrypted or corrupt batch';

/** Bounds what compressed batches grow to in one read. */
const screenedBytesMax = 4 * 1024 * 1024;

/** An entry with a filter's verdict. Unless it is only for acknowledging, its batch has no message that does not match. */
export class ScreenedEntry extends DecodedEntry {
  readonly verdict: Verdict;

  constructor(entry: StoredEntry, verdict: Verdict) {
    super(entry);
    this.verdict = verdict;
  }
}

/** Undefined for a batch that has to be unpacked first. */
export function verdictOn(filter: MessageFilter, entry: DecodedEntry): Verdict | undefined {
  const { message } = entry;
  if (message !== undefined && isPlainBatch(message)) return undefined;
  if (message === undefined || message.metadata.messagesInBatch !== undefined) return 'unreadable';
  return filter.matches(entry.subject) ? 'all' : 'none';
}

/** Judges the first entries, at least one. */
export async function screen(work: Work, filter: MessageFilter, entries: readonly StoredEntry[], redacts: Redaction): Promise<ScreenedEntry[]> {
  const screened: ScreenedEntry[] = [];
  for (let bytes = 0; screened.length < entries.length && bytes < screenedBytesMax;) {
    const entry = new DecodedEntry(entries[screened.length] as StoredEntry);
    const verdict = verdictOn(filter, entry);
    const one = verdict === undefined ? await screenBatch(work, filter, entry, redacts) : new ScreenedEntry(entry, verdict);
    screened.push(one);
    bytes += one.payload.length + (one.condensed?.payload.length ?? 0);
  }
  return screened;
}

async function screenBatch(work: Work, filter: MessageFilter, entry: DecodedEntry, redacts: Redaction): Promise<ScreenedEntry> {
  const stored = entry.message as StoredMessage;
  const hidden: number[] = [];
  let first = undefined as BatchedMessage | undefined;
  const parts = await readUnpacked(work, stored, function* ({ batch } = { message: stored, batch: undefined }) {
    if (batch === undefined) return undefined;
    yield* eachMessage(batch, (message, index) => {
      if (message.metadata.isCompactedOut || !filter.matches(new Subject(message.metadata))) hidden.push(index);
      else first ??= message;
    });
    const kept: Buffer[] = [];
    let hiddenCount = 0;
    if (redacts && hidden.length > 0 && first !== undefined)
      yield* eachMessage(batch, (message, index) => {
        const isHidden = hidden[hiddenCount] === index;
        hiddenCount += Number(isHidden);
        kept.push(isHidden ? emptiedMessage : joinBatch([message]));
      });
    return kept;
  });
  if (parts === undefined || first === undefined) return new ScreenedEntry(entry, parts === undefined ? 'unreadable' : 'none');
  if (parts.length === 0) return new ScreenedEntry(entry, hidden.length === 0 ? 'all' : hidden);
  const screened = new ScreenedEntry({ position: entry.position, payload: await rebuiltBatch(stored, first, parts) }, hidden);
  if (redacts === 'condense') {
    const matching = parts.filter((part) => part !== emptiedMessage);
    screened.condensed = { payload: await rebuiltBatch(stored, first, matching), indexes: indexesExcept(parts.length, hidden) };
  }
  return screened;
}
