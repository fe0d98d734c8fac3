import type { TopicName } from '@daybook/proto';
import type { Timer } from '@daybook/runtime';
import { eachInSteps, inSlices, LazyMap } from '@daybook/runtime/internal';
import type { ConsumerSession, EndReason, InitialPosition, SubscribeOptions } from '../../common/contract/topic.ts';
import type { Traffic } from '../../common/contract/traffic.ts';
import type { MessageFilter } from '../../common/filters/message-filter.ts';
import { ListedReader } from '../../features/subscriptions/readers/listed-reader.ts';
import { Reader } from '../../features/subscriptions/readers/reader.ts';
import type { ReaderHost, ReaderParts, ReaderPlace, SubscriptionHost } from '../../features/subscriptions/reading/subscription-parts.ts';
import type { FeedListener } from '../../features/subscriptions/reading/tail-feed.ts';
import { readingFilter } from '../../features/subscriptions/subscription-filter.ts';
import type { ManagedLedger } from '../../storage/managed-ledger-api.ts';
import { hasOnlyTrimmedAborts } from '../../storage/visibility.ts';
import { startInTrimmed, startOf } from '../base/start-position.ts';

const noticeDelayMs = 60_000;
const readersPerStep = 100;

type ReadersHost = Pick<ReaderParts, 'clock' | 'random' | 'logger' | 'limits' | 'memory'>;
type ReadersOwner = SubscriptionHost & { countGone(traffic: Traffic): void };

/** The readers of one topic. */
export class Readers implements ReaderHost, FeedListener {
  readonly #byName = new LazyMap<string, Reader>();
  readonly #parts: ReaderParts;
  readonly #topic: TopicName;
  readonly #owner: ReadersOwner;
  #noticeTimer: Timer | undefined;

  constructor({ clock, random, logger, limits, memory }: ReadersHost, { name, log }: { name: TopicName; log: ManagedLedger }, owner: ReadersOwner) {
    this.#parts = { topicName: name.full, tenant: name.tenant, clock, random, logger, limits, memory, log, host: owner, readers: this };
    this.#topic = name;
    this.#owner = owner;
  }

  get count(): number {
    return this.#byName.size;
  }

  get names(): Iterable<string> {
    return this.#byName.keys();
  }

  values(): Iterable<Reader> {
    return this.#byName.values();
  }

  open(options: SubscribeOptions, session: ConsumerSession): Reader {
    const filter = readingFilter(this.#topic, options);
    if (filter?.terms !== undefined) this.#owner.index.follow();
    const reader = new Reader(this.#parts, options, session, filter, this.placeOf(options.initial));
    if (options.initial === 'latest') reader.earlierCount = this.#parts.log.entriesCount;
    this.#byName.set(reader.name, reader);
    if (this.hasMissed(options.initial, filter)) reader.tellGap(reader.position);
    return reader;
  }

  /** Whether a message after this start was trimmed that may have matched. */
  hasMissed(start: InitialPosition, filter: MessageFilter | undefined): boolean {
    const { log } = this.#parts;
    const after = startInTrimmed(log, start);
    return after !== undefined && !hasOnlyTrimmedAborts(log, after) && (filter === undefined || this.#owner.index.hasMissed(filter, after));
  }

  find(name: string): ListedReader | undefined {
    const reader = this.#byName.get(name);
    return reader && new ListedReader(this.#parts, reader);
  }

  list(): ListedReader[] {
    return Array.from(this.#byName.values(), (reader) => new ListedReader(this.#parts, reader));
  }

  wake(): void {
    for (const reader of this.#byName.values()) reader.writable();
  }

  placeOf(start: InitialPosition): ReaderPlace {
    const position = startOf(this.#parts.log, start);
    const index = typeof start === 'object' ? start.position.batchIndexes?.[0] : undefined;
    if (typeof start !== 'object' || index === undefined) return { position, batch: undefined };
    return { position, batch: { position: start.position, skippedCount: start.isInclusive ? index : index + 1 } };
  }

  /** Once a new ledger has begun, the earlier one can be trimmed. */
  advanced(isNewLedger: boolean): void {
    if (isNewLedger && this.count > 0) void this.tellPositions();
    else this.tellPositionsLater();
  }

  tellPositionsLater(): void {
    if (this.#byName.size > 0) this.#noticeTimer ??= this.#parts.clock.after(noticeDelayMs, () => void this.tellPositions());
  }

  /** A quiet reader would otherwise resume at its last message, long after that was trimmed. */
  tellPositions(): Promise<void> {
    const { clock, tenant } = this.#parts;
    this.#noticeTimer?.cancel();
    this.#noticeTimer = undefined;
    return inSlices(
      clock,
      tenant,
      eachInSteps(this.#byName.values(), readersPerStep, (reader) => reader.tellPosition()),
    );
  }

  closed(reader: Reader): void {
    this.#byName.delete(reader.name);
    this.#owner.countGone(reader.traffic);
  }

  /** Before a move the readers get a last notice, because the next owner cannot tell whether trimmed messages would have matched. */
  close(reason: EndReason): void {
    this.#noticeTimer?.cancel();
    for (const reader of this.#byName.values()) {
      if (reason === 'unloaded') reader.tellPosition();
      reader.end(reason);
    }
  }
}
