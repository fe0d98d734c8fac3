import { readFileSync } from 'node:fs';
import { cpus, loadavg } from 'node:os';
import { pause } from '../cluster/processes.ts';

const sampleMs = 200;
const samplesMax = 50;
/** Idle JVMs use about a tenth of the machine. */
const idleShareMin = 0.7;

let busyTurnsCount = 0;

/** CPU ticks of all cores since boot. `idle` excludes I/O wait, and `stolen` is the time that the hypervisor gave to other VMs. */
function ticks(): { total: number; idle: number; stolen: number } {
  const columns = readFileSync('/proc/stat', 'utf8').split(/\s+/, 9).slice(1).map(Number);
  return { total: columns.reduce((sum, column) => sum + column), idle: columns[3] as number, stolen: columns[7] as number };
}

/** Returns a function that describes the conditions since this call. */
export function watchMachine(): () => string {
  const load = loadavg()[0]?.toFixed(1);
  const before = ticks();
  const busyTurnsBefore = busyTurnsCount;
  return () => {
    const after = ticks();
    const steal = Math.round((100 * (after.stolen - before.stolen)) / Math.max(1, after.total - before.total));
    const model = cpus()[0]?.model.replace(/\((R|TM)\)| Processor/g, '');
    const busyTurns = busyTurnsCount - busyTurnsBefore;
    const warning = busyTurns === 0 ? '' : `, **${busyTurns} ${busyTurns === 1 ? 'turn' : 'turns'} started on a busy machine**`;
    return `initial load ${load}, ${steal}% CPU steal, ${model}${warning}`;
  };
}

async function measureIdleShare(): Promise<number> {
  const before = ticks();
  await pause(sampleMs);
  const { idle, total } = ticks();
  return (idle - before.idle) / (total - before.total);
}

/**
 * Waits up to 10 s for background work to end. A server's deferred flushes and deletions would otherwise slow the next server's turn.
 * If the machine stays busy, {@link watchMachine} reports the turn.
 */
export async function untilQuiet(idleShare: () => Promise<number> = measureIdleShare): Promise<void> {
  for (let sample = 0; sample < samplesMax; sample++) if ((await idleShare()) >= idleShareMin) return;
  busyTurnsCount++;
}
