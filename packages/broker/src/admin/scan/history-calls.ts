import type { TopicName } from '@daybook/proto';
import type { Clock } from '@daybook/runtime';
import { within } from '@daybook/runtime/internal';
import type { Accounts } from '../../common/contract/accounts.ts';
import type { HistoryCalls } from '../../common/contract/history.ts';
import type { Caller, MessageIds } from '../../common/contract/topic.ts';
import { type MessageMemory, withReadMemory } from '../../common/memory/message-memory.ts';
import { lastStoredBefore, storedAtMs } from '../../features/subscriptions/reading/entry-times.ts';
import { cursorAfter } from '../../features/subscriptions/reading/scanned-messages.ts';
import type { ManagedLedger } from '../../storage/managed-ledger-api.ts';
import { partitionStart, withBatchSize } from '../../topics/base/start-position.ts';
import type { PersistentTopic } from '../../topics/topic/persistent-topic.ts';
import { finite, PartitionHistory, type ReadWork } from './partition-history.ts';

const cpuMs = { call: 0.05, id: 0.01 };
/** How long a call waits for entries that are being written. */
const appendWaitMaxMs = 1000;
/** A log's stamps follow another broker's clock that is at most this far ahead. */
const clockLeadMaxMs = 60_000;

export interface ReadParts {
  readonly clock: Clock;
  readonly memory: MessageMemory;
  readonly accounts: Accounts;
}

/** Runs a read of a topic's log in its turn, at the caller's cost. */
export async function inReadSlot<T>(
  { clock, memory, accounts }: ReadParts,
  name: TopicName,
  caller: Caller,
  read: (work: ReadWork) => Promise<T>,
): Promise<T> {
  const account = accounts.of(caller, name.tenant);
  const work = { clock, owner: account.owner, memory: memory.delivering, user: accounts.ofUser(caller) };
  await account.takeTurn(cpuMs.call);
  return account.inQueue('historySteps', () => accounts.topicReads.run(name.full, () => withReadMemory(memory, name.tenant, () => read(work))));
}

/** Serves history at a topic's owner, under the filter of the caller's token and at its cost. */
export function historyCalls(parts: ReadParts, topic: PersistentTopic, caller: Caller): HistoryCalls {
  const { log, name } = topic;
  return {
    history: (request) => inReadSlot(parts, name, caller, (work) => new PartitionHistory(topic, work, caller).step(request)),
    async locate({ ids }) {
      const located: (MessageIds | null)[] = [];
      await parts.accounts.of(caller, name.tenant).takeTurn(ids.length * cpuMs.id);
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
