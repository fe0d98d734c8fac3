import type { TopicName } from '@daybook/proto';
import type { Clock } from '@daybook/runtime';
import { takeTurn, within } from '@daybook/runtime/internal';
import type { HistoryCalls } from '../../common/contract/history.js';
import type { Caller, MessageIds } from '../../common/contract/topic.js';
import { workOwner } from '../../common/contract/work.js';
import { type MessageMemory, withReadMemory } from '../../common/memory/message-memory.js';
import type { UnpackWork } from '../../common/payloads/unpack.js';
import { KeyedSlots } from '../../common/workers/keyed-slots.js';
import { lastStoredBefore, storedAtMs } from '../../features/subscriptions/reading/entry-times.js';
import { cursorAfter } from '../../features/subscriptions/reading/scanned-messages.js';
import type { ManagedLedger } from '../../storage/managed-ledger-api.js';
import { partitionStart, withBatchSize } from '../../topics/base/start-position.js';
import type { PersistentTopic } from '../../topics/topic/persistent-topic.js';
import { finite, PartitionHistory } from './partition-history.js';

const cpuMs = { call: 0.05, id: 0.01 };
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

/** Serves history at a topic's owner, under the filter of the caller's token and at its cost. */
export function historyCalls(parts: ReadParts, topic: PersistentTopic, caller: Caller): HistoryCalls {
  const { log, name } = topic;
  return {
    history: (request) => inReadSlot(parts, name, caller, (work) => new PartitionHistory(topic, work, caller).step(request)),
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
