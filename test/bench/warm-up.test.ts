import t from 'tap';
import { hasStoppedFalling, WarmUps } from './warm-up.ts';

/** Warm-ups on a virtual clock. `warm` takes the cost at each second of the warm-up, and resolves to its length. */
function virtual(secondsMax?: number) {
  let nowMs = 0;
  const warmUps = new WarmUps(secondsMax, () => nowMs);
  const warm = async (server: { name: string }, costAt: (seconds: number) => number | undefined) => {
    const startMs = nowMs;
    await warmUps.warm(server, async (seconds) => {
      nowMs += seconds * 1000;
      return costAt((nowMs - startMs) / 1000);
    });
    return (nowMs - startMs) / 1000;
  };
  return { warmUps, warm };
}

const level = () => 10;
const falling = (seconds: number) => 1000 * 0.98 ** seconds;

t.test('one disturbed window neither ends a warm-up nor prolongs it', async (t) => {
  t.equal(hasStoppedFalling([10, 10, 10, 10, 10]), false, 'five windows are too few');
  t.equal(hasStoppedFalling([10, 10, 10, 10, 10, 10]), true);
  t.equal(hasStoppedFalling([10, 30, 10, 10, 4, 10]), true);
  t.equal(hasStoppedFalling([20, 18, 16, 14, 40, 10]), false);
});

t.test('a long warm-up notices a fall that is too slow for neighbouring windows', async (t) => {
  const costs = Array.from({ length: 21 }, (_, index) => 0.99 ** index);
  t.equal(hasStoppedFalling(costs.slice(-6)), true);
  t.equal(hasStoppedFalling(costs), false);
});

t.test('only a JVM takes a minute when the cost is level', async (t) => {
  const { warm } = virtual();
  const pulsar = { name: 'Pulsar' };
  t.equal(await warm(pulsar, level), 60);
  t.equal(await warm(pulsar, level), 60, 'and again for the next workload');
  t.equal(await warm({ name: 'Daybook' }, level), 18);
});

t.test('a warm-up outlasts a fall that continues beyond the first minute', async (t) => {
  const seconds = await virtual().warm({ name: 'Kafka' }, (seconds) => falling(Math.min(seconds, 54)));
  t.ok(seconds > 60 && seconds < 120, `${seconds} s`);
});

t.test('a cost that keeps falling ends at the limit, and the caption says so', async (t) => {
  const { warm, warmUps } = virtual();
  const pulsar = { name: 'Pulsar' };
  t.equal(await warm(pulsar, falling), 120);
  t.equal(await warm(pulsar, level), 60);
  t.equal(await warm({ name: 'Daybook' }, level), 18);
  await warm({ name: 'Bare' }, () => undefined);
  t.equal(
    warmUps.text,
    'after warm-ups until the CPU per message stopped falling (Pulsar 60 to 120 s, of which 1 of 2 ended at the time limit; Daybook 18 s)',
  );
});

t.test('a trial lowers the limits, or skips the warm-up', async (t) => {
  t.equal(await virtual(1).warm({ name: 'Pulsar' }, level), 1);
  const { warm, warmUps } = virtual(0);
  t.equal(await warm({ name: 'Pulsar' }, level), 0);
  t.equal(warmUps.text, 'without a warm-up');
});
