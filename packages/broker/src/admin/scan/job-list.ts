import { isDeepStrictEqual } from 'node:util';
import { comparePositions, type Position } from '@daybook/proto';
import { isoTime } from '../../common/codecs/iso-time.ts';
import { type JobPage, type JobsRequest, type KnownJob, type ListedState, openJobStates, type PartitionJobs } from '../../common/contract/jobs.ts';
import type { ScanCursor } from '../../common/contract/scan.ts';
import { jobIdOf } from '../../common/payloads/job-ids.ts';
import type { UnpackWork } from '../../common/payloads/unpack.ts';
import { letterTopicsOf } from '../../common/rules/letter-topics.ts';
import { cancellationOf } from '../../features/subscriptions/jobs/cancelled-jobs.ts';
import type { ScannedMessage } from '../../features/subscriptions/reading/scanned-messages.ts';
import type { Subscription } from '../../features/subscriptions/subscription.ts';
import { positionText } from '../../storage/managed-ledger-api.ts';
import { cancelledJobsOf } from '../../topics/parts/cancellations.ts';
import type { PersistentTopic } from '../../topics/topic/persistent-topic.ts';
import { type JobFacts, JobPages, refOf } from './job-pages.ts';
import { isAcknowledged } from './partition-history.ts';
import { idOf } from './scan-formats.ts';

const letterCheckMs = 20;
const letterChecksMax = 100;

type BacklogState = Exclude<ListedState, 'cancelled'>;

/**
 * Counts and lists the jobs of a subscription on one topic or partition. Only an entry says how many jobs it holds and when they are due,
 * so this reads the backlog. Running and retrying jobs have passes of their own, so that a long queue cannot hide them.
 */
export class JobLister {
  readonly #topic: PersistentTopic;
  readonly #work: UnpackWork;
  readonly #request: JobsRequest;
  readonly #subscription: Subscription;
  readonly #pages: JobPages;
  /** By the position of the entry, and then by batch index, which is -1 for a whole entry. */
  readonly #known = new Map<string, Map<number, KnownJob>>();
  /** The entries with a job in that state. A dead job is here until its letter has been stored. */
  readonly #entries = { running: new Map<string, Position>(), retrying: new Map<string, Position>(), dead: new Map<string, Position>() };
  /** What the page of waiting jobs has read, if that has no delayed one. It need not be read again for those. */
  #withoutDelayed: { readonly from: ScanCursor | undefined; readonly end: ScanCursor | null } | undefined;

  constructor(topic: PersistentTopic, work: UnpackWork, request: JobsRequest) {
    this.#topic = topic;
    this.#work = work;
    this.#request = request;
    this.#subscription = topic.subscriptions.get(request.subscription);
    this.#pages = new JobPages(topic.storage, work, request);
  }

  async run(): Promise<PartitionJobs> {
    const { state: wanted, count, from = {} } = this.#request;
    const { cursor } = this.#subscription;
    // A caller that sees a dead job expects to find its letter.
    for (let count = 0; this.#subscription.jobCounts.dead.count > 0 && count < letterChecksMax; count++) await this.#work.clock.sleep(letterCheckMs);
    this.#topic.subscriptions.applyFilters();
    this.#noteKnownJobs();
    const cancelled = cancelledJobsOf(this.#topic.log, cursor).map(({ ref }) => ref);
    const { counts, lowerBounds } = await this.#count();
    const pages: PartitionJobs['pages'] = {};
    let roomCount = count;
    for (const state of wanted === undefined ? openJobStates : [wanted]) {
      const start = from[state];
      if (start === null || count === 0) continue;
      const page =
        state === 'cancelled'
          ? await this.#cancelledPage(cancelled, start)
          : await this.#page(state, start, roomCount, counts[state] > 0 || lowerBounds.length > 0);
      pages[state] = page;
      roomCount -= page.jobs.length;
      if (roomCount === 0 && page.end !== null) break;
    }
    // Release 0.7.0 knows no pages.
    const jobs = this.#request.from === undefined ? Object.values(pages).flatMap((page) => page.jobs) : [];
    return { counts: { ...counts, cancelled: cancelled.length }, lowerBounds, jobs, pages, letterTopics: letterTopicsOf(cursor) };
  }

  #noteKnownJobs(): void {
    for (const job of this.#subscription.knownJobs()) {
      const entry = positionText(job.ref);
      this.#known.getOrInsertComputed(entry, () => new Map()).set(job.ref.batch?.index ?? -1, job);
      if (job.state !== 'waiting') this.#entries[job.state].set(entry, job.ref);
    }
  }

  async #count(): Promise<{ counts: Record<BacklogState, number>; lowerBounds: ListedState[] }> {
    const { cursor, filter } = this.#subscription;
    const { running, retrying } = this.#entries;
    const counts = { running: 0, retrying: 0, waiting: 0, delayed: 0, dead: 0 };
    const isRead = async (entries: readonly Position[]): Promise<boolean> => {
      const end = await this.#pages.read({ entries, filter }, (message) => {
        const state = this.#stateOf(message);
        if (state !== undefined) counts[state]++;
      });
      return end === null;
    };
    const onlyRetrying = retrying.values().filter((entry) => !running.has(positionText(entry)));
    const others = this.#pages.unacknowledged(cursor, undefined, (entry) => running.has(positionText(entry)) || retrying.has(positionText(entry)));
    // An unread batch may also have jobs of the later states.
    const isComplete = [await isRead(sorted(running.values())), await isRead(sorted(onlyRetrying)), (await isRead(others)) && !this.#pages.isHeld];
    return { counts, lowerBounds: isComplete.includes(false) ? openJobStates.slice(isComplete.indexOf(false)) : [] };
  }

  async #page(state: BacklogState, from: ScanCursor | undefined, countMax: number, mayHaveJobs: boolean): Promise<JobPage> {
    if (!mayHaveJobs) return { jobs: [], places: [], end: null };
    const passed = this.#withoutDelayed;
    if (state === 'delayed' && passed !== undefined && isDeepStrictEqual(passed.from, from)) return { jobs: [], places: [], end: passed.end };
    const { cursor, filter } = this.#subscription;
    const isOtherwise = (entry: Position): boolean => (this.#known.get(positionText(entry))?.get(-1)?.state ?? state) !== state;
    const entries =
      state === 'waiting' || state === 'delayed' ? this.#pages.unacknowledged(cursor, from, isOtherwise) : sorted(this.#entries[state].values());
    let hasDelayed = false;
    const page = await this.#pages.page({ entries, from, filter }, countMax, (message) => {
      const own = this.#stateOf(message);
      hasDelayed ||= own === 'delayed';
      return own === state ? this.#factsOf(message, state) : undefined;
    });
    if (state === 'waiting' && !hasDelayed) this.#withoutDelayed = { from, end: page.end };
    return page;
  }

  #cancelledPage(refs: readonly Position[], from: ScanCursor | undefined): Promise<JobPage> {
    const entries = sorted(new Map(refs.map((ref) => [positionText(ref), ref])).values());
    return this.#pages.page({ entries, from }, this.#request.count, (message) => {
      const cancellation = cancellationOf(this.#subscription.cursor, refOf(message));
      return cancellation?.isJob ? { id: this.#idOf(message), state: 'cancelled', time: isoTime(cancellation.serial) } : undefined;
    });
  }

  #knownOf({ position, batchIndex }: ScannedMessage): KnownJob | undefined {
    const known = this.#known.get(positionText(position));
    return known?.get(batchIndex) ?? known?.get(-1);
  }

  /** Undefined unless the message is an unfinished job of this subscription. */
  #stateOf(message: ScannedMessage): BacklogState | undefined {
    const { cursor, name } = this.#subscription;
    const { onlyForSubscription = name, deliverAtMs = 0 } = message.metadata;
    if (isAcknowledged(cursor, idOf(message)) || onlyForSubscription !== name) return undefined;
    const isDelayed = this.#topic.subscriptions.limits.isDelaying && deliverAtMs > this.#work.clock.wallMs();
    return this.#knownOf(message)?.state ?? (isDelayed ? 'delayed' : 'waiting');
  }

  #idOf(message: ScannedMessage): string {
    return jobIdOf(refOf(message), message.metadata, this.#topic.name.partition);
  }

  #factsOf(message: ScannedMessage, state: BacklogState): JobFacts {
    const job = this.#knownOf(message);
    const timeMs = state === 'delayed' ? message.metadata.deliverAtMs : job?.untilMs;
    return {
      id: this.#idOf(message),
      state,
      failures: job?.failuresCount ?? 0,
      reason: job?.reason,
      time: timeMs !== undefined && Number.isFinite(timeMs) ? isoTime(Math.round(timeMs)) : undefined,
      consumer: job?.consumerName,
    };
  }
}

function sorted(entries: Iterable<Position>): Position[] {
  return [...entries].sort(comparePositions);
}
