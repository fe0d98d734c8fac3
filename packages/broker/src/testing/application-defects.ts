import type { EntryId, LedgerId } from '@daybook/proto';
import { Operations } from '../admin/operations/operations.ts';
import { LaterKeySearch } from '../admin/scalable/later-keys.ts';
import { SiblingKeys } from '../admin/scalable/sibling-keys.ts';
import { RevokedUsers } from '../cluster/auth/revoked-users.ts';
import { TenantQuotas } from '../cluster/quotas/tenant-quotas.ts';
import { KeyLanes } from '../features/subscriptions/books/key-lanes.ts';
import { Attempts } from '../features/subscriptions/dispatch/attempts.ts';
import { Workers } from '../features/subscriptions/dispatch/workers.ts';
import { Subscription } from '../features/subscriptions/subscription.ts';
import { SegmentRouter } from '../front-ends/routing/segment-router.ts';
import { WaitingMessages } from '../topics/base/waiting-messages.ts';
import { StoredPartitions } from '../topics/partitions/partitioned-topics.ts';
import { Repeats } from '../topics/publish/repeats.ts';
import { SendRecords } from '../topics/publish/send-records.ts';
import { PersistentTopic } from '../topics/topic/persistent-topic.ts';
import { type BrokerDefect, instead, together } from './defects.ts';

/** A getter of a class always has this value. */
function always<T extends object, K extends keyof T>(name: string, { prototype }: { prototype: T }, getter: K, value: T[K]): BrokerDefect {
  return {
    name,
    plant() {
      const original = Object.getOwnPropertyDescriptor(prototype, getter) as PropertyDescriptor;
      Object.defineProperty(prototype, getter, { ...original, get: () => value });
      return () => void Object.defineProperty(prototype, getter, original);
    },
  };
}

/** Faults of release 0.6.0 that are put back, and some of scalable topics and jobs. The world `application` must find them. */
export const applicationDefects: readonly BrokerDefect[] = [
  instead(
    'an idempotency key is known only to its partition',
    SiblingKeys,
    'of',
    (original) =>
      function (this: SiblingKeys, partition) {
        return { ...original.call(this, partition), ask: async () => ({ stored: [], rival: undefined }) };
      },
  ),
  instead(
    "a duplicate does not get its original's id",
    Repeats,
    'findKeys',
    (original) =>
      async function (this: Repeats, digests) {
        const found = await original.call(this, digests);
        return { ...found, stored: found.stored.map(([digest]) => [digest, [-1 as LedgerId, -1 as EntryId, -1, -1, 0]]) };
      },
  ),
  instead('a resend is recognised only while the log has its first copy', SendRecords, 'restore', () => () => undefined),
  instead('an erasure leaves values in ancestors and other partitions', LaterKeySearch, 'of', () => async () => undefined),
  together(
    "a revocation misses tokens that the cluster's key has signed",
    instead('', RevokedUsers, 'admitted', () => async (identity) => identity),
    instead('', RevokedUsers, 'watch', () => () => ({ stop: () => undefined })),
  ),
  instead(
    'the policies of a partitioned topic ignore If-Match',
    StoredPartitions,
    'setPolicy',
    (original) =>
      function (this: StoredPartitions, name, key, value) {
        return original.call(this, name, key, value);
      },
  ),
  instead(
    'tenant quotas ignore If-Match',
    TenantQuotas,
    'set',
    (original) =>
      function (this: TenantQuotas, tenant, quotas) {
        return original.call(this, tenant, quotas);
      },
  ),
  instead(
    "a user's filter releases other users' messages",
    WaitingMessages,
    'matched',
    () =>
      function (this: WaitingMessages, position) {
        this.evict(position);
      },
  ),
  instead('consumed messages wait again when their subscription is deleted', WaitingMessages, 'leaving', () => async () => undefined),
  always('a terminated topic is never deleted', PersistentTopic, 'isFinished', false),
  instead('children are read before their parents have been received', Subscription, 'hasDeliveredAllTo', () => () => true),
  instead('a message that a sealed segment has counts as new', SegmentRouter, 'isInSealedSegment', () => () => false),
  instead('a running job takes no slot of its key', KeyLanes, 'took', () => () => {}),
  instead('a worker is not told that it has lost a job', Workers, 'lose', () => () => {}),
  instead(
    'a worker cannot reclaim its jobs',
    Attempts,
    'report',
    (original) =>
      function (this: Attempts, consumer, report) {
        original.call(this, consumer, report.kind === 'reclaim' ? { ...report, attempts: [] } : report);
      },
  ),
  together(
    'nobody completes an interrupted change',
    instead('', Operations, 'notice', () => () => {}),
    instead('', Operations, 'completeAll', () => async () => {}),
  ),
];
