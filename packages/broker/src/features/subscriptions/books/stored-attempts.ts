import type { EntryId, LedgerId, Position } from '@daybook/proto';
import type { MessageRef } from '../../../common/contract/dead-letters.ts';
import type { AttemptsRecord } from '../../../common/contract/jobs.ts';
import { cutReason, refText } from '../../../common/payloads/letter-format.ts';
import type { Cursor } from '../../../storage/managed-ledger-api.ts';
import { PositionMap } from '../base/position-map.ts';

/** The reasons that no consumer has given. docs/reference/dead-letters.md lists them. */
export const ownReasons = {
  none: 'the consumer gave no reason',
  timeout: 'the acknowledgement timeout passed',
  cut: "the consumer's connection was cut",
  aborted: 'its transaction was aborted',
  unknown: 'unknown: an earlier release has handled its last attempt',
  omitted: 'unknown: it could not be stored while the bookies were full or unavailable',
} as const;

/** While a subscription's reasons have so many characters together, new ones are cut short. */
export const reasonsLengthMax = 1_000_000;
const shortReasonLength = 100;
const wholeEntry = -1;

export const recordName = /^(\d+):(\d+)(?::(\d+))?$/;

/** The records of the jobs that have failed or were extended. Each is kept until its message is acknowledged. */
export class StoredAttempts {
  readonly #cursor: Cursor;
  readonly #byEntry: PositionMap<Map<number, AttemptsRecord>> = new PositionMap();
  readonly #removed: (ref: MessageRef, record: AttemptsRecord) => void;
  #reasonsLength: number = 0;

  constructor(cursor: Cursor, removed: (ref: MessageRef, record: AttemptsRecord) => void) {
    this.#cursor = cursor;
    this.#removed = removed;
    for (const [name, value] of cursor.records) {
      const [, ledgerId, entryId, index = wholeEntry] = recordName.exec(name) ?? [];
      if (entryId !== undefined)
        this.#set({ ledgerId: Number(ledgerId) as LedgerId, entryId: Number(entryId) as EntryId }, Number(index), JSON.parse(value));
    }
  }

  get isEmpty(): boolean {
    return this.#byEntry.size === 0;
  }

  /** Whether any message of the entry has a record. */
  has(position: Position): boolean {
    return this.#byEntry.has(position);
  }

  get(ref: MessageRef): AttemptsRecord | undefined {
    return this.#byEntry.size === 0 ? undefined : this.#byEntry.get(ref)?.get(ref.batch?.index ?? wholeEntry);
  }

  /** A message of a batch without a reason of its own has that of its entry. */
  reasonOf(ref: MessageRef): string | undefined {
    return reasonIn(this.get(ref)) ?? reasonIn(this.#byEntry.get(ref)?.get(wholeEntry));
  }

  /** The jobs for which the later messages of their key wait, although that key was not stored. */
  withOmittedKeys(): MessageRef[] {
    const refs: MessageRef[] = [];
    this.forEach((ref, { key, omitted }) => void (key === undefined && omitted?.includes('key') && refs.push(ref)));
    return refs;
  }

  update(ref: MessageRef, change: AttemptsRecord): void {
    const isCut = change.reason !== undefined && this.#reasonsLength >= reasonsLengthMax;
    const record = { ...this.get(ref), ...change, size: ref.batch?.size };
    if ('untilMs' in change) record.isExtended = change.isExtended;
    if (isCut) record.reason = cutReason(change.reason as string, shortReasonLength);
    this.#set(ref, ref.batch?.index ?? wholeEntry, record);
    this.#cursor.setRecord(refText(ref), JSON.stringify(record));
  }

  /** A whole entry precedes its messages. */
  forEach(visit: (ref: MessageRef, record: AttemptsRecord) => void): void {
    this.#byEntry.forEach((position, records) => {
      for (const [index, record] of [...records].sort(([one], [other]) => one - other)) visit(refOf(position, index, record), record);
    });
  }

  forgetMessage(position: Position, index: number): void {
    const records = this.#byEntry.get(position);
    const record = records?.get(index);
    if (records === undefined || record === undefined) return;
    const ref = refOf(position, index, record);
    this.#reasonsLength -= record.reason?.length ?? 0;
    records.delete(index);
    if (records.size === 0) this.#byEntry.delete(position);
    this.#cursor.setRecord(refText(ref), undefined);
    this.#removed(ref, record);
  }

  forget(position: Position): void {
    if (this.#byEntry.size > 0) for (const index of this.#byEntry.get(position)?.keys() ?? []) this.forgetMessage(position, index);
  }

  #set(position: Position, index: number, record: AttemptsRecord): void {
    const records = this.#byEntry.get(position) ?? new Map<number, AttemptsRecord>();
    this.#reasonsLength += (record.reason?.length ?? 0) - (records.get(index)?.reason?.length ?? 0);
    this.#byEntry.set(position, records.set(index, record));
  }
}

function reasonIn(record: AttemptsRecord | undefined): string | undefined {
  return record?.reason ?? (record?.omitted?.includes('reason') ? ownReasons.omitted : undefined);
}

function refOf({ ledgerId, entryId }: Position, index: number, { size = 0 }: AttemptsRecord): MessageRef {
  return index === wholeEntry ? { ledgerId, entryId } : { ledgerId, entryId, batch: { index, size } };
}

/** What a backup keeps. An extension is left out, because its worker does not follow into the restored cluster. */
export function failuresIn({ records }: Cursor): [name: string, record: AttemptsRecord][] {
  return [...records].flatMap(([name, value]) => {
    const { isExtended, untilMs, ...record }: AttemptsRecord = recordName.test(name) ? JSON.parse(value) : {};
    return record.count ? [[name, isExtended ? record : { ...record, untilMs }]] : [];
  });
}
