import type { EntryId, LedgerId } from '@daybook/proto';
import { Operations } from '../admin/operations/operations.ts';
import { LaterKeySearch } from '../admin/scalable/later-keys.ts';
import { SiblingKeys } from '../admin/scalable/sibling-keys.ts';
import { RevokedUsers } from '../cluster/auth/revoked-users.ts';
import type { AgeLimits } from '../cluster/policies/ageing.ts';
import { TenantQuotas } from '../cluster/quotas/tenant-quotas.ts';
import { Attempts } from '../features/subscriptions/dispatch/attempts.ts';
import { KeyLanes } from '../features/subscriptions/jobs/key-lanes.ts';
import { Workers } from '../features/subscriptions/jobs/workers.ts';
import { CompactedReads } from '../features/subscriptions/reading/compacted-reads.ts';
import { Subscription } from '../features/subscriptions/subscription.ts';
import { testCaller } from '../features/subscriptions/testing/topic-world.ts';
import { SegmentRouter } from '../front-ends/routing/segment-router.ts';
import { OpenManagedLedger } from '../storage/managed-ledger.ts';
import { ObjectReads } from '../storage/offload/object-reads.ts';
import { OffloadRecords } from '../storage/offload/offload-records.ts';
import { WaitingMessages } from '../topics/base/waiting-messages.ts';
import { StoredPartitions } from '../topics/partitions/partitioned-topics.ts';
import { SharedKeySlots } from '../topics/parts/shared-key-slots.ts';
import { Subscriptions } from '../topics/parts/subscriptions.ts';
import { Repeats } from '../topics/publish/repeats.ts';
import { SendRecords } from '../topics/publish/send-records.ts';
import { PersistentTopic } from '../topics/topic/persistent-topic.ts';
import { StoredMessages } from '../topics/topic/stored-messages.ts';
import { Ageing } from '../topics/upkeep/ageing.ts';
import { always, type BrokerDefect, instead, together } from './defects.ts';
import { operatingDefects } from './operating-defects.ts';
import { storedStateDefects } from './stored-state-defects.ts';

/** Topics get other limits of age than their policies say. */
function ageing(name: string, change: (limits: AgeLimits) => AgeLimits): BrokerDefect {
  return instead(
    name,
    Ageing,
    'apply',
    (original) =>
      function (this: Ageing, limits) {
        original.call(this, change(limits));
      },
  );
}

/** Faults of release 0.6.0 that are put back, and some of scalable topics, jobs and an operator's tasks. The world `application` must find them. */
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
        this.evict(() => position);
      },
  ),
  instead('consumed messages wait again when their subscription is deleted', WaitingMessages, 'leaving', () => async () => undefined),
  always('a terminated topic is never deleted', PersistentTopic, 'isFinished', false),
  instead('children are read before their parents have been received', Subscription, 'hasDeliveredAllTo', () => () => true),
  instead('a message that a sealed segment has counts as new', SegmentRouter, 'isInSealedSegment', () => () => false),
  instead('a running job takes no slot of its key', KeyLanes, 'took', () => () => {}),
  instead('a limit per key holds only in each partition', SharedKeySlots, 'roomOf', () => () => Number.POSITIVE_INFINITY),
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
  instead(
    'offloaded messages lose their last byte',
    ObjectReads,
    'read',
    (original) =>
      async function (this: ObjectReads, ...args) {
        const entries = await original.apply(this, args);
        return entries.map((entry) => ({ ...entry, payload: entry.payload.subarray(0, -1) }));
      },
  ),
  instead('the record of a deleted object stays', OffloadRecords, 'remove', () => async () => {}),
  instead('the segments of a converted topic inherit no subscriptions', Subscriptions, 'inherit', () => async () => {}),
  instead(
    'a conversion empties the old partitions',
    PersistentTopic,
    'terminate',
    (original) =>
      async function (this: PersistentTopic, ...args) {
        await this.storage.truncate(testCaller);
        return original.apply(this, args);
      },
  ),
  instead('a cleared backlog stays', StoredMessages, 'skip', () => async () => {}),
  instead(
    'a subscription can be created twice',
    Subscriptions,
    'create',
    (original) =>
      async function (this: Subscriptions, name, ...rest) {
        if (this.find(name) === undefined) await original.call(this, name, ...rest);
      },
  ),
  instead(
    'a subscription can be deleted while it is in use',
    Subscriptions,
    'delete',
    (original) =>
      function (this: Subscriptions, name, _force, id) {
        return original.call(this, name, true, id);
      },
  ),
  instead(
    'a reset by time goes to the end',
    Subscription,
    'seek',
    (original) =>
      function (this: Subscription, _to, options) {
        return original.call(this, 'latest', options);
      },
  ),
  always('subscriptions never expire', Subscription, 'unusedMs', 0),
  always('subscriptions expire at once', Subscription, 'unusedMs', Number.MAX_SAFE_INTEGER),
  ageing('a TTL is cut in half', (limits) => ({ ...limits, ttlMs: limits.ttlMs && limits.ttlMs / 2 })),
  instead('an age quota evicts nothing', Subscription, 'expire', () => async () => 0),
  ageing('a retention keeps nothing', (limits) => ({ ...limits, retention: { ...limits.retention, ageMs: 0, bytes: 0 } })),
  instead("a tenant's quota does not free the current ledger", OpenManagedLedger, 'trimIfConsumed', () => async () => {}),
  instead('a compacted subscription skips the view', CompactedReads, 'covers', () => () => false),
  ...storedStateDefects,
  ...operatingDefects,
];
