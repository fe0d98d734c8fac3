import type { EntryId, LedgerId } from '@daybook/proto';
import type { MessageRef } from '../../../common/contract/dead-letters.ts';
import type { AttemptsRecord } from '../../../common/contract/jobs.ts';
import { cutReason, refText } from '../../../common/payloads/letter-format.ts';
import type { Cursor } from '../../../storage/managed-ledger-api.ts';
import type { Job } from './job.ts';

/** The reasons that no consumer has given. docs/reference/dead-letters.md lists them. */
export const ownReasons = {
  none: 'the consumer gave no reason',
  timeout: 'the acknowledgement timeout passed',
  crash: "the consumer's connection was cut",
  aborted: 'its transaction was aborted',
  unknown: 'unknown: an earlier release has handled its last attempt',
  omitted: 'unknown: it could not be stored while the bookies were full or unavailable',
} as const;

/** While a subscription's reasons have so many characters together, new ones are cut short. */
export const reasonsLengthMax = 1_000_000;
const shortReasonLength = 100;

export const recordName = /^(\d+):(\d+)(?::(\d+))?$/;

/** Keeps the records of jobs in their subscription's cursor. A job that succeeds at its first try has none. */
export class JobRecords {
  readonly #cursor: Cursor;
  #reasonsLength: number = 0;

  constructor(cursor: Cursor) {
    this.#cursor = cursor;
  }

  /** Those of the previous owner. A whole entry precedes its messages. */
  load(): [MessageRef, AttemptsRecord][] {
    const loaded: [MessageRef, AttemptsRecord][] = [];
    for (const [name, value] of this.#cursor.records) {
      const [, ledgerId, entryId, index] = recordName.exec(name) ?? [];
      if (entryId === undefined) continue;
      const record: AttemptsRecord = JSON.parse(value);
      const batch = index === undefined ? undefined : { index: Number(index), size: record.size ?? 0 };
      loaded.push([{ ledgerId: Number(ledgerId) as LedgerId, entryId: Number(entryId) as EntryId, ...(batch && { batch }) }, record]);
      this.#reasonsLength += record.reason?.length ?? 0;
    }
    return loaded.sort(([one], [other]) => Number(one.batch !== undefined) - Number(other.batch !== undefined));
  }

  update(job: Job, change: AttemptsRecord): void {
    const record = { ...job.record, ...change, size: job.ref.batch?.size };
    if ('untilMs' in change) record.isExtended = change.isExtended;
    if (change.reason !== undefined && this.#reasonsLength >= reasonsLengthMax) record.reason = cutReason(change.reason, shortReasonLength);
    this.#reasonsLength += (record.reason?.length ?? 0) - (job.record?.reason?.length ?? 0);
    job.record = record;
    this.#cursor.setRecord(refText(job.ref), JSON.stringify(record));
  }

  delete(ref: MessageRef, { reason = '' }: AttemptsRecord): void {
    this.#reasonsLength -= reason.length;
    this.#cursor.setRecord(refText(ref), undefined);
  }
}

export function reasonIn(record: AttemptsRecord | undefined): string | undefined {
  return record?.reason ?? (record?.omitted?.includes('reason') ? ownReasons.omitted : undefined);
}

/** What a backup keeps. An extension is left out, because its worker does not follow into the restored cluster. */
export function failuresIn({ records }: Cursor): [name: string, record: AttemptsRecord][] {
  return [...records].flatMap(([name, value]) => {
    const { isExtended, untilMs, ...record }: AttemptsRecord = recordName.test(name) ? JSON.parse(value) : {};
    return record.count || record.isDue ? [[name, isExtended ? record : { ...record, untilMs }]] : [];
  });
}
