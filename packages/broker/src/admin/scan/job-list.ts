import { comparePositions, messageIdText, type Position } from '@daybook/proto';
import { isoTime } from '../../common/codecs/iso-time.ts';
import { type JobList, type JobsRequest, type KnownJob, type ListedJob, type OpenJobState, openJobStates } from '../../common/contract/jobs.ts';
import type { UnpackWork } from '../../common/payloads/unpack.ts';
import { MessageReader, type ScannedMessage } from '../../features/subscriptions/reading/scanned-messages.ts';
import type { Subscription } from '../../features/subscriptions/subscription.ts';
import { positionText } from '../../storage/managed-ledger-api.ts';
import { lastStable } from '../../storage/visibility.ts';
import type { PersistentTopic } from '../../topics/topic/persistent-topic.ts';
import { isAcknowledged } from './partition-history.ts';
import { idOf } from './scan-formats.ts';

/** What one request reads of each group of entries, for all partitions together. docs/reference/rest-api.md states them. */
const groupMax = { messages: 10_000, bytes: 16 * 1024 * 1024 };
const keyLengthMax = 256;

/**
 * Counts and lists the jobs of a subscription on one topic or partition. Only an entry says how many jobs it holds and when they are due,
 * so this reads the backlog. It does so in three groups with a limit each, so that a long queue cannot hide the jobs that run or retry.
 */
export class JobLister {
  readonly #topic: PersistentTopic;
  readonly #work: UnpackWork;
  readonly #request: JobsRequest;
  readonly #subscription: Subscription;
  /** By the position of the entry, and then by batch index, which is -1 for a whole entry. */
  readonly #known = new Map<string, Map<number, KnownJob>>();
  readonly #counts: Record<OpenJobState, number> = { running: 0, retrying: 0, waiting: 0, delayed: 0 };
  readonly #jobs: Record<OpenJobState, ListedJob[]> = { running: [], retrying: [], waiting: [], delayed: [] };

  constructor(topic: PersistentTopic, work: UnpackWork, request: JobsRequest) {
    this.#topic = topic;
    this.#work = work;
    this.#request = request;
    this.#subscription = topic.subscriptions.get(request.subscription);
  }

  async run(): Promise<JobList> {
    const { log, subscriptions } = this.#topic;
    subscriptions.applyFilters();
    const [running, retrying] = this.#knownEntries();
    const stable = lastStable(log);
    const others = this.#unacknowledgedEntries(stable, (entry) => running.has(entry) || retrying.has(entry));
    const isHeld = log.countBetween(stable, log.lastConfirmed) > 0;
    const sorted = (group: Map<string, Position>): Position[] => [...group.values()].sort(comparePositions);
    // An unread batch may also have jobs of the later states.
    const isComplete = [await this.#read(sorted(running)), await this.#read(sorted(retrying)), (await this.#read(others)) && !isHeld];
    return {
      counts: this.#counts,
      lowerBounds: isComplete.includes(false) ? openJobStates.slice(isComplete.indexOf(false)) : [],
      jobs: openJobStates.flatMap((state) => this.#jobs[state]).slice(0, this.#request.count),
    };
  }

  get #messagesMax(): number {
    return Math.ceil(groupMax.messages / this.#request.partitions);
  }

  /** The entries with a running job, and the others with a retrying one. */
  #knownEntries(): [Map<string, Position>, Map<string, Position>] {
    const groups = { running: new Map<string, Position>(), retrying: new Map<string, Position>() };
    for (const job of this.#subscription.knownJobs()) {
      const entry = positionText(job.ref);
      this.#known.set(entry, (this.#known.get(entry) ?? new Map<number, KnownJob>()).set(job.ref.batch?.index ?? -1, job));
      if (job.state !== 'waiting') groups[job.state].set(entry, job.ref);
    }
    for (const entry of groups.running.keys()) groups.retrying.delete(entry);
    return [groups.running, groups.retrying];
  }

  /** The first ones, and one more than can be read. Acknowledged ranges are passed in one step each. */
  #unacknowledgedEntries(upTo: Position, isExcluded: (entry: string) => boolean): Position[] {
    const { log } = this.#topic;
    const { cursor } = this.#subscription;
    const ranges = cursor.stats().individuallyDeletedRanges.toReversed();
    const found: Position[] = [];
    for (let at = log.next(cursor.markDelete); comparePositions(at, upTo) <= 0 && found.length <= this.#messagesMax; at = log.next(at)) {
      const range = ranges.at(-1);
      if (range !== undefined && comparePositions(at, range.after) > 0) {
        at = range.upTo;
        ranges.pop();
      } else if (!isExcluded(positionText(at))) found.push(at);
    }
    return found;
  }

  /** Returns false if it has stopped at a limit. */
  async #read(positions: readonly Position[]): Promise<boolean> {
    const reader = new MessageReader(this.#topic.storage, this.#work);
    let isSpent = false;
    for await (const { messages } of reader.stepsAt(positions, this.#subscription.filter)) {
      if (isSpent) return false;
      for (const message of messages) this.#add(message);
      isSpent = reader.cost.messages >= this.#messagesMax || reader.cost.bytes * this.#request.partitions >= groupMax.bytes;
    }
    return positions.length <= this.#messagesMax;
  }

  #add(message: ScannedMessage): void {
    const { cursor, name } = this.#subscription;
    const { position, batchIndex, metadata } = message;
    if (isAcknowledged(cursor, idOf(message)) || (metadata.onlyForSubscription ?? name) !== name) return;
    const known = this.#known.get(positionText(position));
    const job = known?.get(batchIndex) ?? known?.get(-1);
    const isDelayed = this.#topic.subscriptions.limits.isDelaying && (metadata.deliverAtMs ?? 0) > this.#work.clock.wallMs();
    const state = job?.state ?? (isDelayed ? 'delayed' : 'waiting');
    const isListed = ++this.#counts[state] <= this.#request.count && (this.#request.state ?? state) === state;
    if (isListed) this.#jobs[state].push(this.#listed(message, state, job));
  }

  #listed({ position, batchIndex, batchSize, metadata }: ScannedMessage, state: OpenJobState, job: KnownJob | undefined): ListedJob {
    const { partitionKey: key, publishTimeMs, deliverAtMs } = metadata;
    const timeMs = state === 'delayed' ? deliverAtMs : job?.untilMs;
    return {
      id: messageIdText(position.ledgerId, position.entryId, this.#topic.name.partition ?? -1, batchIndex, batchSize),
      key: key !== undefined && key.length > keyLengthMax ? `${key.slice(0, keyLengthMax)}…` : key,
      state,
      failures: job?.failuresCount ?? 0,
      reason: job?.reason,
      publishTime: isoTime(publishTimeMs),
      time: timeMs !== undefined && Number.isFinite(timeMs) ? isoTime(Math.round(timeMs)) : undefined,
      consumer: job?.consumerName,
    };
  }
}
