import { eachInSteps } from '@daybook/runtime/internal';
import type { Survey, SurveyedSubscription } from '../../common/contract/diagnosis.ts';
import type { HasLasted } from './thresholds.ts';

/** A subscription over all partitions of its topic. */
export interface WholeSubscription {
  readonly topic: string;
  readonly subscription: string;
  readonly parts: SurveyedSubscription[];
}

export type Trouble = 'stalled-subscription' | 'no-consumers' | 'growing-backlog';

export interface SubscriptionRow extends Pick<SurveyedSubscription, 'topic' | 'subscription' | 'backlog' | 'consumers' | 'rateIn' | 'ackRate'> {
  readonly ageMs: number | null;
  /** At the rates of the last minute; null if the backlog is not shrinking. */
  readonly drainMs: number | null;
  readonly problem: Trouble | null;
  /** Problems of its topic in which it has a part. */
  readonly involvedIn: readonly ('blocking-transaction' | 'backlog-quota')[];
}

export function wholeTopic(full: string): string {
  return full.replace(/(?<=[^/])-partition-\d+$/, '');
}

function keyOf(topic: string, subscription: string): string {
  return `${topic.length} ${topic}${subscription}`;
}

/** A job for `inSlices`: for `rowOf`, the subscriptions whose backlog exceeds a quota. */
export function* overQuotaIn(surveys: readonly Survey[]): Generator<void, ReadonlySet<string>> {
  const keys = new Set<string>();
  for (const { conditions } of surveys) {
    yield* eachInSteps(
      conditions,
      500,
      (one) => one.kind === 'backlog-quota' && one.slowest !== undefined && keys.add(keyOf(wholeTopic(one.topic), one.slowest)),
    );
  }
  return keys;
}

/** A job for `inSlices`. While a topic moves, two brokers may report it: the one that has loaded it is right. */
export function* wholeSubscriptions(surveys: readonly (readonly SurveyedSubscription[])[]): Generator<void, WholeSubscription[]> {
  const owners = new Map<string, { survey: unknown; isLoaded: boolean }>();
  const busy = new Set<string>();
  for (const survey of surveys) {
    yield* eachInSteps(survey, 1000, ({ sharedWorkers }) => sharedWorkers?.isBusy && busy.add(sharedWorkers.id));
    yield* eachInSteps(survey, 1000, ({ topic, isLoaded }) => owners.get(topic)?.isLoaded || owners.set(topic, { survey, isLoaded }));
  }
  const all = new Map<string, WholeSubscription>();
  for (const survey of surveys) {
    yield* eachInSteps(survey, 500, (surveyed) => {
      if (owners.get(surveyed.topic)?.survey !== survey) return;
      const { sharedWorkers } = surveyed;
      // A partition is not stalled while its workers are busy with another.
      const part = sharedWorkers?.isFailing === false && busy.has(sharedWorkers.id) ? { ...surveyed, stalledMs: undefined } : surveyed;
      const topic = wholeTopic(part.topic);
      const key = keyOf(topic, part.subscription);
      const known = all.get(key);
      if (known === undefined) all.set(key, { topic, subscription: part.subscription, parts: [part] });
      else known.parts.push(part);
    });
  }
  return [...all.values()];
}

const troubles = [
  { kind: 'no-consumers', field: 'unattendedMs', threshold: 'noConsumersMs' },
  { kind: 'stalled-subscription', field: 'stalledMs', threshold: 'stalledMs' },
  { kind: 'growing-backlog', field: 'growingMs', threshold: 'growingMs' },
] as const;

/** A subscription's one problem, with the partition that has had it longest. */
export function troubleOf(
  { parts }: WholeSubscription,
  hasLasted: HasLasted,
): { kind: Trouble; forMs: number | null; worst: SurveyedSubscription; partsCount: number } | undefined {
  for (const { kind, field, threshold } of troubles) {
    const troubled = parts.filter((part) => hasLasted(part[field], threshold));
    if (troubled.length === 0) continue;
    if (kind === 'no-consumers' && parts.some(({ holdsChildren, consumers }) => holdsChildren && consumers > 0)) continue;
    const worst = troubled.reduce((longest, part) => ((part[field] ?? 0) > (longest[field] ?? 0) ? part : longest));
    return { kind, forMs: worst[field] ?? null, worst, partsCount: troubled.length };
  }
  return undefined;
}

export function rowOf(whole: WholeSubscription, hasLasted: HasLasted, overQuota?: ReadonlySet<string>): SubscriptionRow {
  let backlog = 0;
  let consumers = 0;
  let rateIn = 0;
  let ackRate = 0;
  let drainMs = 0;
  let ageMs: number | undefined;
  for (const part of whole.parts) {
    backlog += part.backlog;
    rateIn += part.rateIn;
    ackRate += part.ackRate;
    // A consumer attaches to every partition.
    consumers = Math.max(consumers, part.consumers);
    if (part.ageMs !== undefined) ageMs = Math.max(ageMs ?? 0, part.ageMs);
    drainMs = Math.max(drainMs, drainMsOf(part));
  }
  return {
    topic: whole.topic,
    subscription: whole.subscription,
    backlog,
    ageMs: backlog === 0 ? 0 : ageMs === undefined ? null : Math.round(ageMs),
    drainMs: Number.isFinite(drainMs) ? Math.round(drainMs) : null,
    consumers,
    rateIn: Math.round(rateIn * 100) / 100,
    ackRate: Math.round(ackRate * 100) / 100,
    problem: troubleOf(whole, hasLasted)?.kind ?? null,
    involvedIn: [
      ...(whole.parts.some(({ blockedMs }) => hasLasted(blockedMs, 'transactionMs')) ? (['blocking-transaction'] as const) : []),
      ...(overQuota?.has(keyOf(whole.topic, whole.subscription)) ? (['backlog-quota'] as const) : []),
    ],
  };
}

function drainMsOf({ backlog, consumers, rateIn, ackRate }: SurveyedSubscription): number {
  // A subscription that keeps up always has a few messages in flight.
  if (backlog === 0 || (consumers > 0 && backlog <= ackRate)) return 0;
  return consumers > 0 && ackRate > rateIn ? (1000 * backlog) / (ackRate - rateIn) : Number.POSITIVE_INFINITY;
}

const byName = (a: SubscriptionRow, b: SubscriptionRow): number => compare(a.subscription, b.subscription) || compare(a.topic, b.topic);
const neverMs = Number.POSITIVE_INFINITY;

/** Names ascend, and the others put the worst first. */
export const rowOrders = {
  backlog: (a, b) => b.backlog - a.backlog || byName(a, b),
  age: (a, b) => (b.ageMs ?? 0) - (a.ageMs ?? 0) || b.backlog - a.backlog || byName(a, b),
  drain: (a, b) => compare(b.drainMs ?? neverMs, a.drainMs ?? neverMs) || b.backlog - a.backlog || byName(a, b),
  name: byName,
} satisfies Record<string, (a: SubscriptionRow, b: SubscriptionRow) => number>;

function compare<T extends string | number>(a: T, b: T): number {
  return a < b ? -1 : Number(a > b);
}
