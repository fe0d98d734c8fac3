import { comparePositions, type MessageMetadata, type Position, type StoredMessage } from '@daybook/proto';
import type { MessageRef } from '../../common/contract/dead-letters.ts';
import { type JobAddress, type JobDetails, jobPayloadBytesMax } from '../../common/contract/jobs.ts';
import type { MessageFilter } from '../../common/filters/message-filter.ts';
import { jobTerm, refOfJob } from '../../common/payloads/job-ids.ts';
import { sentProperties } from '../../common/payloads/letter-format.ts';
import type { UnpackWork } from '../../common/payloads/unpack.ts';
import { messageIn } from '../../features/subscriptions/base/decoded-entry.ts';
import { anyEntry, type IndexedLog, walkLog } from '../../features/subscriptions/reading/log-walk.ts';
import { MessageReader, type ScannedMessage } from '../../features/subscriptions/reading/scanned-messages.ts';
import { isAborted } from '../../storage/visibility.ts';
import { previewOf } from './job-pages.ts';

/** A stored message of a job: the one that was sent, a dead letter or a redriven one. */
export interface JobMessage {
  readonly ref: MessageRef;
  /** The job's original id. */
  readonly jobId: string;
  /** Of its entry. Undefined if that cannot be decoded. */
  readonly metadata: MessageMetadata | undefined;
  readonly leadingChunks: readonly Position[];
}

/** Finds and reads the messages of one job in one log. */
export class JobMessages {
  readonly #source: IndexedLog;
  readonly #reader: MessageReader;

  constructor(source: IndexedLog, work: UnpackWork) {
    this.#source = source;
    this.#reader = new MessageReader(source, work);
  }

  async at(ref: MessageRef, jobId: string, message: StoredMessage | undefined): Promise<JobMessage> {
    const leadingChunks = message === undefined ? [] : await this.#reader.leadingChunksOf(ref, message);
    return { ref, jobId, metadata: message?.metadata, leadingChunks };
  }

  /** The dead letters or redriven messages of a job, oldest first. `idIn` gives the job's id for a message of the wanted kind. */
  async search({ position, batchIndex }: JobAddress, after: Position, idIn: (message: StoredMessage) => string | undefined): Promise<JobMessage[]> {
    const { log } = this.#source;
    // Outside a batch, the third number of an id is the partition that a REST publish has returned.
    const filter = { required: [[jobTerm(position, -1), jobTerm(position, batchIndex)]] };
    const found: JobMessage[] = [];
    for await (const { entries } of walkLog(this.#source, { filter, after, upTo: log.lastConfirmed }))
      for (const entry of entries) {
        const message = isAborted(log, entry.position) ? undefined : messageIn(entry);
        const id = message && idIn(message);
        const job = refOfJob(id);
        if (job !== undefined && comparePositions(job, position) === 0 && (job.batch?.index ?? batchIndex) === batchIndex)
          found.push(await this.at(entry.position, id as string, message));
      }
    return found;
  }

  async matches({ ref }: JobMessage, filter: MessageFilter | undefined): Promise<boolean> {
    return filter === undefined || (await this.#read(ref, filter)) !== undefined;
  }

  /** What the job was sent with. Empty if the message has just been trimmed. */
  async contentsOf({ ref }: JobMessage, { isLetter = false } = {}): Promise<Partial<JobDetails>> {
    const message = await this.#read(ref, undefined);
    if (message === undefined) return {};
    const properties = isLetter ? sentProperties(message) : message.metadata.properties;
    return { ...previewOf(message, jobPayloadBytesMax), properties: Object.fromEntries(properties.map(({ key, value }) => [key, value])) };
  }

  async #read({ ledgerId, entryId, batch }: MessageRef, filter: MessageFilter | undefined): Promise<ScannedMessage | undefined> {
    const index = batch?.index ?? 0;
    const range = { from: { ledgerId, entryId, index }, after: this.#source.log.beforeFirst, upTo: { ledgerId, entryId } };
    for await (const { messages } of this.#reader.steps({ direction: 'forward', ...range, filter, terms: anyEntry }))
      return messages.find(({ batchIndex }) => batchIndex < 0 || batchIndex === index);
    return undefined;
  }
}

/** The records that cancel a message with its chunks. */
export function withChunks({ ref, leadingChunks }: JobMessage, isJob: boolean): { ref: MessageRef; isJob: boolean }[] {
  return [...leadingChunks.map((chunk) => ({ ref: chunk, isJob: false })), { ref, isJob }];
}
