import { strict as assert } from 'node:assert';
import type { SimDisk } from '@daybook/runtime/sim';
import { readWholeFile } from '../storage/files/replace-file.ts';
import type { GarbageCollector } from '../storage/garbage/gc.ts';
import type { SimBookie } from './sim-bookie.ts';

/**
 * Sees that no entry log gets the id of one that was removed after there were entries in it (rule "numbers of logs never come twice"), over all runs of a bookie. One that a full disk cut
 * off before its header was written never was.
 */
export class NoReuse {
  readonly #written = new Set<string>();
  readonly #removed = new Set<string>();

  watch(disk: SimDisk): void {
    disk.beforeOperation = ({ kind, path, position = 0 }) => {
      if (!path.endsWith('.log')) return;
      const name = path.slice(path.lastIndexOf('/') + 1);
      if (kind === 'remove' && this.#written.has(name)) this.#removed.add(name);
      if (kind !== 'write') return;
      assert.ok(!this.#removed.has(name), `log ${name} is written again after it was removed`);
      if (position > 0) this.#written.add(name);
    };
  }
}

/** After garbage collection and a major compaction: every sealed log is mostly live, what is not needed is at most a fifth of each. */
export function checkSpace(collector: GarbageCollector): void {
  const { failedLogs, suspended } = collector.status();
  assert.deepEqual(failedLogs, []);
  assert.deepEqual(suspended, { minor: false, major: false });
  for (const log of collector.logs()) {
    assert.notEqual(log.state, 'damaged');
    assert.ok(log.liveShare === undefined || log.liveShare >= 0.8, `log ${log.logId} (${log.state}) is live for ${log.liveShare} only`);
  }
}

/** Every file of a log belongs to a log that there is, and nothing half-made is left. */
export async function checkFiles(sim: SimBookie): Promise<void> {
  const known = new Set((sim.bookie?.garbageCollector.logs() ?? []).map(({ logId }) => logId.toString(16).padStart(16, '0')));
  const { directories } = sim.bookie?.status() ?? { directories: [] };
  for (const { path } of directories.filter(({ isLedgers }) => isLedgers)) {
    for (const name of await sim.queue.complete(sim.disk.list(path))) {
      // A checkpoint may be in progress, and the next erasure writes over its own.
      assert.ok(!name.endsWith('.new') || ['lastMark.new', 'ERASED.new'].includes(name), `${path}/${name} is left over`);
      const [stem, suffix] = name.split('.') as [string, string?];
      if (suffix === 'log' || suffix === 'idx') assert.ok(known.has(stem), `${path}/${name} belongs to no log`);
    }
  }
}

/** The ledgers of which any file has a payload, in whatever place. */
export function ledgersOnDisk(sim: SimBookie): Promise<number[]> {
  const { disk, config } = sim;
  const search = async (): Promise<number[]> => {
    const found = new Set<number>();
    for (const directory of new Set([...config.journalDirectories, ...config.ledgerDirectories])) {
      for (const name of await disk.list(directory)) {
        // A running bookie may have removed it.
        const bytes = await readWholeFile(disk, `${directory}/${name}`).catch(() => undefined);
        for (const [, ledger] of bytes?.toString('latin1').matchAll(/\/0\.(\d+)\/\d+(?=\/0\.)/g) ?? []) found.add(Number(ledger));
      }
    }
    return [...found].sort((a, b) => a - b);
  };
  return sim.queue.complete(search());
}
