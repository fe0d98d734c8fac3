import type { Disk } from '@daybook/runtime';
import { readWholeFile, replaceFile } from './storage/files/replace-file.ts';
import { syncOrFail } from './storage/files/sync-or-fail.ts';

export const incarnationFileName = 'INCARNATION';
const pendingFileName: string = `${incarnationFileName}.next`;

export interface StoredIncarnation {
  incarnation: string | undefined;
  /** Left by an interrupted renewal. It applies if another directory has already switched to it. */
  pending: string | undefined;
}

export async function readIncarnation(disk: Disk, directory: string): Promise<StoredIncarnation> {
  const read = async (name: string): Promise<string | undefined> => (await readWholeFile(disk, `${directory}/${name}`))?.toString('utf8').trim();
  return { incarnation: await read(incarnationFileName), pending: await read(pendingFileName) };
}

/**
 * Gives disks that have lost data a new incarnation, so that writers reread the metadata (rule "a request names the disks it means").
 * Every directory gets the pending file before any switches, which lets startup tell an interrupted renewal from an outdated disk.
 */
export async function renewIncarnation(disk: Disk, directories: readonly string[]): Promise<void> {
  const known: { name: string; count: number }[] = [];
  for (const directory of directories) {
    const { incarnation = '' } = await readIncarnation(disk, directory);
    const [, name, count] = /^(.*?)(?:~(\d+))?$/.exec(incarnation) ?? [];
    if (name !== undefined && name !== '') known.push({ name, count: Number(count ?? 0) });
  }
  const newest = known.sort((a, b) => a.count - b.count).at(-1);
  if (newest === undefined) return;
  for (const directory of directories) {
    const { pending } = await readIncarnation(disk, directory);
    if (pending === `${newest.name}~${newest.count}`) await endRenewal(disk, directory, 'commit');
  }
  const next = Buffer.from(`${newest.name}~${newest.count + 1}\n`);
  for (const directory of directories) await replaceFile(disk, directory, pendingFileName, next);
  for (const directory of directories) await endRenewal(disk, directory, 'commit');
}

export async function endRenewal(disk: Disk, directory: string, outcome: 'commit' | 'abort'): Promise<void> {
  const path = `${directory}/${pendingFileName}`;
  if (outcome === 'commit') await disk.rename(path, `${directory}/${incarnationFileName}`);
  else await disk.remove(path);
  await syncOrFail(() => disk.syncDirectory(directory));
}
