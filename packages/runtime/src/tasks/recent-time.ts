import type { Clock } from '../base/clock.ts';

// Like the clock's own methods, except that the calls of one event-loop callback share a reading. They serve statistics, timestamps
// and coarse timeouts on the path of each message, and cannot measure synchronous work.

const resolved = Promise.resolve();
const mono: { clock: unknown; ms: number } = { clock: undefined, ms: 0 };
const wall: { clock: unknown; ms: number } = { clock: undefined, ms: 0 };

export function recentMonoMs(clock: Pick<Clock, 'monoMs'>): number {
  if (mono.clock !== clock) keep(mono, clock, clock.monoMs());
  return mono.ms;
}

export function recentWallMs(clock: Pick<Clock, 'wallMs'>): number {
  if (wall.clock !== clock) keep(wall, clock, clock.wallMs());
  return wall.ms;
}

function keep(reading: typeof mono, clock: unknown, ms: number): void {
  if (mono.clock === undefined && wall.clock === undefined) void resolved.then(expire);
  reading.clock = clock;
  reading.ms = ms;
}

function expire(): void {
  mono.clock = undefined;
  wall.clock = undefined;
}
