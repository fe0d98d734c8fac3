import type { StepKind } from '../program.ts';
import { limitAge } from './operating/age-limits.ts';
import { subscribeCompacted } from './operating/compacted-subscription.ts';
import { retain } from './operating/retention.ts';
import { fillTenantQuota } from './operating/space.ts';
import { administerSubscriptions, expireSubscription } from './operating/subscriptions.ts';

export const operatingKinds: readonly StepKind[] = [
  administerSubscriptions,
  expireSubscription,
  limitAge,
  retain,
  fillTenantQuota,
  subscribeCompacted,
];
