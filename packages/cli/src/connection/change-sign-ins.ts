import { mkdirSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { lockFolder } from '@daybook/runtime/internal';
import { readSignIns, type SignIn, signInsFile } from './stored-sign-ins.ts';

/** Longer than a renewal can take. */
const lockWaitMs = 60_000;

/** One process at a time reads, changes and writes the file. Readers need no lock, because it is replaced whole. */
export async function changeSignIns(change: (all: readonly SignIn[]) => readonly SignIn[] | Promise<readonly SignIn[]>): Promise<void> {
  const file = signInsFile();
  mkdirSync(dirname(file), { recursive: true, mode: 0o700 });
  const lock = await waitForLock(dirname(file));
  try {
    const before = readSignIns();
    const draft = `${file}.new`;
    rmSync(draft, { force: true });
    const after = await change(before);
    if (after === before) return;
    writeFileSync(draft, `${JSON.stringify(after, undefined, 2)}\n`, { mode: 0o600, flag: 'wx', flush: true });
    renameSync(draft, file);
  } finally {
    await lock.release();
  }
}

async function waitForLock(folder: string): Promise<{ release(): Promise<void> }> {
  for (const deadlineMs = performance.now() + lockWaitMs; ; await sleep(Math.random() * 100)) {
    try {
      return await lockFolder(folder);
    } catch (error) {
      if ((error as { code?: string }).code !== 'DISK_LOCKED' || performance.now() > deadlineMs) throw error;
    }
  }
}
