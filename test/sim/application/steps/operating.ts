import type { StepKind } from '../program.ts';
import { limitAge, limitDelayed } from './operating/age-limits.ts';
import { backUpAndRestore } from './operating/backup.ts';
import { subscribeCompacted } from './operating/compacted-subscription.ts';
import { eraseUser } from './operating/erase-user.ts';
import { useExtremes } from './operating/extremes.ts';
import { consumeFullDisk, measureAcknowledgements } from './operating/full-disks.ts';
import { repeatAfterIdling } from './operating/inactive-topics.ts';
import { tryLesserRights } from './operating/lesser-rights.ts';
import { prune } from './operating/prune.ts';
import { consumeLikePython } from './operating/python-client.ts';
import { reconcile } from './operating/reconcile.ts';
import { replicate } from './operating/replicate.ts';
import { retain } from './operating/retention.ts';
import { fillTenantQuota } from './operating/space.ts';
import { administerSubscriptions, expireSubscription } from './operating/subscriptions.ts';

export const operatingKinds: readonly StepKind[] = [
  administerSubscriptions,
  expireSubscription,
  limitAge,
  limitDelayed,
  retain,
  fillTenantQuota,
  subscribeCompacted,
  eraseUser,
  backUpAndRestore,
  reconcile,
  repeatAfterIdling,
  consumeFullDisk,
  measureAcknowledgements,
  replicate,
  prune,
  tryLesserRights,
  useExtremes,
  consumeLikePython,
];
