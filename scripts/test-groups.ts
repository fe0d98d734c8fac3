// Decides which test files share a process. Loading and compiling the broker takes about 4 s of CPU, which a group pays once.
import { expectedSeconds } from './test-times.ts';

/** A process keeps what its files have leaked, so it is replaced after so many. */
const filesMax = 48;
/** A longer group could leave the other processes idle at the end. */
const secondsMax = 100;

export function secondsOf(files: readonly string[]): number {
  return files.reduce((sum, file) => sum + expectedSeconds(file), 0);
}

/** Neighbours stay together, because they run the same code. A few files are spread over all `jobs` processes. */
export function groupsOf(files: readonly string[], jobs: number): string[][] {
  const groupSeconds = Math.min(secondsMax, secondsOf(files) / jobs);
  const groups: string[][] = [];
  for (const file of files) {
    const group = groups.at(-1);
    if (group !== undefined && group.length < filesMax && secondsOf(group) < groupSeconds) group.push(file);
    else groups.push([file]);
  }
  return groups;
}
