import type { HoldRecord } from '@daybook/metadata/internal';
import type { Reason } from '../contract/explanation.ts';

export const deletionHoldPath = '/admin/v2/brokers/deletionHold';
export const releaseCommand = 'daybook admin resume-deletion';

/** After the release, lost subscriptions have this long to return. */
export const returnPeriodMs: number = 7 * 24 * 3_600_000;

/**
 * `held`: nothing is deleted automatically. `returning`: deletion is released, except by the default retention. In both states a
 * new subscription may be one that the older metadata lacked, and so starts at the earliest message.
 */
export type HoldState = 'held' | 'returning';

/** The key of the state among the broker's policies and a topic's effective ones. */
export const holdKey = 'deletionHold';

export function holdIn(policies: Readonly<Record<string, unknown>> | undefined): HoldState | undefined {
  return policies?.[holdKey] as HoldState | undefined;
}

export function holdStateOf(record: HoldRecord | undefined, nowMs: number): HoldState | undefined {
  if (record === undefined) return undefined;
  if (record.releasedAtMs === undefined) return 'held';
  return nowMs < record.releasedAtMs + returnPeriodMs ? 'returning' : undefined;
}

/** Changes where a new durable subscription starts. */
export function afterReconciliation<T extends { readonly initial: unknown; readonly isStartUnnamed?: boolean | undefined }>(
  policies: Readonly<Record<string, unknown>> | undefined,
  wanted: T,
): T {
  const isDefault = wanted.initial === 'latest' || wanted.isStartUnnamed;
  return isDefault && holdIn(policies) !== undefined ? { ...wanted, initial: 'earliest', isStartUnnamed: false } : wanted;
}

export const holdReasons: Readonly<Record<HoldState, Reason & { readonly wayOut: string }>> = {
  held: {
    code: 'deletion-hold',
    text: 'the metadata was reconciled from an older copy, so expiry, eviction and trimming are on hold',
    wayOut: `apply the policies and permissions that were changed since the copy, start all consumers, and run ${releaseCommand}`,
  },
  returning: {
    code: 'returning-subscriptions',
    text: 'a reconciliation may have lost subscriptions, so new ones start at the earliest message and the default retention deletes nothing',
    wayOut: `this ends seven days after the release; once all consumers have returned, run ${releaseCommand} --final`,
  },
};
