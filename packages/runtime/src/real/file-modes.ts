import { chmod, stat } from 'node:fs/promises';

/** Files and folders with messages or metadata belong to the account that runs Daybook, whatever the umask is. */
export const privateFileMode = 0o600;
export const privateFolderMode = 0o700;

const stickyBit = 0o1000;
const othersBits = 0o007;

/**
 * Restricts an existing folder that every account can enter to its owner, which also hides the files in it. It leaves shared
 * folders such as /tmp alone, and those whose mode this process cannot change, such as the root of a volume.
 */
export async function makeFolderPrivate(path: string): Promise<void> {
  const stats = await stat(path).catch(() => undefined);
  if (stats?.isDirectory() && (stats.mode & othersBits) !== 0 && (stats.mode & stickyBit) === 0)
    await chmod(path, stats.mode & 0o7700).catch(() => undefined);
}
