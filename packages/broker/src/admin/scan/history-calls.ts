import type { Position, TopicName } from '@daybook/proto';
import type { Clock } from '@daybook/runtime';
import { takeTurn, within } from '@daybook/runtime/internal';
import {
  gapBefore,
  type HistoryCalls,
  type HistoryMatch,
  type HistoryRequest,
  type HistoryStep,
  idBefore,
  type Selection,
} from '../../common/contract/history.js';
import { type ScanCursor, scanLimits } from '../../common/contract/scan.js';
import type { Caller, MessageIds } from '../../common/contract/topic.js';
import { userOf, workOwner } from '../../common/contract/work.js';
import { Subject } from '../../common/filters/message-filter.js';
import { type MessageMemory, withReadMemory } from '../../common/memory/message-memory.js';
import type { UnpackWork } from '../../common/payloads/unpack.js';
import { KeyedSlots } from '../../common/workers/keyed-slots.js';
import { checkLetterAccess } from '../../features/dead-letters/letter-access.js';
import { lastStoredBefore, storedAtMs } from '../../features/subscriptions/reading/entry-times.js';
import { cursorAfter, MessageReader, type ScannedMessage, type ScanStep } from '../../features/subscriptions/reading/scanned-messages.js';
import { wantedFilter } from '../../features/subscriptions/subscription-filter.js';
import type { Cursor, ManagedLedger } from '../../storage/managed-ledger-api.js';
import { lastStable } from '../../storage/visibility.js';
import { checkOwnId } from '../../topics/base/foreign-ids.js';
import { partitionStart, withBatchSize } from '../../topics/base/start-position.js';
import type { PersistentTopic } from '../../topics/topic/persistent-topic.js';
import { idOf, matchOf } from './scan-formats.js';

const cpuMs = { call: 0.05, id: 0.01 };
/** Marks are stored after so many messages, so that an interrupted call has made progress. */
const marksAtOnceMax = 1000;
/** How long a call waits for entries that are being written. */
const appendWaitMaxMs = 1000;
/** A log's stamps follow another broker's clock that is at most this far ahead. */
const clockLeadMaxMs = 60_000;

/** A read reserves memory that deliveries share. So few run at once, and one user's cannot fill the slots of a topic. */
const slots = new WeakMap<MessageMemory, Record<'ofOwners' | 'ofTopics', KeyedSlots>>();

function slotsOf(clock: Clock, memory: MessageMemory): Record<'ofOwners' | 'ofTopics', KeyedSlots> {
  const own = slots.get(memory) ?? {
    ofOwners: new KeyedSlots(clock, { slotsMax: 4, holdMaxMs: 5000 }),
    ofTopics: new KeyedSlots(clock, { slotsMax: 8 }),
  };
  slots.set(memory, own);
  return own;
}

export interface ReadParts {
  readonly clock: Clock;
  readonly memory: MessageMemory;
}

/** Runs a read of a topic's log in its turn, at the caller's cost. */
export async function inReadSlot<T>(
  { clock, memory }: ReadParts,
  name: TopicName,
  caller: Caller,
  read: (work: UnpackWork) => Promise<T>,
): Promise<T> {
  const work = { clock, owner: workOwner(caller, name.tenant), memory: memory.delivering };
  await takeTurn(clock, work.owner, cpuMs.call);
  const { ofOwners, ofTopics } = slotsOf(clock, memory);
  return ofOwners.run(work.owner, () => ofTopics.run(name.full, () => withReadMemory(memory, name.tenant, () => read(work))));
}

/** Serves history and read marks at a topic's owner, under the filter of the caller's token and at its cost. */
export function historyCalls(parts: ReadParts, topic: PersistentTopic, caller: Caller): HistoryCalls {
  const { log, name } = topic;
  const reading = <T>(read: (history: PartitionHistory) => Promise<T>): Promise<T> =>
    inReadSlot(parts, name, caller, (work) => read(new PartitionHistory(topic, work, caller)));
  return {
    history: (request) => reading((history) => history.step(request)),
    async locate({ ids }) {
      const located: (MessageIds | null)[] = [];
      await takeTurn(parts.clock, workOwner(caller, name.tenant), ids.length * cpuMs.id);
      for (const id of ids) located.push(log.ledger(id.ledgerId) === undefined ? null : await withBatchSize(log, id));
      return located;
    },
    async storedAtMs(position) {
      const entry = await log.readOne(position);
      return entry === undefined ? null : finite(storedAtMs(log, entry));
    },
    async gapAt({ storedAtMs: timeMs }) {
      await confirmedBefore(parts.clock, log, timeMs);
      return cursorAfter(await lastStoredBefore(log, timeMs));
    },
    startFor: async ({ to }) => partitionStart(log, to, await topic.storage.startOf(to)),
    async markRead({ subscription: unreadIn, id, filter }) {
      const subscription = topic.subscriptions.get(unreadIn);
      const mark = (ids: readonly MessageIds[]): Promise<void> => subscription.commit(ids.map((message) => ({ message, isCumulative: false })));
      if (id !== undefined) return mark(await reading((history) => history.entriesOf(id)));
      // The subscription acknowledges what the token's filter rejects in any case.
      if (!filter?.trim()) return subscription.commit([{ message: lastStable(log), isCumulative: true }]);
      await reading(async (history) => {
        const ids: MessageIds[] = [];
        for await (const { messages } of history.steps({ filter, unreadIn }, cursorAfter(lastStable(log)), marksAtOnceMax))
          if (ids.push(...messages.flatMap(idsOf)) >= marksAtOnceMax) await mark(ids.splice(0));
        await mark(ids);
      });
    },
  };
}

/** Resolves when no further entry can be confirmed with an earlier time. */
async function confirmedBefore(clock: Clock, log: ManagedLedger, timeMs: number): Promise<void> {
  log.stampFrom(Math.min(timeMs, clock.wallMs() + clockLeadMaxMs));
  const untilMs = clock.monoMs() + appendWaitMaxMs;
  while (log.pendingBytes > 0 && (log.ledger(log.lastConfirmed.ledgerId)?.lastStamp?.storedAtMs ?? 0) < timeMs && clock.monoMs() < untilMs) {
    let watch: { stop(): void } | undefined;
    const appended = new Promise<void>((resolve) => {
      watch = log.onAppended(log.lastConfirmed, resolve);
    });
    await within(clock, untilMs - clock.monoMs(), appended);
    watch?.stop();
  }
}

/** Reads backward what a reader of the caller would receive. */
class PartitionHistory {
  readonly #topic: PersistentTopic;
  readonly #caller: Caller;
  readonly #reader: MessageReader;

  constructor(topic: PersistentTopic, work: UnpackWork, caller: Caller) {
    checkLetterAccess(topic, caller, 'consume');
    this.#topic = topic;
    this.#caller = caller;
    this.#reader = new MessageReader(topic.log, work);
  }

  async step(request: HistoryRequest): Promise<HistoryStep> {
    const { log, name } = this.#topic;
    const { cursor: from, count, bytesMax, partitions } = request;
    // A cursor at the start of a ledger may be that of an empty one which the log has dropped.
    if (from.ledgerId !== Number.MAX_SAFE_INTEGER && (from.entryId > 0 || from.index > 0)) checkOwnId(log, name.full, from);
    const { cost } = this.#reader;
    const end = cursorAfter(lastStable(log));
    const matches: HistoryMatch[] = [];
    const result = (cursor?: ScanCursor): HistoryStep => ({ matches, cursor, end, scannedCount: cost.messages });
    let bytes = 0;
    for await (const step of this.steps(request, from, count, idBefore(end))) {
      for (const scanned of step.messages) {
        const match = matchOf(scanned, finite(step.storedAtMs as number), name.partition, bytesMax);
        bytes += match.bytes;
        if (matches.push(match) === count || bytes >= (bytesMax ?? Number.POSITIVE_INFINITY)) return result(gapBefore(match.id));
      }
      const isSpent = cost.messages * partitions >= scanLimits.scannedMessages || cost.bytes * partitions >= scanLimits.scannedBytes;
      if (isSpent || this.#reader.indexedCount * partitions >= scanLimits.indexedEntries) return result(step.cursor);
    }
    return result();
  }

  async *steps(
    { filter: own, unreadIn }: Selection,
    from: ScanCursor,
    expectedCount: number,
    upTo: Position = idBefore(from),
  ): AsyncGenerator<ScanStep> {
    const { log, name, subscriptions, storage } = this.#topic;
    const wanted = wantedFilter(name, { caller: this.#caller, filter: own });
    const filter = typeof wanted === 'object' ? wanted : undefined;
    // Nothing is marked in a partition that the subscription has not reached yet.
    const marks = unreadIn === undefined ? undefined : subscriptions.find(unreadIn)?.cursor;
    const isSkipped = marks && ((position: Position): boolean => marks.isAcknowledged(position));
    for await (const step of this.#reader.steps({
      ...{ direction: 'backward', from, after: marks?.markDelete ?? log.beforeFirst, upTo, expectedCount },
      only: { index: storage.index, required: filter?.required ?? [], user: userOf(this.#caller), isSkipped },
      accepts: filter && ((metadata) => filter.matches(new Subject(metadata))),
    })) {
      const forReaders = step.messages.filter(({ metadata }) => metadata.onlyForSubscription === undefined);
      yield { ...step, messages: marks === undefined ? forReaders : unreadOf(forReaders, marks) };
    }
  }

  /** What acknowledges this message. The log decides on the size of its batch, and on its chunks. */
  async entriesOf(id: MessageIds): Promise<MessageIds[]> {
    const { log } = this.#topic;
    const position = { ledgerId: id.ledgerId, entryId: id.entryId };
    if (log.ledger(id.ledgerId) === undefined || log.countBetween(idBefore(gapBefore(position)), lastStable(log)) === 0) return [];
    const own = await withBatchSize(log, { ...id, batchSize: 0 });
    if (own.batchIndexes !== undefined) return own.batchIndexes.every((index) => index < (own.batchSize ?? 0)) ? [own] : [];
    const range = { from: gapBefore(position), after: log.beforeFirst, upTo: position };
    for await (const { messages } of this.#reader.steps({ direction: 'forward', ...range }))
      return messages[0]?.batchIndex === -1 ? idsOf(messages[0]) : [position];
    return [];
  }
}

/** The messages are from one entry. */
function unreadOf(messages: readonly ScannedMessage[], marks: Cursor): readonly ScannedMessage[] {
  const [first] = messages;
  if (first === undefined || marks.isAcknowledged(first.position)) return [];
  const read = new Set(first.batchIndex < 0 ? [] : marks.acknowledgedPart(first.position, first.batchSize));
  return messages.filter(({ batchIndex }) => !read.has(batchIndex));
}

/** With those of its leading chunks. */
function idsOf(scanned: ScannedMessage): MessageIds[] {
  return [...scanned.stored.slice(0, -1).map(({ position }) => position), idOf(scanned)];
}

/** An entry without a stamp in an open ledger has no time yet, and JSON has no infinity. */
function finite(timeMs: number): number {
  return Math.min(timeMs, Number.MAX_SAFE_INTEGER - 1);
}
