import { isUtf8 } from 'node:buffer';
import { comparePositions, type Position } from '@daybook/proto';
import { type AnyMessageId, parseAnyMessageId } from '@daybook/proto/browser';
import { isoTime } from '../../common/codecs/iso-time.ts';
import type { MessageRef } from '../../common/contract/dead-letters.ts';
import { type JobPage, type JobsRequest, jobKeyLengthMax, type ListedJob } from '../../common/contract/jobs.ts';
import type { ScanCursor } from '../../common/contract/scan.ts';
import type { MessageFilter } from '../../common/filters/message-filter.ts';
import type { UnpackWork } from '../../common/payloads/unpack.ts';
import type { IndexedLog } from '../../features/subscriptions/reading/log-walk.ts';
import { cursorAfter, MessageReader, type ScannedMessage } from '../../features/subscriptions/reading/scanned-messages.ts';
import { beforeAll, type Cursor, justBefore } from '../../storage/managed-ledger-api.ts';
import { lastStable } from '../../storage/visibility.ts';
import { payloadStart } from './scan-formats.ts';

/** What one pass reads, for all partitions together. docs/reference/rest-api.md states these limits. */
const passMax = { messages: 10_000, bytes: 16 * 1024 * 1024 };
const previewBytesMax = 256;

const firstPlace: ScanCursor = cursorAfter(beforeAll);

/** What a listed job has besides its message's contents. */
export type JobFacts = Omit<ListedJob, 'key' | 'publishTime' | 'text' | 'base64' | 'size'>;

export interface Pass {
  /** Ascending. Those before `from` are passed over. */
  readonly entries: readonly Position[];
  readonly from?: ScanCursor | undefined;
  readonly filter?: MessageFilter | undefined;
}

/** Reads the jobs of one partition in passes, each of which has its share of the limits. */
export class JobPages {
  readonly #source: IndexedLog;
  readonly #work: UnpackWork;
  readonly #partitions: number;
  readonly #search: string;
  readonly #searchedId: AnyMessageId | undefined;

  constructor(source: IndexedLog, work: UnpackWork, { partitions, search = '' }: Pick<JobsRequest, 'partitions' | 'search'>) {
    this.#source = source;
    this.#work = work;
    this.#partitions = partitions;
    this.#search = search.toLowerCase();
    this.#searchedId = parseAnyMessageId(search);
  }

  get #messagesMax(): number {
    return Math.ceil(passMax.messages / this.#partitions);
  }

  /** True if an open transaction hides the last entries. */
  get isHeld(): boolean {
    const { log } = this.#source;
    return log.countBetween(lastStable(log), log.lastConfirmed) > 0;
  }

  /** The cursor's first unacknowledged entries from `from` on: one more than a pass can read. */
  unacknowledged(cursor: Cursor, from: ScanCursor = firstPlace, isExcluded?: (entry: Position) => boolean): Position[] {
    const upTo = lastStable(this.#source.log);
    const found: Position[] = [];
    let at = cursor.nextUnacknowledged(justBefore(from));
    while (at !== undefined && comparePositions(at, upTo) <= 0 && found.length <= this.#messagesMax) {
      if (!isExcluded?.(at)) found.push(at);
      at = cursor.nextUnacknowledged(at);
    }
    return found;
  }

  /** Visits messages until `visit` returns false, or a limit is reached. Resolves with where to go on, or with null after the last entry. */
  async read({ entries, from = firstPlace, filter }: Pass, visit: (message: ScannedMessage) => unknown): Promise<ScanCursor | null> {
    const reader = new MessageReader(this.#source, this.#work);
    const left = entries.filter((entry) => comparePositions(entry, from) >= 0);
    const within = left.slice(0, this.#messagesMax);
    let spentAt: ScanCursor | undefined;
    for await (const { messages, cursor } of reader.stepsAt(within, filter, from)) {
      if (spentAt !== undefined) return spentAt;
      for (const message of messages) if (visit(message) === false) return placeOf(message);
      if (reader.cost.messages >= this.#messagesMax || reader.cost.bytes * this.#partitions >= passMax.bytes) spentAt = cursor;
    }
    return within.length < left.length ? cursorAfter(within.at(-1) as Position) : null;
  }

  /** Up to `countMax` jobs that match the search. `factsOf` leaves out the other messages. */
  async page(pass: Pass, countMax: number, factsOf: (message: ScannedMessage) => JobFacts | undefined): Promise<JobPage> {
    const jobs: ListedJob[] = [];
    const places: ScanCursor[] = [];
    const end = await this.read(pass, (message) => {
      const facts = factsOf(message);
      if (facts === undefined || !this.#matches(message, facts)) return true;
      if (jobs.length === countMax) return false;
      jobs.push({ ...facts, ...previewOf(message, previewBytesMax) });
      places.push(placeOf(message));
      return true;
    });
    return { jobs, places, end };
  }

  #matches({ metadata, payload, fault }: ScannedMessage, { id, reason }: JobFacts): boolean {
    if (this.#search === '' || (this.#searchedId !== undefined && isNamedBy(id, this.#searchedId))) return true;
    const has = (text: string | undefined): boolean => text?.toLowerCase().includes(this.#search) === true;
    // A part of an id in base64 means nothing, and would match ordinary words.
    return has(metadata.partitionKey) || has(reason) || (fault === undefined && has(payload.toString()));
  }
}

export function refOf({ position: { ledgerId, entryId }, batchIndex, batchSize }: ScannedMessage): MessageRef {
  return batchIndex < 0 ? { ledgerId, entryId } : { ledgerId, entryId, batch: { index: batchIndex, size: batchSize } };
}

/** Where a pass begins that has this message first. */
export function placeOf({ position: { ledgerId, entryId }, batchIndex }: ScannedMessage): ScanCursor {
  return { ledgerId, entryId, index: Math.max(0, batchIndex) };
}

function isNamedBy(id: string, searched: AnyMessageId): boolean {
  const own = parseAnyMessageId(id);
  if (own === undefined || comparePositions(own, searched) !== 0) return false;
  return own.batchIndex < 0 || searched.batchIndex < 0 || own.batchIndex === searched.batchIndex;
}

/** A job's key and publish time, and up to `bytesMax` of its payload. */
export function previewOf({ metadata, payload, fault }: ScannedMessage, bytesMax: number): Omit<ListedJob, keyof JobFacts> {
  const { partitionKey: key, publishTimeMs } = metadata;
  const described = {
    key: key !== undefined && key.length > jobKeyLengthMax ? `${key.slice(0, jobKeyLengthMax)}…` : key,
    publishTime: isoTime(publishTimeMs),
  };
  if (fault !== undefined && payload.length === 0) return described;
  const start = payloadStart(payload, bytesMax);
  return { ...described, size: payload.length, ...(isUtf8(start) ? { text: start.toString() } : { base64: start.toString('base64') }) };
}
