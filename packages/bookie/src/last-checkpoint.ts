import type { Disk } from '@daybook/runtime';
import { Checkpoints } from './storage/checkpoint/checkpoint.ts';
import { CheckpointDirectories } from './storage/checkpoint/checkpoint-directories.ts';
import type { Checkpoint } from './storage/checkpoint/checkpoint-format.ts';
import { LedgerDirectories } from './storage/files/ledger-directories.ts';

export interface BookieDirectories {
  disk: Disk;
  journalDirectories: readonly string[];
  ledgerDirectories: readonly string[];
}

/** All directories, each once. */
export function directoriesOf({ journalDirectories, ledgerDirectories }: Omit<BookieDirectories, 'disk'>): string[] {
  return [...new Set([...journalDirectories, ...ledgerDirectories])];
}

/** The newest checkpoint of a bookie, as a start would find it; undefined when none was ever published. Changes nothing. */
export async function lastCheckpoint(bookie: BookieDirectories): Promise<Checkpoint | undefined> {
  return (await loadCheckpoints(bookie)).latest;
}

export function loadCheckpoints(bookie: BookieDirectories): Promise<Checkpoints> {
  return Checkpoints.load(bookie.disk, checkpointDirectories(bookie));
}

export function checkpointDirectories({ disk, journalDirectories, ledgerDirectories }: BookieDirectories): CheckpointDirectories {
  return new CheckpointDirectories(new LedgerDirectories(disk, ledgerDirectories), journalDirectories);
}
