import { bytesText } from '@daybook/runtime/internal';
import { type Sample, sum, type ZoneLoad, zoneLoads } from './zone-loads.ts';

export interface ScalingPolicy {
  readonly min: number;
  readonly max: number;
  /** The share of a zone's disks that the forecast may reach. */
  readonly diskShare: number;
  /** For one bookie. */
  readonly writeBytesPerSecond: number;
  readonly lookaheadMs: number;
  readonly downDelayMs: number;
}

export interface ScalingInput {
  /** Oldest first, and not empty. */
  readonly history: readonly Sample[];
  /** The bookies that the ensembles and groups of existing ledgers need. */
  readonly neededCount: number;
  /** Why no replica should move now. */
  readonly busyWith: string | undefined;
}

export interface ScalingVerdict {
  readonly desired: number;
  readonly reason: string;
  /** Even the maximum is too few. */
  readonly isCapped: boolean;
  readonly daysUntilFull: number | undefined;
  /** New entries should avoid these bookies. */
  readonly crowded: readonly string[];
  /** Old ledgers should move to emptier bookies. */
  readonly isUneven: boolean;
}

type Count = Pick<ScalingVerdict, 'desired' | 'reason'> & { readonly isCapped?: boolean };

/** Scaling down must leave the load within this part of each limit. The gap keeps a scale-down from causing a scale-up. */
const downFactor = 2 / 3;
/** The default of `diskUsageThreshold`. */
const readOnlyShare = 0.95;
const unevenShare = 0.15;
const gapMsMax = 300_000;
const dayMs = 86_400_000;

/** Growth and write load are averaged over this time, and a new bookie is expected within it. */
export function rateWindowMs({ lookaheadMs }: ScalingPolicy): number {
  return lookaheadMs / 3;
}

/** How much history a decision uses. */
export function historyMs(policy: ScalingPolicy): number {
  return Math.max(policy.downDelayMs, rateWindowMs(policy));
}

/** The number of bookies that the cluster should have. docs/reference/autoscaling.md explains the rules. */
export function decideScaling(policy: ScalingPolicy, input: ScalingInput): ScalingVerdict {
  const recent = zoneLoads(input.history, rateWindowMs(policy));
  const lasting = zoneLoads(input.history, historyMs(policy));
  const growing = lasting.filter(({ growthBytesPerMs }) => growthBytesPerMs > 0);
  const fullInMs = growing.map(
    ({ totalBytes, usedBytes, growthBytesPerMs }) => Math.max(0, readOnlyShare * totalBytes - usedBytes) / growthBytesPerMs,
  );
  return {
    isCapped: false,
    ...(scaleUp(policy, input.history, recent) ?? scaleDown(policy, input, { recent, lasting })),
    daysUntilFull: growing.length === 0 ? undefined : Math.min(...fullInMs) / dayMs,
    crowded: recent.flatMap((zone) => crowdedIn(policy, zone)),
    isUneven: recent.some((zone) => Math.max(...sharesOf(zone)) - Math.min(...sharesOf(zone)) > unevenShare),
  };
}

/** Undefined if the bookies that are up suffice. */
function scaleUp(policy: ScalingPolicy, history: readonly Sample[], zones: readonly ZoneLoad[]): Count | undefined {
  const { atMs, bookies } = history.at(-1) as Sample;
  const replicas = bookies.length;
  if (replicas === 0) return { desired: 0, reason: 'the bookies were scaled to 0' };
  if (replicas < policy.min) return { desired: policy.min, reason: `the minimum is ${policy.min} bookies` };
  const worst = zones.toSorted((a, b) => pressure(policy, b, 0) - pressure(policy, a, 0))[0];
  if (worst === undefined) return { desired: replicas, reason: 'no bookie has reported its disks' };
  if (pressure(policy, worst, 0) <= 1) return undefined;

  const plans = zones.map((zone) => ({ zone, addedCount: 0, podsCount: bookies.filter(({ zone: name = '' }) => name === zone.name).length }));
  const addAnywhere = (): void => {
    // The scheduler picks a zone with the fewest bookies. Among those, expect the one that needs it least.
    const [plan] = plans.toSorted(
      (a, b) => a.podsCount - b.podsCount || pressure(policy, a.zone, a.addedCount) - pressure(policy, b.zone, b.addedCount),
    );
    if (plan !== undefined) Object.assign(plan, { addedCount: plan.addedCount + 1, podsCount: plan.podsCount + 1 });
  };
  const older = history.filter((sample) => atMs - sample.atMs > rateWindowMs(policy)).at(-1);
  for (const [ordinal, { zone, disk }] of bookies.entries()) {
    const isStarting = disk === undefined && older?.bookies[ordinal] === undefined;
    if (!isStarting) continue;
    const plan = plans.find((one) => one.zone.name === zone);
    if (plan !== undefined) plan.addedCount++;
    else if (zone === undefined) addAnywhere();
  }
  const fits = (): boolean => plans.every(({ zone, addedCount }) => pressure(policy, zone, addedCount) <= 1);
  const cause = loadText(policy, worst);
  if (fits()) return { desired: replicas, reason: `waiting for new bookies to start: ${cause}` };
  let desired = replicas;
  for (; desired < policy.max && !fits(); desired++) addAnywhere();
  return { desired, isCapped: !fits(), reason: fits() ? cause : `${cause}; the maximum is ${policy.max} bookies` };
}

/** Above 1, the zone needs more than its bookies and `addedCount` empty ones of the same size. */
function pressure(policy: ScalingPolicy, zone: ZoneLoad, addedCount: number): number {
  const { length } = zone.bookies;
  return (Math.max(forecastShare(policy, zone) / policy.diskShare, writeRate(zone) / policy.writeBytesPerSecond) * length) / (length + addedCount);
}

function forecastShare({ lookaheadMs }: ScalingPolicy, { usedBytes, growthBytesPerMs, totalBytes }: ZoneLoad): number {
  return (usedBytes + growthBytesPerMs * lookaheadMs) / totalBytes;
}

/** In bytes per second and bookie. */
function writeRate({ writtenBytesPerMs, bookies }: ZoneLoad): number {
  return (writtenBytesPerMs * 1000) / bookies.length;
}

function scaleDown(policy: ScalingPolicy, input: ScalingInput, zones: Record<'recent' | 'lasting', readonly ZoneLoad[]>): Count {
  const { atMs, bookies } = input.history.at(-1) as Sample;
  const replicas = bookies.length;
  const fullest = Math.max(...zones.recent.map(({ usedBytes, totalBytes }) => usedBytes / totalBytes));
  const hold = (why: string): Count => ({ desired: replicas, reason: `disks are ${percent(fullest)} full; ${why}` });
  if (replicas <= policy.min) return hold(`${replicas} bookies are the minimum`);
  const missing = bookies.find(({ disk, isWritable }) => disk === undefined || !isWritable);
  if (missing !== undefined) return hold(`no scale-down while ${missing.bookieId} is not writable`);
  if (replicas <= input.neededCount) return hold(`the ensembles or bookie groups of ledgers need ${input.neededCount} bookies`);

  const staying = (zone: ZoneLoad, count: number) => zone.bookies.filter(({ ordinal }) => ordinal < count);
  const emptied = zones.lasting.find((zone) => staying(zone, replicas - 1).length === 0);
  if (emptied !== undefined) return hold(`${bookies.at(-1)?.bookieId} is the last bookie in its zone`);
  const shareWith = (count: number): number[] =>
    zones.lasting.map((zone, index) => {
      const growthBytesPerMs = Math.max(zone.growthBytesPerMs, zones.recent[index]?.growthBytesPerMs ?? 0);
      // A bookie that leaves hands over its entries, but not its journal.
      const droppedBytes = sum(zone.bookies, ({ ordinal, disk }) => (ordinal < count ? 0 : (disk.overheadBytes ?? 0)));
      return (zone.peak.usedBytes - droppedBytes + growthBytesPerMs * policy.lookaheadMs) / sum(staying(zone, count), ({ disk }) => disk.totalBytes);
    });
  const fits = (count: number): boolean =>
    shareWith(count).every((share) => share <= downFactor * policy.diskShare) &&
    zones.lasting.every((zone) => zone.peak.writtenBytesPerMs * 1000 <= downFactor * policy.writeBytesPerSecond * staying(zone, count).length);
  let desired = replicas;
  while (desired > Math.max(policy.min, input.neededCount) && fits(desired - 1)) desired--;
  if (desired === replicas) return hold(`fewer bookies would lack headroom for the peak of the last ${timeText(policy.downDelayMs)}`);

  const waitMs = stableSinceMs(input.history) + policy.downDelayMs - atMs;
  if (waitMs > 0) return hold(`${desired} bookies would suffice, if that still holds in ${timeText(waitMs)}`);
  if (input.busyWith !== undefined) return hold(`no scale-down while ${input.busyWith}`);
  return {
    desired,
    reason: `for ${timeText(policy.downDelayMs)}, ${desired} bookies would have been at most ${percent(Math.max(...shareWith(desired)))} full`,
  };
}

/** Since when the count has been the same, and samples have been taken without a gap that could hide a peak. */
function stableSinceMs(history: readonly Sample[]): number {
  const breaksWith = (sample: Sample, next = sample): boolean => sample.bookies.length !== next.bookies.length || next.atMs - sample.atMs > gapMsMax;
  return (history[history.findLastIndex((sample, index) => breaksWith(sample, history[index + 1])) + 1] as Sample).atMs;
}

/** Only bookies that are well above the limit count, because avoiding them concentrates the writes on the others. */
function crowdedIn({ diskShare }: ScalingPolicy, zone: ZoneLoad): string[] {
  const threshold = Math.max(Math.min(0.9, diskShare + 0.1), zone.usedBytes / zone.totalBytes + 0.05);
  return zone.bookies.filter(({ disk }) => disk.usedBytes / disk.totalBytes > threshold).map(({ bookieId }) => bookieId);
}

function sharesOf({ bookies }: ZoneLoad): number[] {
  return bookies.map(({ disk }) => disk.usedBytes / disk.totalBytes);
}

function loadText(policy: ScalingPolicy, zone: ZoneLoad): string {
  const where = zone.name === '' ? '' : ` in ${zone.name}`;
  const forecast = forecastShare(policy, zone);
  if (forecast <= policy.diskShare)
    return `each bookie${where} writes ${bytesText(Math.round(writeRate(zone)))}/s, and the limit is ${bytesText(policy.writeBytesPerSecond)}/s`;
  const growth = zone.growthBytesPerMs === 0 ? '' : ` and would reach ${percent(forecast)} in ${timeText(policy.lookaheadMs)}`;
  return `disks${where} are ${percent(zone.usedBytes / zone.totalBytes)} full${growth}, and the limit is ${percent(policy.diskShare)}`;
}

function percent(share: number): string {
  return `${Math.ceil(share * 100 - 1e-9)}%`;
}

function timeText(ms: number): string {
  return ms < 120_000 ? `${Math.ceil(ms / 1000)} s` : `${Math.ceil(ms / 60_000)} min`;
}
