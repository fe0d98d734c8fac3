import type { Position } from '@daybook/proto';
import { LazyMap } from '@daybook/runtime/internal';
import type { MessageRef } from '../../../common/contract/dead-letters.ts';
import type { MessageIds } from '../../../common/contract/topic.ts';
import type { Cursor } from '../../../storage/managed-ledger-api.ts';
import { latestOf } from '../../../storage/position-order.ts';
import { splitMessagesMax } from '../base/batch-indexes.ts';
import type { Consumer } from '../base/consumer.ts';
import { PositionMap } from '../base/position-map.ts';
import { type ReadyMessages, ReadyQueue } from '../base/ready-messages.ts';
import type { Dispatcher } from '../dispatchers/dispatcher.ts';
import { DueTimes } from './due-times.ts';
import { type Batch, type Crashes, Handout, Job } from './job.ts';
import { KeyLanes } from './key-lanes.ts';

/** While a subscription has so many records, a held batch is not split. */
const splitJobsMax = 200_000;
const indexesAtOnce = 64;

const newTally = (): { count: number; messagesCount: number } => ({ count: 0, messagesCount: 0 });

/** What one consumer holds. */
interface Holdings {
  readonly items: Set<Job | Handout>;
  /** Takes its next plain deliveries. */
  open: Handout | undefined;
  /** What a broker has prefetched for it since its last permit. */
  prefetched: (Job | Handout)[];
}

/**
 * Finds a subscription's jobs by position, holder and time, and keeps the counts. A waiting or delayed job without a history is not here,
 * and is found by reading the log. `Jobs` decides on the transitions.
 */
export class JobTable {
  readonly lanes: KeyLanes = new KeyLanes();
  readonly retries: DueTimes<Job | Handout> = new DueTimes();
  readonly deadlines: DueTimes<Job | Handout> = new DueTimes();
  /** The entries that are read again before any new one, because they have a free job. */
  ready: ReadyMessages = new ReadyQueue();
  dispatcher: Dispatcher | undefined;
  /** The running jobs without a holder. */
  readonly abandoned: LazyMap<Job, true> = new LazyMap();
  /** The jobs that are not free, so only prefetched ones are waiting. In `count`, a batch is one job unless it is split. */
  readonly counts = { waiting: newTally(), running: newTally(), retrying: newTally(), dead: newTally() };
  /** The number of `Job` objects, and of those with crashes. */
  size: number = 0;
  crashedCount: number = 0;
  /** No later entry has been read, or is here. */
  knownUpTo: Position;
  readonly #cursor: Cursor;
  readonly #entries: PositionMap<Job | Handout> = new PositionMap();
  readonly #holdings: LazyMap<Consumer, Holdings> = new LazyMap();
  /** The entries that are split, or are not free. */
  #takenCount: number = 0;

  constructor(cursor: Cursor) {
    this.#cursor = cursor;
    this.knownUpTo = cursor.markDelete;
  }

  /** The entries that have been read and are unacknowledged, except those that are delayed or wait for their key. */
  get count(): number {
    return this.#takenCount + this.ready.size;
  }

  get heldCount(): number {
    return this.counts.waiting.count + this.counts.running.count;
  }

  /** Consumers of this type are served from now on, and may need the ready entries in another order. */
  serve(dispatcher: Dispatcher): void {
    if (dispatcher !== this.dispatcher) this.ready.forEach((position) => void dispatcher.ready.add(position));
    this.ready = dispatcher.ready;
    this.dispatcher = dispatcher;
  }

  /** What stands for the whole entry. */
  at(position: Position): Job | Handout | undefined {
    return this.#entries.get(position);
  }

  /** The record of this message, or else that of its entry. */
  find(position: Position, index: number = -1): Job | undefined {
    const entry = this.size === 0 ? undefined : this.#entries.get(position);
    return entry instanceof Job ? (entry.batch?.parts?.get(index) ?? entry) : undefined;
  }

  /** Creates the record if there is none. */
  jobOf(ref: MessageRef): Job {
    const entry = this.#entryOf(ref);
    if (ref.batch === undefined) return entry;
    const batch = this.batchOf(entry, ref.batch.size);
    if (batch.parts === undefined) this.#takenCount++;
    batch.parts ??= new Map();
    return batch.parts.getOrInsertComputed(ref.batch.index, () => this.#created(new Job(ref, entry)));
  }

  batchOf(entry: Job, size: number): Batch {
    entry.batch ??= { size, isOpaque: size > splitMessagesMax, parts: undefined, keys: undefined };
    return entry.batch;
  }

  /** The records of the named messages. A held batch is split for this. One that cannot be appears as its whole entry. */
  named(id: MessageIds): Job[] {
    if (!this.#entries.has(id)) return [];
    const entry = this.find(id) ?? this.#entryOf(id);
    this.#split(entry);
    const parts = entry.batch?.parts;
    if (parts === undefined) return [entry];
    return id.batchIndexes?.map((index) => parts.get(index)).filter((part) => part !== undefined) ?? [...parts.values()];
  }

  heldBy(consumer: Consumer): Job[] {
    return [...(this.#holdings.get(consumer)?.items ?? [])].flatMap((item) => this.jobsIn(item));
  }

  /** A handout is dissolved for this. */
  jobsIn(item: Job | Handout): Job[] {
    return item instanceof Job ? [item] : this.#positionsIn(item).map((position) => this.#entryOf(position));
  }

  /** Visits an entry before its messages. The visitor may remove either. */
  forEach(visit: (ref: MessageRef, item: Job | Handout) => void): void {
    this.#entries.forEach((position, item) => {
      visit(position, item);
      if (item instanceof Job) for (const part of item.batch?.parts?.values() ?? []) visit(part.ref, part);
    });
  }

  /** Whether a read of the log may pass over the entry, because none of its jobs depends on that read. */
  has(position: Position): boolean {
    const entry = this.#entries.get(position);
    if (entry instanceof Handout || entry?.isFree === false || this.ready.has(position)) return true;
    return entry?.batch?.parts !== undefined && this.freeIndexes(position, entry.batch.size).next().done === true;
  }

  /** The messages of a batch that can be delivered, ascending. */
  *freeIndexes(position: Position, size: number): Generator<number> {
    const parts = this.find(position)?.batch?.parts;
    for (let from = 0; from < size;) {
      const indexes = this.#cursor.unacknowledgedPart(position, size, { from, countMax: indexesAtOnce });
      for (const index of indexes) if (parts?.get(index)?.isFree !== false) yield index;
      from = (indexes[indexesAtOnce - 1] ?? size) + 1;
    }
  }

  /** How many entries the consumer holds with all of their unacknowledged messages. */
  countEntriesOf(consumer: Consumer): number {
    const byEntry = Map.groupBy(this.#holdings.get(consumer)?.items ?? [], (item) => (item instanceof Job ? this.find(item.ref) : undefined));
    let count = 0;
    for (const [entry, items] of byEntry) {
      if (entry?.batch?.parts === undefined) count += items.reduce((sum, item) => sum + (item instanceof Job ? 1 : item.count), 0);
      else if (this.#cursor.unacknowledgedPart(entry.ref, entry.batch.size, { countMax: items.length + 1 }).length === items.length) count++;
    }
    return count;
  }

  enqueue({ ledgerId, entryId }: Position): void {
    if (!this.ready.has({ ledgerId, entryId })) this.ready.add({ ledgerId, entryId });
  }

  /** A plain entry without a record goes to a consumer. */
  handOut(position: Position, holder: Consumer, state: Handout['state'], dueMs: number | undefined): void {
    const holdings = this.#holdingsOf(holder);
    if (holdings.open === undefined || holdings.open.dueMs !== dueMs) {
      this.#closeHandout(holdings);
      holdings.open = new Handout(holder, state, dueMs);
      this.#index(holdings.open);
    }
    this.#entries.set(position, holdings.open);
    holdings.open.positions.push(position);
    holder.heldCount++;
    this.#resize(holdings.open, 1);
  }

  /** The only way to change a job's state. It takes the job from its former holder, and updates every count and index. */
  move(job: Job, state: Job['state'], holder?: Consumer, dueMs?: number): void {
    const former = job.holder;
    const hadSlot = former !== undefined || job.state === 'running';
    this.#unindex(job);
    job.state = state;
    job.holder = holder;
    job.dueMs = dueMs;
    this.#index(job);
    if (state === 'running' && holder === undefined) this.abandoned.set(job, true);
    else this.abandoned.delete(job);
    if (job.ref.batch === undefined && !job.isFree && former === undefined) this.ready.take(job.ref);
    if (holder !== undefined && holder !== former) holder.heldCount += job.messagesCount;
    if (former !== undefined && holder !== former) {
      job.isAlone = false;
      former.release(job.messagesCount);
      this.dispatcher?.released?.(job.ref);
    }
    if (hadSlot && holder === undefined && state !== 'running') this.lanes.released(job.ref);
  }

  /** The job stands for fewer messages from now on. */
  shrink(job: Job, messagesCount: number): void {
    const count = job.messagesCount - messagesCount;
    if (!job.isFree) this.counts[job.state].messagesCount -= count;
    job.messagesCount = messagesCount;
    job.holder?.release(count);
  }

  /** What a broker has prefetched for the consumer has reached the client, and runs until then. */
  startPrefetched(consumer: Consumer, dueMs: number): void {
    const holdings = this.#holdings.get(consumer);
    if (holdings === undefined) return;
    this.#closeHandout(holdings);
    for (const item of holdings.prefetched.splice(0)) {
      if (!holdings.items.has(item)) continue;
      this.#unindex(item);
      item.state = 'running';
      item.dueMs = dueMs;
      this.#index(item);
    }
  }

  setCrashes(job: Job, crashes: Crashes | undefined): void {
    this.crashedCount += Number(crashes !== undefined) - Number(job.crashes !== undefined);
    job.crashes = crashes;
  }

  /** Removes a record whose messages, if it has any, have been removed. */
  delete(job: Job): void {
    this.move(job, 'waiting');
    this.setCrashes(job, undefined);
    this.size--;
    const batch = job.ref.batch && (this.find(job.ref)?.batch as Batch);
    if (batch === undefined) this.#entries.delete(job.ref);
    else if (batch.parts?.delete(job.ref.batch?.index as number) && batch.parts.size === 0) {
      batch.parts = undefined;
      this.#takenCount--;
    }
  }

  deletePlain(position: Position, handout: Handout): void {
    this.#entries.delete(position);
    this.#resize(handout, -1);
    handout.holder.release(1);
    this.dispatcher?.released?.(position);
    this.lanes.released(position);
  }

  /** The consumer is closed, and holds nothing. */
  dropHolder(consumer: Consumer): void {
    const holdings = this.#holdings.get(consumer);
    if (holdings !== undefined) this.#closeHandout(holdings);
    this.#holdings.delete(consumer);
  }

  #entryOf({ ledgerId, entryId }: Position): Job {
    const position = { ledgerId, entryId };
    const known = this.#entries.get(position);
    if (known instanceof Job) return known;
    const job = this.#created(new Job(position));
    this.#entries.set(position, job);
    this.knownUpTo = latestOf(position, this.knownUpTo);
    if (known === undefined) return job;
    // The entry may come to this consumer again, and a handout must not list it twice.
    this.#closeHandout(this.#holdingsOf(known.holder));
    this.#resize(known, -1);
    job.state = known.state;
    job.holder = known.holder;
    job.dueMs = known.dueMs;
    this.#index(job);
    return job;
  }

  #created(job: Job): Job {
    this.size++;
    if (job.crashes !== undefined) this.crashedCount++;
    return job;
  }

  /** The holder of a whole batch holds its messages one by one from now on. */
  #split(entry: Job): void {
    const { ref, batch, holder, state, dueMs } = entry;
    if (holder === undefined || batch === undefined || batch.isOpaque || this.size >= splitJobsMax) return;
    const { size } = batch;
    const indexes = this.#cursor.unacknowledgedPart(ref, size, { countMax: size });
    for (const index of indexes) {
      this.move(this.jobOf({ ...ref, batch: { index, size } }), state, holder, dueMs);
      this.dispatcher?.gave?.(ref, holder);
    }
    // Its slots pass to its messages, so the holder's window does not change.
    holder.heldCount -= indexes.length;
    this.counts[state].messagesCount -= indexes.length;
    entry.messagesCount -= indexes.length;
    this.move(entry, 'waiting');
  }

  #holdingsOf(consumer: Consumer): Holdings {
    if (!this.#holdings.has(consumer)) this.#holdings.set(consumer, { items: new Set(), open: undefined, prefetched: [] });
    return this.#holdings.get(consumer) as Holdings;
  }

  #closeHandout(holdings: Holdings): void {
    if (holdings.open?.count === 0) this.#unindex(holdings.open);
    holdings.open = undefined;
  }

  #positionsIn(handout: Handout): Position[] {
    return handout.positions.filter((position) => this.#entries.get(position) === handout);
  }

  /** Keeps the handout's memory in proportion to its entries. An empty one stays only if it is open and needs no timer. */
  #resize(handout: Handout, change: 1 | -1): void {
    handout.count += change;
    this.#tally(handout, change, change);
    if (handout.count > 0) {
      if (handout.positions.length > 2 * handout.count + indexesAtOnce) handout.positions = this.#positionsIn(handout);
      return;
    }
    handout.positions.length = 0;
    const holdings = this.#holdingsOf(handout.holder);
    if (holdings.open !== handout) this.#unindex(handout);
    else if (handout.dueMs !== undefined) this.#closeHandout(holdings);
  }

  #index(item: Job | Handout): void {
    const { state, holder, dueMs } = item;
    this.#countAll(item, 1);
    if (dueMs !== undefined) (state === 'retrying' ? this.retries : this.deadlines).add(item, dueMs);
    if (holder === undefined) return;
    const holdings = this.#holdingsOf(holder);
    holdings.items.add(item);
    if (holder.isPrefetching && state === 'waiting' && dueMs !== undefined) holdings.prefetched.push(item);
  }

  #unindex(item: Job | Handout): void {
    const { state, holder, dueMs } = item;
    this.#countAll(item, -1);
    if (dueMs !== undefined) (state === 'retrying' ? this.retries : this.deadlines).delete(item, dueMs);
    if (holder !== undefined) this.#holdings.get(holder)?.items.delete(item);
  }

  #countAll(item: Job | Handout, sign: 1 | -1): void {
    if (item instanceof Handout) this.#tally(item, sign * item.count, sign * item.count);
    else if (!item.isFree) this.#tally(item, sign, sign * item.messagesCount);
    if (item instanceof Job && item.state === 'retrying' && item.countedIn !== undefined) item.countedIn.count += sign;
  }

  #tally(item: Job | Handout, count: number, messagesCount: number): void {
    // A lookup by name would be the dearest step of a plain delivery.
    const tally = item.state === 'waiting' ? this.counts.waiting : item.state === 'running' ? this.counts.running : this.counts[item.state];
    tally.count += count;
    tally.messagesCount += messagesCount;
    if (item instanceof Handout || item.ref.batch === undefined) this.#takenCount += count;
  }
}
