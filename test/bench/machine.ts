import { readFileSync } from 'node:fs';
import { cpus, loadavg } from 'node:os';

/** Ticks of all cores since boot, and those that the hypervisor gave to other machines. */
function ticks(): { total: number; stolen: number } {
  const columns = readFileSync('/proc/stat', 'utf8').split(/\s+/, 9).slice(1).map(Number);
  return { total: columns.reduce((sum, column) => sum + column), stolen: columns[7] as number };
}

/** Returns a function that describes the conditions since this call. */
export function watchMachine(): () => string {
  const load = loadavg()[0]?.toFixed(1);
  const before = ticks();
  return () => {
    const after = ticks();
    const steal = Math.round((100 * (after.stolen - before.stolen)) / Math.max(1, after.total - before.total));
    const model = cpus()[0]?.model.replace(/\((R|TM)\)| Processor/g, '');
    return `initial load ${load}, ${steal}% CPU steal, ${model}`;
  };
}
