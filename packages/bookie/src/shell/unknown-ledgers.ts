import type { Clock } from '@daybook/runtime';
import { checkpointDirectories } from '../last-checkpoint.ts';
import type { StoppedBookie } from '../repair-journals.ts';
import { Checkpoints } from '../storage/checkpoint/checkpoint.ts';
import { ExplicitLacs } from '../storage/checkpoint/explicit-lacs.ts';
import { LedgerStates } from '../storage/checkpoint/ledger-state.ts';
import { LedgerStateFile } from '../storage/checkpoint/ledger-state-file.ts';
import { type LocalLedger, listLocalLedgers } from './local-ledgers.ts';

/** Ledgers that older metadata, which an operator accepted, does not know: garbage collection leaves them alone. */
export async function listUnknownLedgers(bookie: StoppedBookie, isRunning = false): Promise<LocalLedger[]> {
  return (await listLocalLedgers(bookie, isRunning)).filter(({ isKept }) => isKept);
}

/** Leaves them to garbage collection, from the next start on. The caller holds the locks. */
export async function dropUnknownLedgers(bookie: StoppedBookie, ledgerIds: readonly number[], clock: Clock): Promise<void> {
  const directories = checkpointDirectories(bookie);
  const checkpoints = await Checkpoints.load(bookie.disk, directories);
  const { latest } = checkpoints;
  if (latest === undefined) return;
  const states = new LedgerStates(clock);
  const file = new LedgerStateFile(bookie.disk, directories, new ExplicitLacs());
  checkpoints.noteTaken(await file.load(states, latest.statesNumber));
  for (const ledgerId of ledgerIds) states.release(ledgerId);
  const number = checkpoints.takeNumber();
  const statesNumber = await file.save(states, number);
  await checkpoints.publish({ ...latest, number, statesNumber });
}
