import { comparePositions, type Position, type StoredMessage } from '@daybook/proto';
import { isPlainBatch } from '../../common/codecs/decompress.ts';
import { isoTime } from '../../common/codecs/iso-time.ts';
import { authErrors } from '../../common/contract/auth-errors.ts';
import type { MessageRef } from '../../common/contract/dead-letters.ts';
import { topicErrors } from '../../common/contract/errors.ts';
import type { CancelledJob, JobAddress, JobAtPartition, JobDetails, JobRequest, JobState } from '../../common/contract/jobs.ts';
import type { Caller } from '../../common/contract/topic.ts';
import { isLeadingChunk } from '../../common/payloads/chunks.ts';
import { jobIdOf, redrivenJobId, refOfJob } from '../../common/payloads/job-ids.ts';
import { idsOf } from '../../common/payloads/letter-format.ts';
import { letterTopicsOf } from '../../common/rules/letter-topics.ts';
import { checkLetterAccess } from '../../features/dead-letters/letter-access.ts';
import { redrivenAfter } from '../../features/dead-letters/redriven-jobs.ts';
import { messageIn } from '../../features/subscriptions/base/decoded-entry.ts';
import { cancellationOf } from '../../features/subscriptions/jobs/cancelled-jobs.ts';
import type { Subscription } from '../../features/subscriptions/subscription.ts';
import { imposedFilter } from '../../features/subscriptions/subscription-filter.ts';
import { justBefore, positionText, precedesTrimmed } from '../../storage/managed-ledger-api.ts';
import { latestOf } from '../../storage/position-order.ts';
import { isAborted } from '../../storage/visibility.ts';
import { loadedKey } from '../../topics/base/log-properties.ts';
import type { PersistentTopic } from '../../topics/topic/persistent-topic.ts';
import { isStored } from '../diagnosis/explain-message.ts';
import { inReadSlot, type ReadParts } from './history-calls.ts';
import { type JobMessage, JobMessages, withChunks } from './job-messages.ts';
import { isAcknowledged } from './partition-history.ts';

interface Found {
  /** The message that the id names, and then the redriven ones. */
  readonly messages: readonly JobMessage[];
  /** The subscription's filter rejects them. */
  readonly isRejected: boolean;
}

/** One job as one partition has it: the message that was sent, and those that redrives have stored. */
export class PartitionJob {
  readonly #parts: ReadParts;
  readonly #topic: PersistentTopic;
  readonly #caller: Caller;
  readonly #name: string;

  constructor(parts: ReadParts, topic: PersistentTopic, caller: Caller, subscription: string) {
    this.#parts = parts;
    this.#topic = topic;
    this.#caller = caller;
    this.#name = subscription;
    checkLetterAccess(topic, caller, 'consume');
    topic.subscriptions.get(subscription);
  }

  async serve(request: JobRequest): Promise<JobAtPartition> {
    const { position, batchIndex, action } = request;
    const place = request.isAway ? 'elsewhere' : this.#placeOf(position);
    const found = await this.#find(request);
    const [first] = found.messages;
    const sent = first !== undefined && comparePositions(first.ref, position) === 0 ? first : undefined;
    const known = {
      place,
      copiesCount: found.messages.length - Number(sent !== undefined),
      letterTopics: letterTopicsOf(this.#subscription.cursor),
      isRestored: this.#topic.log.properties.has(loadedKey),
    };
    const redrivenId = sent?.metadata && redrivenJobId(sent.metadata);
    if (redrivenId !== undefined) return { ...known, redrivenId, isCancelled: false };
    const job = first && (await (action === 'cancel' ? this.#cancel(found) : action === 'run' ? this.#run(found) : this.#describe(found)));
    const asked = { ...position, batch: batchIndex < 0 ? undefined : { index: batchIndex, size: 0 } };
    const isCancelled = job === undefined ? cancellationOf(this.#subscription.cursor, asked) !== undefined : job.state === 'cancelled';
    return { ...known, job, isCancelled };
  }

  /** See `OneJobCalls.forbidJob`. */
  async forbid(id: string, isDead: boolean): Promise<boolean> {
    const { batch, ...position } = refOfJob(id) as MessageRef;
    const found = await this.#find({ subscription: this.#name, position, batchIndex: batch?.index ?? -1 });
    const isRunning = found.messages.some((one) => this.#stateOf(one).state === 'running');
    const isListed = ({ ref }: JobMessage): boolean => isDead && comparePositions(ref, position) === 0;
    const stored = found.messages.flatMap((one) => withChunks(one, isListed(one)));
    await this.#topic.cancellations.cancel(this.#name, [...stored, { ref: { ...position, batch }, isJob: false }]);
    return isRunning;
  }

  /** See `JobCalls.cancelJob`. */
  async acknowledge(address: JobAddress): Promise<CancelledJob | null> {
    if (this.#placeOf(address.position) === 'elsewhere') return null;
    const { messages, isRejected } = await this.#find(address);
    const [sent] = messages;
    const state = sent === undefined || isRejected ? 'finished' : await this.#subscription.cancel(idsOf(sent.ref), sent.leadingChunks);
    return state === 'dead' ? 'waiting' : state;
  }

  get #subscription(): Subscription {
    this.#topic.assertOpen();
    return this.#topic.subscriptions.get(this.#name);
  }

  #placeOf(position: Position): JobAtPartition['place'] {
    const { log, name } = this.#topic;
    if (isStored(log, position)) return 'stored';
    if (precedesTrimmed(log, justBefore(position))) return position.ledgerId < (log.firstTrimmedLedgerId ?? 0) ? 'elsewhere' : 'trimmed';
    if (log.ledger(position.ledgerId) === undefined) return 'elsewhere';
    throw topicErrors.FOREIGN_MESSAGE_ID(positionText(position), name.full);
  }

  #find(address: JobAddress & Pick<JobRequest, 'isAway'>): Promise<Found> {
    const { log, name, storage } = this.#topic;
    const { position } = address;
    const idIn = ({ metadata }: StoredMessage): string | undefined =>
      metadata.onlyForSubscription === this.#name ? redrivenJobId(metadata) : undefined;
    return inReadSlot(this.#parts, name, this.#caller, async (work) => {
      const reader = new JobMessages(storage, work);
      const sent = address.isAway ? undefined : await this.#sentMessage(reader, address);
      const after = redrivenAfter(log);
      const copies = after === undefined ? [] : await reader.search(address, latestOf(after, sent && position), idIn);
      const messages = sent === undefined ? copies : [sent, ...copies];
      const last = messages.at(-1);
      if (last !== undefined && !(await reader.matches(last, imposedFilter(name, { caller: this.#caller }))))
        throw authErrors.NOT_FOR_USERS('cancelling a job that its filter rejects');
      return { messages, isRejected: last !== undefined && !(await reader.matches(last, this.#subscription.filter)) };
    });
  }

  /** Undefined if the message is not stored, or is for another subscription. */
  async #sentMessage(reader: JobMessages, { position, batchIndex }: JobAddress): Promise<JobMessage | undefined> {
    const { log, name } = this.#topic;
    const entry = isStored(log, position) ? await log.readOne(position) : undefined;
    if (entry === undefined || isAborted(log, position)) return undefined;
    const message = messageIn(entry);
    const ref = completeRef(position, batchIndex, message);
    if ((message?.metadata.onlyForSubscription ?? this.#name) !== this.#name) return undefined;
    const jobId = jobIdOf(ref, message?.metadata ?? {}, name.partition);
    return reader.at(ref.batch?.size === 1 ? position : ref, jobId, message);
  }

  async #cancel({ messages, isRejected }: Found): Promise<JobDetails> {
    const { cancellations } = this.#topic;
    const subscription = this.#subscription;
    const { cursor } = subscription;
    const { jobId: id } = messages[0] as JobMessage;
    const job = refOfJob(id) as MessageRef;
    const others = [...messages.flatMap((one) => withChunks(one, false)), { ref: job, isJob: false }];
    let state: CancelledJob = 'finished';
    for (const message of isRejected ? [] : messages.filter((one) => this.#isOpen(one))) {
      const note = (): void => cancellations.note(cursor, this.#isOpen(message) ? [...withChunks(message, true), ...others] : []);
      const was = await subscription.cancel(idsOf(message.ref), message.leadingChunks, note);
      if (was === 'running' || state === 'finished') state = was;
    }
    const isCancelled = messages.some(({ ref }) => cancellationOf(cursor, ref) !== undefined) || cancellationOf(cursor, job) !== undefined;
    // A later filter must not bring back a job that was called finished.
    if (isRejected || (isCancelled && (state === 'finished' || messages.length > 1))) await cancellations.cancel(this.#name, others);
    return { id, state: state === 'finished' && isCancelled && !isRejected ? 'cancelled' : state };
  }

  async #run(found: Found): Promise<JobDetails> {
    const { message, job } = this.#current(found);
    if (job.state === 'delayed' || job.state === 'retrying') await this.#subscription.runNow(idsOf(message.ref), message.leadingChunks);
    if (job.state === 'delayed') this.#topic.delays.of(this.#subscription.cursor)?.readRecords();
    return job;
  }

  async #describe(found: Found): Promise<JobDetails> {
    const { name, storage } = this.#topic;
    const { message, job } = this.#current(found);
    return { ...job, ...(await inReadSlot(this.#parts, name, this.#caller, (work) => new JobMessages(storage, work).contentsOf(message))) };
  }

  /** After a replay, several messages of a job can be open. */
  #current({ messages, isRejected }: Found): { message: JobMessage; job: JobDetails } {
    const all = messages.map((message) => ({
      message,
      job: isRejected ? { id: message.jobId, state: 'finished' as const } : this.#stateOf(message),
    }));
    const having = (...states: JobState[]): (typeof all)[number] | undefined => all.findLast(({ job }) => states.includes(job.state));
    return having('cancelled') ?? having('running') ?? having('waiting', 'retrying', 'delayed') ?? (all[0] as (typeof all)[number]);
  }

  #isOpen({ ref }: JobMessage): boolean {
    return !isAcknowledged(this.#subscription.cursor, idsOf(ref));
  }

  #stateOf(message: JobMessage): JobDetails {
    const { ref, jobId: id, metadata } = message;
    const subscription = this.#subscription;
    if (!this.#isOpen(message)) return { id, state: cancellationOf(subscription.cursor, ref) === undefined ? 'finished' : 'cancelled' };
    const ofEntry = subscription.knownJobs().filter((one) => comparePositions(one.ref, ref) === 0);
    const known = ofEntry.find((one) => one.ref.batch?.index === (ref.batch?.index ?? 0)) ?? ofEntry.find((one) => one.ref.batch === undefined);
    const dueMs = metadata?.deliverAtMs ?? 0;
    const isDelayed = this.#topic.subscriptions.limits.isDelaying && dueMs > this.#parts.clock.wallMs();
    const state = known?.state ?? (isDelayed ? 'delayed' : 'waiting');
    const timeMs = state === 'delayed' ? dueMs : known?.untilMs;
    const time = timeMs !== undefined && Number.isFinite(timeMs) ? isoTime(Math.round(timeMs)) : undefined;
    return { id, state, failures: known?.failuresCount ?? 0, reason: known?.reason, time, consumer: known?.consumerName };
  }
}

/** The entry decides whether the id has a batch index, and on the size of the batch. */
function completeRef(position: Position, batchIndex: number, message: StoredMessage | undefined): MessageRef {
  const refusal = (cause: string): Error => topicErrors.NOT_ONE_MESSAGE(positionText(position), cause);
  if (message !== undefined && isLeadingChunk(message.metadata)) throw refusal('it is a chunk, and a chunked message has the id of its last one');
  const size = message?.metadata.messagesInBatch;
  // An encrypted batch is listed as one job.
  if (message === undefined || size === undefined || (batchIndex < 0 && !isPlainBatch(message))) return position;
  const index = batchIndex < 0 && size === 1 ? 0 : batchIndex;
  if (index < 0 || index >= size) throw refusal(`it is a batch, so the id needs an index from 0 to ${size - 1}`);
  return { ...position, batch: { index, size } };
}
