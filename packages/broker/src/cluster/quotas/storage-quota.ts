import type { TopicName } from '@daybook/proto';
import { WakeUp, within } from '@daybook/runtime/internal';
import { blankStamp } from '../../storage/entry-stamp.ts';
import { StoredBytes, type StoredBytesParts } from './stored-bytes.ts';
import type { MeteredTopic } from './topic-usage.ts';

export interface StorageLimit {
  quotaBytes(): number;
  /** As the other brokers have last reported. */
  othersBytes(): number;
  /** The bytes, on all brokers, of topics that keep messages for a remote cluster that is over a quota. */
  heldBytes(): number;
  refusal(): Error;
}

/** Of the quota. A message that cannot become a dead letter is never acknowledged, and would keep its whole ledger. */
const deadLetterAllowance = 0.1;
/** With less of the quota left, the default retention gives way. */
const lowRoomShare = 0.1;
const surveyMs = 15_000;
/** The interval while the quota is reached, and the shortest one. */
const urgentSurveyMs = 1000;
const firstSurveyWaitMs = 10_000;

/** Enforces `maxStoredBytes` on one broker. Each append uses up the room that was left at the last measurement. */
export class StorageQuota {
  readonly bytes: StoredBytes;
  readonly #parts: StoredBytesParts;
  readonly #limit: StorageLimit;
  readonly #stop = new AbortController();
  readonly #wakeUp: WakeUp;
  readonly #firstSurvey: Promise<void>;
  #roomBytes = 0;
  #lowRoomBytes = 0;
  #heldBytes = 0;

  constructor(parts: StoredBytesParts, tenant: string, limit: StorageLimit) {
    this.#parts = { ...parts, stop: this.#stop.signal };
    this.#limit = limit;
    this.bytes = new StoredBytes(this.#parts, tenant);
    this.#wakeUp = new WakeUp(parts.clock, this.#stop.signal);
    this.#firstSurvey = this.#survey();
    void this.#firstSurvey.then(() => this.#run());
  }

  /** Resolves when the topics that are not loaded count too, as after a restart. */
  async ready(): Promise<void> {
    await within(this.#parts.clock, firstSurveyWaitMs, this.#firstSurvey);
  }

  /** The error for a message or a producer, if the quota is reached. */
  refusal(isDeadLetter: boolean): Error | undefined {
    return this.#roomBytes + (isDeadLetter ? this.#limit.quotaBytes() * deadLetterAllowance : 0) > 0 ? undefined : this.#limit.refusal();
  }

  /** Topics that wait for a remote quota do not count, because that cluster may be waiting for this one. */
  replicatorRefusal(): Error | undefined {
    return this.#roomBytes + this.#heldBytes > 0 ? undefined : this.#limit.refusal();
  }

  stored(entryBytes: number): void {
    const before = this.#roomBytes;
    this.#roomBytes -= entryBytes + blankStamp.length;
    if (before > 0 && this.#roomBytes <= 0) this.measure();
    else if (before > this.#lowRoomBytes && this.#roomBytes <= this.#lowRoomBytes) this.#wakeUp.call();
  }

  /** Returns this broker's part of the tenant's bytes. */
  measure(): number {
    const bytes = this.bytes.measure();
    this.#roomBytes = this.#limit.quotaBytes() - this.#limit.othersBytes() - bytes;
    this.#lowRoomBytes = this.#limit.quotaBytes() * lowRoomShare;
    this.#heldBytes = this.#roomBytes > 0 ? 0 : this.#limit.heldBytes();
    if (this.#roomBytes <= 0) this.#wakeUp.call();
    return bytes;
  }

  /** The topic keeps counting here, unless the next survey finds that it has moved. */
  closing(topic: MeteredTopic): void {
    this.bytes.note(topic);
    this.surveySoon();
  }

  deleted(name: TopicName): void {
    this.bytes.forget(name);
    if (this.#roomBytes <= 0) this.measure();
  }

  surveySoon(): void {
    this.#wakeUp.call();
  }

  close(): void {
    this.#stop.abort();
  }

  async #run(): Promise<void> {
    const { clock, stop } = this.#parts;
    for (let tookMs = 0; ;) {
      await clock.sleep(Math.max(urgentSurveyMs, 4 * tookMs), stop);
      await this.#wakeUp.sleep(surveyMs);
      if (stop.aborted) return;
      const startMs = clock.monoMs();
      // The survey comes first, so that no topic is loaded that has moved to another broker.
      await this.#survey();
      if (this.#roomBytes <= this.#lowRoomBytes) await this.bytes.reclaim(this.#roomBytes > 0 ? 'nearly reached' : 'reached');
      tookMs = Math.min(clock.monoMs() - startMs, surveyMs);
    }
  }

  async #survey(): Promise<void> {
    await this.bytes.survey().catch((error: unknown) => this.#parts.logger.info({ error }, "cannot list a tenant's topics for its storage quota"));
    this.measure();
  }
}
