import { z } from 'zod';
import { scalableErrors } from '../contract/scalable-topics.ts';
import { activeSegmentsMax } from '../rules/segment-layout.ts';

const amount = (value: number, text: string) => z.number().min(0).default(value).describe(text);
const segments = (value: number, text: string) => z.int().min(1).max(activeSegmentsMax).default(value).describe(text);
const splitsAbove = (value: number, what: string) => amount(value, `A segment splits above this many ${what} per second.`);
const mergesBelow = (value: number, what: string) => amount(value, `Adjacent segments merge if each stays below this many ${what} per second.`);

/** The broker's defaults. A policy names a field without the prefix: `minSegments`, and `enabled` for the first. */
const defaults = {
  scalableTopicAutoScaleEnabled: z.boolean().default(true).describe('Split and merge the segments of scalable topics by their load.'),
  scalableTopicMinSegments: segments(1, 'Active segments that a scalable topic keeps at least.'),
  scalableTopicMaxSegments: segments(64, 'Active segments beyond which a scalable topic does not split by itself.'),
  scalableTopicMaxDagDepth: amount(10, "Merges in a segment's unpruned ancestry at which it stops merging."),
  scalableTopicSplitCooldownSeconds: amount(60, 'Least time from one split to the next automatic one.'),
  scalableTopicRebucketCooldownSeconds: amount(60, 'Least time from one change of entry buckets to the next automatic one.'),
  scalableTopicMergeCooldownSeconds: amount(300, 'Least time from one merge to the next automatic one.'),
  scalableTopicMergeWindowSeconds: amount(300, 'How long two segments must stay below the merge thresholds.'),
  scalableTopicSplitMsgRateInThreshold: splitsAbove(10_000, 'published messages'),
  scalableTopicSplitMsgRateOutThreshold: splitsAbove(50_000, 'delivered messages'),
  scalableTopicSplitBytesRateInThreshold: splitsAbove(50_000_000, 'published bytes'),
  scalableTopicSplitBytesRateOutThreshold: splitsAbove(250_000_000, 'delivered bytes'),
  scalableTopicMergeMsgRateInThreshold: mergesBelow(1000, 'published messages'),
  scalableTopicMergeMsgRateOutThreshold: mergesBelow(5000, 'delivered messages'),
  scalableTopicMergeBytesRateInThreshold: mergesBelow(5_000_000, 'published bytes'),
  scalableTopicMergeBytesRateOutThreshold: mergesBelow(25_000_000, 'delivered bytes'),
  scalableTopicSplitVsRebucketMinMsgRateInThreshold: amount(
    1000,
    'Below this publish rate, more ordered consumers get entry buckets instead of a split.',
  ),
};

export const scalingSettings = {
  ...defaults,
  scalableTopicAutoScaleIntervalSeconds: z.number().min(0.1).max(3600).default(60).describe('How often the load of a scalable topic is evaluated.'),
};

type Setting = keyof typeof defaults;
type FieldOf<S> = S extends 'scalableTopicAutoScaleEnabled' ? 'enabled' : S extends `scalableTopic${infer Name}` ? Uncapitalize<Name> : never;
export type ScalingPolicy = { readonly [S in Setting as FieldOf<S>]: z.output<(typeof defaults)[S]> };
export type ScalingOverrides = Partial<ScalingPolicy>;

/** In a namespace's record, and among the policies of a topic. Persisted. */
export const scalingPolicyField = 'scalableTopicAutoScalePolicy';
export const rateKinds = ['MsgRateIn', 'MsgRateOut', 'BytesRateIn', 'BytesRateOut'] as const;

const settingOf = new Map(
  (Object.keys(defaults) as Setting[]).map((setting) => [
    setting.replace('AutoScale', '').replace(/^scalableTopic(.)/, (_, first: string) => first.toLowerCase()),
    setting,
  ]),
);

/** Later levels override single fields of earlier ones. */
export function scalingPolicy(config: Readonly<Record<Setting, unknown>>, ...levels: readonly unknown[]): ScalingPolicy {
  return Object.assign(Object.fromEntries(Array.from(settingOf, ([field, setting]) => [field, config[setting]])), ...levels) as ScalingPolicy;
}

/** Drops the fields that are null, as Java sends those that are not set. Throws `SCALABLE_INVALID`. */
export function checkedOverrides(given: Readonly<Record<string, unknown>>): ScalingOverrides {
  const fields = Object.entries(given).filter(([, value]) => value !== null);
  for (const [field, value] of fields) {
    const setting = settingOf.get(field);
    if (setting === undefined)
      throw scalableErrors.INVALID(`a scaling policy has no field ${field.slice(0, 60)}: use ${[...settingOf.keys()].join(', ')}`);
    const [issue] = defaults[setting].safeParse(value).error?.issues ?? [];
    if (issue !== undefined) throw scalableErrors.INVALID(`${field}: ${issue.message}`);
  }
  return Object.fromEntries(fields);
}

/** Why the topic would split and merge without end under this policy, if it would. */
export function contradictionIn(policy: ScalingPolicy): string | undefined {
  if (policy.minSegments > policy.maxSegments) return `minSegments (${policy.minSegments}) exceeds maxSegments (${policy.maxSegments})`;
  const kind = rateKinds.find((one) => policy[`merge${one}Threshold`] >= policy[`split${one}Threshold`]);
  return (
    kind && `merge${kind}Threshold (${policy[`merge${kind}Threshold`]}) must be below split${kind}Threshold (${policy[`split${kind}Threshold`]})`
  );
}
