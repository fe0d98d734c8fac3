import { blockOfLedgerId, deleteKey, isCursorPart, LedgerIds, metadataErrors, paths } from '@daybook/metadata';
import type { LedgerId } from '@daybook/proto';
import { errorCode, forEachOf } from '@daybook/runtime';
import { inGroupsOf } from '@daybook/runtime/internal';
import { LedgerList, logNames } from './chain/ledger-list.ts';
import { deleteLedgers, type LedgerOwner, metadataOf, ownerOfLedger, recoveredEnd } from './chain/next-ledger.ts';
import { cursorLedgerAt, cursorsOf } from './cursors/cursor-record.ts';
import type { OrphanOptions } from './managed-ledger-api.ts';
import { discardUnlisted, hasTier } from './offload/discard.ts';
import type { LogContext } from './settings.ts';
import { sideLogNames } from './stored-state.ts';

const cursorsAtOnceMax = 16;
const logsAtOnceMax = 64;

/**
 * Deletes a log, in steps of which any may be the last one of this process. So first it is written down what is to be done: a note where others look for
 * deletions that have stopped, then a mark in the log's record, which takes it from whoever has it open. From the mark on the log is gone for everybody, and
 * whoever comes across it goes on: what was compacted, ledgers, cursors, the record, the note.
 */
export async function deleteLog(context: LogContext, list: LedgerList): Promise<void> {
  if (list.isAbsent) return;
  if (list.exists) {
    await noteDeletion(context, list.name);
    await list.update((info) => ({ ...info, isDeleting: true }), context.stop);
  }
  await removeRest(context, list);
}

/**
 * Goes on with a deletion that something has stopped. A log that exists stays: it was never marked, or was made anew. Nobody may make it meanwhile, which is
 * for the caller to see to: what lies below a name belongs to whoever has the name.
 */
export async function finishDeletion(context: LogContext, name: string): Promise<void> {
  const list = await LedgerList.read(context, name);
  if (list.exists) await deleteKey(context.store, paths.deletedLog(name));
  else await removeRest(context, list);
}

async function noteDeletion({ store }: LogContext, name: string, { isRepeated = false } = {}): Promise<void> {
  const put = (expected: 'absent' | 'any'): Promise<unknown> => store.put(paths.deletedLog(name), new Uint8Array(0), expected);
  // A write that fails has its whole batch repeated, so the likelier case comes first.
  await (isRepeated ? put('any') : put('absent').catch((error: unknown) => (metadataErrors.EXISTS.is(error) ? put('any') : Promise.reject(error))));
}

async function removeRest(context: LogContext, list: LedgerList): Promise<void> {
  if (!list.isAbsent) await context.onDeleting?.(list.name, context.store);
  for (const side of await Promise.all(sideLogNames(list.name).map((name) => LedgerList.read(context, name)))) await deleteLog(context, side);
  const ledgers = await list.ledgers();
  await deleteLedgers(
    context,
    ledgers.map(({ ledgerId }) => ledgerId),
  );
  const parent = paths.managedLedger(list.name);
  const parts = await context.store.children(parent);
  const cursorLedgers: LedgerId[] = [];
  await forEachOf(parts, cursorsAtOnceMax, async (part) => {
    const ledgerId = isCursorPart(part) ? await cursorLedgerAt(context, `${parent}/${part}`) : undefined;
    if (ledgerId !== undefined) cursorLedgers.push(ledgerId);
  });
  // Only a write checks the lease. It proves that these cursors do not belong to a log that the next owner has created.
  if (cursorLedgers.length > 0) await noteDeletion(context, list.name, { isRepeated: true });
  await deleteLedgers(context, cursorLedgers);
  await forEachOf(parts, cursorsAtOnceMax, (part) => deleteKey(context.store, `${parent}/${part}`));
  await list.remove();
  // A deletion does not wait for the bucket. The leader removes what this leaves.
  const unleased = context.unleased ?? context;
  if (hasTier(unleased)) context.background(discardUnlisted(unleased, list.name).catch(() => undefined));
  await deleteKey(context.store, paths.deletedLog(list.name));
}

/**
 * A ledger is made first and named in a record afterwards, and goes out of the record before it is deleted. What stops a broker in between leaves a ledger that
 * nothing names. This finds them, and removes those that nothing will name any more either.
 *
 * The proof takes no clock: the ledger is closed, and only then the records are read. Whoever names a ledger looks afterwards whether it is still open
 * (`checkNotSwept`), and does not write to it otherwise. So when both are at it at the same moment, at least one of them sees the other.
 */
export async function removeUnnamedLedgers(context: LogContext, { isComplete = false }: OrphanOptions = {}): Promise<number> {
  const block = blockOfLedgerId(await new LedgerIds(context.store).nextMin());
  const named = await namedLedgers(context);
  let removedCount = 0;
  let failure: Error | undefined;
  for await (const ledgerId of context.ledgers.list()) {
    if (context.stop.aborted) break;
    // Older metadata was accepted since it was made: the record that names it may be what that does not know.
    const isKept = blockOfLedgerId(ledgerId) < block;
    if (named.has(ledgerId) || (isKept && !isComplete)) continue;
    try {
      if (await removeUnnamed(context, ledgerId, { isKept, isComplete })) removedCount++;
    } catch (error) {
      if (metadataErrors.UNAVAILABLE.is(error) || context.store.session === 'lost') throw error;
      context.logger.info({ ledgerId, code: errorCode(error), error }, 'an orphaned ledger cannot be removed yet');
      failure ??= new Error(`the orphaned ledger ${ledgerId} is left: ${(error as Error).message}`);
    }
  }
  if (removedCount > 0) context.logger.info({ ledgersCount: removedCount }, 'removed orphaned ledgers left by an interrupted broker');
  if (isComplete && failure !== undefined) throw failure;
  return removedCount;
}

/** Notes on the way what is left of logs that are gone, for whoever owns their names. */
async function namedLedgers(context: LogContext): Promise<ReadonlySet<LedgerId>> {
  const named = new Set<LedgerId>();
  const add = async (log: string): Promise<void> => {
    try {
      await addNamed(context, log, named);
    } catch (error) {
      if (metadataErrors.UNAVAILABLE.is(error) || context.store.session === 'lost') throw error;
      // Its ledgers stay: for each of them the record would have to be read.
      context.logger.warn({ log, error }, 'the records of a log cannot be read');
    }
  };
  for await (const logs of inGroupsOf(logNames(context), logsAtOnceMax)) await forEachOf(logs, logsAtOnceMax, add);
  return named;
}

async function addNamed(context: LogContext, log: string, named: Set<LedgerId>): Promise<void> {
  const list = await LedgerList.read(context, log);
  for (const { ledgerId } of await list.ledgers()) named.add(ledgerId);
  for (const { path } of await cursorsOf(context, log)) {
    const ledgerId = await cursorLedgerAt(context, path);
    if (ledgerId !== undefined) named.add(ledgerId);
  }
  if (!list.exists && !list.isAbsent) await noteDeletion(context, log);
}

async function removeUnnamed(
  context: LogContext,
  ledgerId: LedgerId,
  { isKept, isComplete }: { isKept: boolean; isComplete: boolean },
): Promise<boolean> {
  const metadata = await metadataOf(context, ledgerId);
  const owner = metadata && ownerOfLedger(metadata);
  // Named logs and blobs have their own records.
  if (metadata === undefined || owner === undefined) return false;
  // Closing one that is just being named would do no harm, but disturb its log.
  const isYoung = context.clock.wallMs() - (metadata.createdAtMs ?? 0) < context.settings.unnamedLedgerAgeMinMs;
  if (isYoung && !(isComplete && metadata.state === 'CLOSED')) return false;
  if (await isNamed(context, owner, ledgerId)) return false;
  if (isKept) throw new Error('it is older than a rollback of the metadata, so only `daybook shell deleteledger` removes it');
  if (metadata.state !== 'CLOSED') await recoveredEnd(context, ledgerId);
  if (await isNamed(context, owner, ledgerId)) return false;
  await context.ledgers.delete(ledgerId);
  return true;
}

async function isNamed(context: LogContext, { name, cursor }: LedgerOwner, ledgerId: LedgerId): Promise<boolean> {
  if (cursor !== undefined) return (await cursorLedgerAt(context, paths.cursor(name, cursor))) === ledgerId;
  return (await LedgerList.read(context, name)).names(ledgerId);
}
