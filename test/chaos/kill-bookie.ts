import { readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import type { BookieId } from '@daybook/proto';
import { Cluster } from '../cluster/cluster.ts';
import { pause, until } from '../cluster/processes.ts';
import { BookieLoad } from './bookie-load.ts';
import { type EntryLog, type GarbageDetails, KilledBookie } from './killed-bookie.ts';
import { openView, type View } from './lose-bookie.ts';

export interface KillBookieOptions {
  rounds: number;
  log: (line: string) => void;
}

export interface KillBookieResult {
  problems: string[];
  acknowledged: number;
  deletedLedgers: number;
  killsWhileCompacting: number;
  startMs: number[];
}

const workMsMax = 90_000;
const compactingWaitMsMax = 6_000;
/** `METADATA` is compacted once it exceeds 1 MiB plus twice its live records, and the load keeps fewer than 100 ledgers. */
const recordCopiesBytesMax = 1.5 * 1024 * 1024;

/**
 * kill -9 of one bookie, again and again, while ledgers are written, read and deleted and its garbage collection and both compactions run. After each start every
 * acknowledged entry is there; in the end nothing is there twice, and what was deleted has given its space back.
 */
export async function killBookie({ rounds, log }: KillBookieOptions): Promise<KillBookieResult> {
  const cluster = new Cluster();
  let view: View | undefined;
  let load: BookieLoad | undefined;
  try {
    await cluster.startZooKeeper();
    const node = new KilledBookie(cluster);
    await node.start();
    view = await openView(cluster.metadata, (service) => node.countFailedAppends(service));
    load = new BookieLoad(view, Math.random);
    return await run({ rounds, log }, { node, view, load, folder: node.folder });
  } finally {
    // After a failure, the load may be waiting for a bookie that is down.
    load?.stop().catch(() => undefined);
    await view?.close();
    await cluster.end();
  }
}

async function run(
  { rounds, log }: KillBookieOptions,
  { node, view, load, folder }: { node: KilledBookie; view: View; load: BookieLoad; folder: string },
): Promise<KillBookieResult> {
  const result: KillBookieResult = {
    problems: load.problems,
    acknowledged: 0,
    deletedLedgers: 0,
    killsWhileCompacting: 0,
    startMs: [],
  };
  for (let round = 1; round <= rounds; round++) {
    const { compactions, removedLogs, deletedLedgers, compacting } = await killAtWork(node, round % 2 === 0 ? 'minor' : 'major');
    if (compacting !== undefined) result.killsWhileCompacting++;
    await pause(Math.random() * 500);
    const startMs = Math.round(await node.start());
    result.startMs.push(startMs);
    await until('the bookie is registered again', 20_000, () => view.registry.list().some(({ address }) => address === node.address));
    const problems = await load.check();
    load.problems.push(...problems);
    const { minor, major } = compactions;
    log(
      `round ${round}: killed ${compacting === undefined ? 'at work' : `during ${compacting} compaction`} after ${deletedLedgers} ledgers and ${removedLogs} logs were collected, ` +
        `${minor.logs} logs by minor and ${major.logs} by major compaction; up after ${startMs} ms; ` +
        `${load.acknowledgedCount} acknowledged, ${load.existing.length} ledgers checked: ${problems.length} problems`,
    );
    if (load.problems.length > 0) break;
  }
  await node.resumeMajorCompaction();
  await load.stop();
  load.problems.push(...(await load.check()), ...(await findDoubled(node, load, view, log)));
  load.problems.push(...(await findLeaks(node, load, folder, log)));
  return { ...result, acknowledged: load.acknowledgedCount, deletedLedgers: load.deletedCount };
}

/** Kills the bookie once both compactions have rewritten a log. The kill interrupts a `kind` compaction if one starts in time. */
async function killAtWork(node: KilledBookie, kind: 'minor' | 'major'): Promise<GarbageDetails> {
  await until('minor compaction rewrites a log', workMsMax, async () => (await node.details()).compactions.minor.logs > 0);
  await node.resumeMajorCompaction();
  await until('major compaction rewrites a log', workMsMax, async () => (await node.details()).compactions.major.logs > 0);
  const deadlineMs = performance.now() + compactingWaitMsMax;
  let details = await node.details();
  while (details.compacting !== kind && performance.now() < deadlineMs) {
    await pause(2);
    details = await node.details();
  }
  await pause(Math.random() * 30);
  await node.kill();
  return details;
}

/** After a compaction the logs hold as many entries as the ledgers have; only those of failed appends, which were sent again, may be there twice. */
async function findDoubled(node: KilledBookie, load: BookieLoad, view: View, log: (line: string) => void): Promise<string[]> {
  await pause(1_000);
  // The second one counts what is live in logs that the compaction of the first one has written.
  for (let round = 0; round < 2; round++) await node.collect();
  const service = view.pool.get(view.registry.list()[0]?.bookieId as BookieId)?.service;
  let entriesCount = 0;
  let sentAgain = 0;
  for (const { ledgerId } of load.existing) {
    const reply = await service?.listEntries(ledgerId);
    for (const { first, last } of reply?.runs ?? []) entriesCount += last - first + 1;
    sentAgain += node.failedEntries.get(ledgerId) ?? 0;
  }
  const logs = await node.measuredLogs();
  const liveCount = logs.reduce((sum, { liveEntries = 0 }) => sum + liveEntries, 0);
  log(`the ledgers have ${entriesCount} entries, ${sentAgain} of them were sent twice; the logs hold ${liveCount} live ones`);
  if (liveCount >= entriesCount && liveCount <= entriesCount + sentAgain) return [];
  return [`the ledgers have ${entriesCount} entries, ${sentAgain} of them were sent twice, but the logs hold ${liveCount} live ones`];
}

async function findLeaks(node: KilledBookie, load: BookieLoad, folder: string, log: (line: string) => void): Promise<string[]> {
  const problems: string[] = [];
  const before = await node.measuredLogs();
  const sum = (logs: readonly EntryLog[], of: 'bytes' | 'liveBytes'): number => logs.reduce((total, each) => total + (each[of] ?? 0), 0);
  const allowed = sum(before, 'liveBytes') / 0.8 + before.length * 4_096;
  if (sum(before, 'bytes') > allowed) problems.push(`${sum(before, 'liveBytes')} live bytes take ${sum(before, 'bytes')}`);
  for (const ledger of load.existing) await load.delete(ledger);
  await pause(500);
  for (let round = 0; round < 2; round++) await node.collect();
  const after = await node.logs();
  const sizeOf = (name: string): number => statSync(join(folder, name)).size;
  const all = readdirSync(folder, { recursive: true })
    .map(String)
    .filter((name) => /ledgers-\d.*\/(?!reserve$)/.test(name) && statSync(join(folder, name)).isFile());
  const files = all.filter((name) => !name.endsWith('/METADATA'));
  const bytes = files.reduce((total, name) => total + sizeOf(name), 0);
  for (const name of all.filter((one) => !files.includes(one) && sizeOf(one) > recordCopiesBytesMax))
    problems.push(`${name} has ${sizeOf(name)} bytes`);
  log(
    `${sum(before, 'bytes')} bytes in ${before.length} logs for ${sum(before, 'liveBytes')} live ones; all deleted: ${after.length} logs, ${bytes} bytes of files`,
  );
  if (bytes > 1 << 20) problems.push(`after everything was deleted, ${bytes} bytes are left: ${files.join(', ')}`);
  return problems;
}
