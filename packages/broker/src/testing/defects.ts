import { Operations } from '../admin/operations/operations.ts';
import { ClusterCalls } from '../cluster/calls/cluster-calls.ts';
import { MortalStore } from '../cluster/ownership/testing/mortal-store.ts';
import { LocalDeadLetterPublisher } from '../features/dead-letters/dead-letter-publisher.ts';
import { DeadLetterTopic } from '../features/dead-letters/dead-letter-topic.ts';
import { SourceHistory } from '../features/replication/inbound/source-history.ts';
import { SnapshotHistory } from '../features/replication/snapshot-history.ts';
import { TopicReplicator } from '../features/replication/topic-replicator.ts';
import { Consumer } from '../features/subscriptions/base/consumer.ts';
import { ReadyQueue } from '../features/subscriptions/base/ready-messages.ts';
import { Throttle } from '../features/subscriptions/base/throttle.ts';
import { Attempts } from '../features/subscriptions/dispatch/attempts.ts';
import { FailoverDispatcher } from '../features/subscriptions/dispatchers/failover.ts';
import { KeySlots } from '../features/subscriptions/dispatchers/key-slots.ts';
import { DelayedDelivery } from '../features/subscriptions/jobs/delayed-delivery.ts';
import { DueTimes } from '../features/subscriptions/jobs/due-times.ts';
import { Jobs } from '../features/subscriptions/jobs/jobs.ts';
import { Subscription } from '../features/subscriptions/subscription.ts';
import { testCaller } from '../features/subscriptions/testing/topic-world.ts';
import { AbortedEntries } from '../features/transactions/aborted-entries.ts';
import { CoordinatorState } from '../features/transactions/coordinator-state.ts';
import { ReservedMessages } from '../features/transactions/reserved-messages.ts';
import { AckSet } from '../storage/cursors/ack-set.ts';
import { BatchAcks } from '../storage/cursors/batch-acks.ts';
import { CursorStore } from '../storage/cursors/cursor-store.ts';
import { beforeAll } from '../storage/managed-ledger-api.ts';
import { ManagedLedgers } from '../storage/managed-ledgers.ts';
import { Deduplication } from '../topics/publish/deduplication.ts';
import { PublishControl } from '../topics/publish/publish-control.ts';
import { StoredMessages } from '../topics/topic/stored-messages.ts';

/** A deliberate defect in a part of the broker: the model must find it. */
export interface BrokerDefect {
  readonly name: string;
  /** Returns how it is undone. */
  plant(): () => void;
}

/** One method of a class does something else. */
export function instead<T extends object, K extends keyof T>(
  name: string,
  { prototype }: { prototype: T },
  method: K,
  make: (original: T[K]) => T[K],
): BrokerDefect {
  return {
    name,
    plant: () => {
      const original = prototype[method];
      prototype[method] = make(original);
      return () => {
        prototype[method] = original;
      };
    },
  };
}

/** A defect that takes several changes. */
export function together(name: string, ...parts: readonly BrokerDefect[]): BrokerDefect {
  return {
    name,
    plant() {
      const undo = parts.map((part) => part.plant());
      return () => undo.map((one) => one());
    },
  };
}

/** A getter of a class always has this value. */
export function always<T extends object, K extends keyof T>(name: string, { prototype }: { prototype: T }, getter: K, value: T[K]): BrokerDefect {
  return {
    name,
    plant() {
      const original = Object.getOwnPropertyDescriptor(prototype, getter) as PropertyDescriptor;
      Object.defineProperty(prototype, getter, { ...original, get: () => value });
      return () => void Object.defineProperty(prototype, getter, original);
    },
  };
}

export const brokerDefects: readonly BrokerDefect[] = [
  instead('an acknowledgement takes those before it along', AckSet, 'add', () => AckSet.prototype.addUpTo),
  instead('one message of a batch takes all of it along', BatchAcks, 'add', () => () => ({ addedCount: 1, isDone: true })),
  instead('what is acknowledged of a batch comes again with the rest', BatchAcks, 'acknowledged', () => () => []),
  instead('acknowledgements are never written', CursorStore, 'changed', () => () => undefined),
  instead('delayed messages come at once', DelayedDelivery, 'holds', () => () => false),
  instead('delayed messages never come', DelayedDelivery, 'release', () => () => undefined),
  instead('a key goes to a new consumer while the old one works on it', KeySlots, 'gave', () => () => undefined),
  instead('what a consumer held when it left stays with it', Jobs, 'takeBack', () => () => undefined),
  instead('what is given back is forgotten', DueTimes, 'add', () => () => undefined),
  instead('messages that are ready again are forgotten', ReadyQueue, 'add', () => () => undefined),
  instead('sent again counts as new', Deduplication, 'isDuplicate', () => () => false),
  instead('what is found in the log does not count for deduplication', Deduplication, 'found', () => () => undefined),
  instead(
    'dead letters are sent without a look at those that are there',
    LocalDeadLetterPublisher,
    'arrived',
    () => () => Promise.resolve(new Set<string>()),
  ),
];

/** Each of these has an example in `lifecycle.test.ts` that must find it. */
export const lifecycleDefects: readonly BrokerDefect[] = [
  instead(
    'full-disk cleanup ignores retention',
    StoredMessages,
    'trim',
    () =>
      function (this: StoredMessages) {
        return this.truncate(testCaller);
      },
  ),
  instead(
    'new partitions get no policies',
    ManagedLedgers,
    'describe',
    (original) =>
      async function (this: ManagedLedgers, name) {
        const found = await original.call(this, name);
        return found && { ...found, properties: new Map() };
      },
  ),
  instead('nothing holds dead letters', DeadLetterTopic, 'expectFromBroker', () => async () => undefined),
  instead(
    'a Failover consumer that is active again waits for itself',
    FailoverDispatcher,
    'remove',
    (original) =>
      function (this: FailoverDispatcher, consumer) {
        const wasActive = this.activeConsumer === consumer;
        original.call(this, consumer);
        const former = this.activeConsumer;
        if (wasActive) Object.defineProperty(this, 'handingOver', { configurable: true, get: () => (former?.heldCount ? former : undefined) });
      },
  ),
  instead(
    'a clean close counts as a failure',
    Consumer,
    'close',
    (original) =>
      function (this: Consumer) {
        original.call(this);
      },
  ),
  instead(
    'one failed message repeats its batch',
    Attempts,
    'giveBack',
    (original) =>
      function (this: Attempts, consumer, ids, ...rest) {
        original.call(this, consumer, ids === 'all' ? ids : ids.map(({ ledgerId, entryId }) => ({ ledgerId, entryId })), ...rest);
      },
  ),
  instead(
    'a dispatch rate that refills between two clock readings sets no timer',
    Throttle,
    'allow',
    (original) =>
      function (this: Throttle, count, bytes) {
        const allowedCount = original.call(this, count, bytes);
        if (this.limitedBy === undefined) this.untilMs = undefined;
        return allowedCount;
      },
  ),
  instead(
    'a publish rate that refills between two clock readings wakes nobody',
    PublishControl,
    'onDrain',
    (original) =>
      function (this: PublishControl, task, isReplicator) {
        if (this.isFull(isReplicator)) original.call(this, task, isReplicator);
      },
  ),
];

export const transactionDefects: readonly BrokerDefect[] = [
  instead('aborted entries are left out of snapshots', AbortedEntries, 'words', () => function* () {}),
  instead('two transactions may acknowledge one message', ReservedMessages, 'conflictWith', () => () => undefined),
  instead(
    'a commit does not wait for its cursor',
    Subscription,
    'commit',
    () =>
      async function (this: Subscription, acks) {
        for (const { message } of acks) this.settlement.settle(message);
      },
  ),
  instead(
    'transactions never time out',
    CoordinatorState,
    'begin',
    (original) =>
      function (this: CoordinatorState, body, nowMs) {
        return { ...original.call(this, body, nowMs), timeoutMs: 1e9 };
      },
  ),
  instead(
    'only the first participant learns the outcome',
    CoordinatorState,
    'topicsOf',
    (original) =>
      function (this: CoordinatorState, id) {
        return new Set([...original.call(this, id)].slice(0, 1));
      },
  ),
];

export const geoDefects: readonly BrokerDefect[] = [
  instead('a resent entry counts as new', SourceHistory, 'has', () => () => false),
  instead(
    'an update names the newest snapshot, passed or not',
    SnapshotHistory,
    'newestPassed',
    (original) =>
      function (this: SnapshotHistory) {
        return original.call(this, () => true);
      },
  ),
  instead(
    'a response overtakes the entries that it covers',
    TopicReplicator,
    'sendMarker',
    (original) =>
      function (this: TopicReplicator, marker) {
        return original.call(this, marker, beforeAll);
      },
  ),
];

export const adminDefects: readonly BrokerDefect[] = [
  instead(
    'a call reaches whichever topic has the name',
    ClusterCalls,
    'at',
    (original) =>
      function (this: ClusterCalls, { name }, requester) {
        return original.call(this, { name }, requester);
      },
  ),
  instead(
    'the store checks neither leases nor incarnations',
    MortalStore,
    'put',
    (original) =>
      function (this: MortalStore, path, value, expected, { lease: _, ...options } = {}) {
        return original.call(this, path, value, expected, options);
      },
  ),
  together(
    'nobody resumes an operation',
    ...(['notice', 'completeAll'] as const).map((method) => instead('', Operations, method, () => async () => {})),
  ),
];
