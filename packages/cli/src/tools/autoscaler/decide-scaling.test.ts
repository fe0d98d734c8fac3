import * as fc from 'fast-check';
import t from 'tap';
import { z } from 'zod';
import { scalingSettings } from '../../members/scaling-config.ts';
import { autoscalerOptions } from './autoscaler-options.ts';
import { decideScaling, historyMs, type ScalingPolicy } from './decide-scaling.ts';
import type { Sample } from './zone-loads.ts';

const gb = 1e9;
const minute = 60_000;
const policy: ScalingPolicy = { min: 3, max: 12, diskShare: 0.6, writeBytesPerSecond: 100e6, lookaheadMs: 30 * minute, downDelayMs: 60 * minute };

interface Situation {
  /** A letter for each bookie's zone, `-` for none. An upper-case letter is a bookie that is down, and `?` one that has never started. */
  zones: string;
  /** Of 100 GB, at the end. */
  usedGb: number | number[];
  growthGbPerHour?: number;
  writtenMbPerSecond?: number;
  minutes?: number;
  journalGb?: number;
}

function historyOf({
  zones,
  usedGb,
  growthGbPerHour = 0,
  writtenMbPerSecond = growthGbPerHour / 3.6,
  minutes = 61,
  journalGb = 0,
}: Situation): Sample[] {
  return Array.from({ length: minutes + 1 }, (_, at) => ({
    atMs: at * minute,
    bookies: [...zones].map((letter, ordinal) => {
      const isUp = /[a-z-]/.test(letter);
      const usedBytes = ((Array.isArray(usedGb) ? usedGb[ordinal] : usedGb) - (growthGbPerHour * (minutes - at)) / 60) * gb;
      const disk = { totalBytes: 100 * gb, usedBytes, writtenBytes: writtenMbPerSecond * 60e6 * at, overheadBytes: journalGb * gb };
      return { bookieId: `b${ordinal}`, zone: /\w/.test(letter) ? letter.toLowerCase() : undefined, isWritable: isUp, disk: isUp ? disk : undefined };
    }),
  }));
}

const decide = (situation: Situation, more = {}) =>
  decideScaling({ ...policy, ...more }, { history: historyOf(situation), neededCount: 3, busyWith: undefined, ...more });

t.test('scaling: a gap in the samples → the delay of a scale-down starts again', async (t) => {
  const situation = { zones: 'abcabc', usedGb: 5 };
  t.equal(decide(situation).desired, 3);
  t.match(decide(situation, { history: historyOf(situation).toSpliced(10, 31) }), { desired: 6, reason: /still holds in 40 min/ });
});

t.test('scaling: situations → the count and its reason', async (t) => {
  const cases: [Situation, desired: number, reason: RegExp, more?: object][] = [
    [{ zones: 'abc', usedGb: 59 }, 3, /59% full; 3 bookies are the minimum/],
    [{ zones: 'abc', usedGb: 61 }, 6, /disks in a are 61% full, and the limit is 60%/],
    [{ zones: '---', usedGb: 61 }, 4, /^disks are 61% full/],
    [{ zones: 'abc', usedGb: [30, 30, 61] }, 6, /disks in c/],
    [{ zones: 'abc', usedGb: 40, growthGbPerHour: 42 }, 6, /40% full and would reach 61% in 30 min/],
    [{ zones: 'abc', usedGb: 40, growthGbPerHour: 38 }, 3, /minimum/],
    [{ zones: 'abc', usedGb: 40, growthGbPerHour: 42, writtenMbPerSecond: 0 }, 3, /minimum/],
    [{ zones: 'abc', usedGb: 20, growthGbPerHour: 200, minutes: 1 }, 3, /minimum/],
    [{ zones: 'abc', usedGb: 5, writtenMbPerSecond: 210 }, 9, /each bookie in a writes .*\/s, and the limit is/],
    [{ zones: 'abc', usedGb: 90 }, 5, /the maximum is 5/, { max: 5 }],
    [{ zones: 'ab', usedGb: 5 }, 3, /the minimum is 3/],
    [{ zones: '', usedGb: 5 }, 0, /scaled to 0/],
    [{ zones: 'ABC', usedGb: 90 }, 3, /no bookie has reported/],
    [{ zones: 'abc???', usedGb: 61, minutes: 5 }, 6, /waiting for new bookies/],
    [{ zones: 'abcABC', usedGb: 61, minutes: 5 }, 6, /waiting for new bookies/],
    [{ zones: 'abc???', usedGb: 61 }, 9, /61% full/],
    [{ zones: 'abcabC', usedGb: 55 }, 6, /b5 is not writable/],
    [{ zones: 'abC', usedGb: 61 }, 5, /disks in a/],
    [{ zones: 'abcabc', usedGb: 19 }, 3, /for 60 min, 3 bookies would have been at most 38% full/],
    [{ zones: 'abcabc', usedGb: 30, journalGb: 28 }, 3, /at most 32% full/],
    [{ zones: 'abcabc', usedGb: 21 }, 6, /lack headroom/],
    [{ zones: 'abcabc', usedGb: 10, growthGbPerHour: -15 }, 6, /peak of the last 60 min/],
    [{ zones: 'abcabc', usedGb: 5, writtenMbPerSecond: 40 }, 6, /lack headroom/],
    [{ zones: 'abcabc', usedGb: 5, minutes: 50 }, 6, /3 bookies would suffice, if that still holds in 10 min/],
    [{ zones: 'aabbcc', usedGb: 5 }, 5, /5 bookies would have been/],
    [{ zones: 'aabbc', usedGb: 5 }, 5, /b4 is the last bookie in its zone/],
    [{ zones: 'abcabc', usedGb: 5 }, 5, /5 bookies/, { neededCount: 5 }],
    [{ zones: 'abcabc', usedGb: 5 }, 6, /ledgers need 6/, { neededCount: 6 }],
    [{ zones: 'abcabc', usedGb: 5 }, 6, /while ledgers are being repaired/, { busyWith: 'ledgers are being repaired' }],
    [{ zones: 'abcabc', usedGb: 30 }, 6, /lack headroom/, { max: 4 }],
  ];
  for (const [situation, desired, reason, more] of cases) t.match(decide(situation, more), { desired, reason }, JSON.stringify([situation, more]));
});

t.test('scaling: the rest of a verdict → days until full, the cap, crowded and uneven bookies', async (t) => {
  t.equal(decide({ zones: 'abc', usedGb: 47, growthGbPerHour: 1 }).daysUntilFull.toFixed(3), '2.000');
  t.equal(decide({ zones: 'abc', usedGb: 47 }).daysUntilFull, undefined);
  t.same(
    [3, 6].map((max) => decide({ zones: 'abc', usedGb: 70 }, { max }).isCapped),
    [true, false],
  );
  const verdict = (usedGb: number[]) => decide({ zones: 'abcabc', usedGb });
  t.has(verdict([75, 65, 75, 10, 10, 70]), { isUneven: true });
  t.same(verdict([75, 65, 75, 10, 10, 70]).crowded, ['b0']);
  t.has(verdict([10, 30, 50, 20, 40, 60]), { isUneven: false });
});

/** A cluster in three zones whose new bookies take five minutes to start. Its data is spread evenly within each zone. */
function simulate(phases: readonly { minutes: number; gbPerHour: number }[]) {
  let history: Sample[] = [];
  let replicas = 3;
  let zoneGb = 10;
  let atMs = 0;
  const startsMs = [0, 0, 0];
  const changes: { atMs: number; isUp: boolean; zoneGb: number }[] = [];
  let fullest = 0;
  for (const { minutes, gbPerHour } of phases) {
    for (let step = 0; step < minutes; step += 2, atMs += 2 * minute) {
      // At most what the maximum can hold.
      const nextGb = Math.min(300, Math.max(0, zoneGb + gbPerHour / 30));
      const addedGb = Math.max(0, nextGb - zoneGb);
      zoneGb = nextGb;
      const up = startsMs.slice(0, replicas).map((startMs) => startMs <= atMs);
      const bookies = up.map((isUp, ordinal) => {
        const count = up.filter((other, index) => other && index % 3 === ordinal % 3).length;
        const writtenBytes = (history.at(-1)?.bookies[ordinal]?.disk?.writtenBytes ?? 0) + (addedGb * gb) / count;
        const disk = { totalBytes: 100 * gb, usedBytes: (zoneGb * gb) / count, writtenBytes };
        fullest = Math.max(fullest, disk.usedBytes / disk.totalBytes);
        return { bookieId: `b${ordinal}`, zone: isUp ? 'abc'[ordinal % 3] : undefined, isWritable: isUp, disk: isUp ? disk : undefined };
      });
      history = [...history.filter((sample) => atMs - sample.atMs <= historyMs(policy) + 2 * minute), { atMs, bookies }];
      const { desired } = decideScaling(policy, { history, neededCount: 3, busyWith: undefined });
      if (desired !== replicas) changes.push({ atMs, isUp: desired > replicas, zoneGb });
      for (let ordinal = replicas; ordinal < desired; ordinal++) startsMs[ordinal] = atMs + 5 * minute;
      replicas = desired;
    }
  }
  return { changes, fullest, replicas };
}

t.test('scaling: any sequence of growth and consumption → no disk fills, nothing flaps, and an empty cluster ends at the minimum', async (t) => {
  const phase = fc.record({ minutes: fc.integer({ min: 2, max: 150 }), gbPerHour: fc.constantFrom(0, 0, 10, 60, 200, -30, -600) });
  let changesCount = 0;
  const holds = (phases) => {
    const { changes, fullest, replicas } = simulate([...phases, { minutes: 130, gbPerHour: -60_000 }]);
    changesCount += changes.length;
    const isCalm = changes.slice(1).every((change, index) => {
      const before = changes[index];
      return change.isUp ? before.isUp || change.zoneGb > before.zoneGb : change.atMs - before.atMs >= policy.downDelayMs;
    });
    return fullest < 0.95 && isCalm && replicas === policy.min;
  };
  await fc.assert(fc.property(fc.array(phase, { maxLength: 8 }), holds), { numRuns: 30, seed: Number(process.env.TEST_SEED ?? 1) });
  t.ok(changesCount > 20, `${changesCount} changes`);
});

t.test('a scaling setting → changes the count', async (t) => {
  const pod = { environment: { KUBERNETES_SERVICE_HOST: '127.0.0.1' }, folder: t.testdir({ token: '' }) };
  const desired = (situation: Situation, settings: object) => {
    const config = z
      .object(scalingSettings)
      .parse({ bookieScaling: 'recommend', bookieScalingStatefulSet: 'bookie', bookieScalingMax: 12, ...settings });
    return decide(situation, autoscalerOptions(config, pod).policy).desired;
  };
  const rows: [settings: object, Situation, byDefault: number, whenSet: number][] = [
    [{ bookieScalingDiskPercent: 40 }, { zones: 'abc', usedGb: 50 }, 3, 6],
    [{ bookieScalingWriteBytesPerSecond: 10e6 }, { zones: 'abc', usedGb: 5, writtenMbPerSecond: 15 }, 3, 6],
    [{ bookieScalingLookaheadSeconds: 3600 }, { zones: 'abc', usedGb: 40, growthGbPerHour: 30 }, 3, 6],
    [{ bookieScalingDownDelaySeconds: 1200 }, { zones: 'abcabc', usedGb: 5, minutes: 30 }, 6, 3],
  ];
  for (const [settings, situation, ...counts] of rows)
    t.strictSame([desired(situation, {}), desired(situation, settings)], counts, Object.keys(settings).join());
});
