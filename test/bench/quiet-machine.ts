import { readFileSync } from 'node:fs';
import { pause } from '../chaos/processes.js';

const sampleMs = 200;
const samplesMax = 50;
/** Idle JVMs use about a tenth of the machine. */
const idleShareMin = 0.7;

/** The fields are user, nice, system, idle, iowait, irq, softirq and steal. Waiting for the disk does not count as idle. */
function cpuTicks(): { idle: number; total: number } {
  const ticks = readFileSync('/proc/stat', 'utf8').split(/\s+/, 9).slice(1).map(Number);
  return { idle: ticks[3] as number, total: ticks.reduce((sum, count) => sum + count) };
}

/** Waits up to 10 s for background work to end. A server's deferred flushes and deletions would otherwise slow the next server's turn. */
export async function untilQuiet(): Promise<void> {
  for (let sample = 0; sample < samplesMax; sample++) {
    const before = cpuTicks();
    await pause(sampleMs);
    const { idle, total } = cpuTicks();
    if (idle - before.idle >= idleShareMin * (total - before.total)) return;
  }
  console.error('the machine is still busy: measuring anyway');
}
