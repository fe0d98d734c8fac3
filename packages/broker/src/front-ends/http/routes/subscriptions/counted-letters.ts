import type { PartitionJobs } from '../../../../common/contract/jobs.ts';
import type { ScanCursor } from '../../../../common/contract/scan.ts';
import type { PartitionAnswer } from './job-cursor.ts';

/**
 * A replay opens a dead job again while its letter stays pending, and a second failure gives it another letter. So this keeps only the
 * newest letter of each job, and none of a job whose failed message is among `openOrigins`.
 */
export function oneLetterPerDeadJob(answers: readonly PartitionAnswer[], openOrigins: ReadonlySet<string>): PartitionAnswer[] {
  const all = answers.flatMap(({ result }) => result.letters ?? []).sort((one, other) => one.timeMs - other.timeMs);
  const newest = new Map(all.map((letter) => [letter.id, letter]));
  for (const { id, origin } of all) if (origin !== undefined && openOrigins.has(origin)) newest.delete(id);
  const leftOut = all.filter((letter) => newest.get(letter.id) !== letter);
  const isLeftOut = new Set(leftOut.map(({ place }) => textOf(place)));
  const isKept = (place: ScanCursor | undefined): boolean => place === undefined || !isLeftOut.has(textOf(place));
  return answers.map(({ partition, result }) => ({ partition, result: keeping(result, isKept) }));
}

function keeping(result: PartitionJobs, isKept: (place: ScanCursor | undefined) => boolean): PartitionJobs {
  const page = result.pages?.dead;
  const dead = page && { jobs: page.jobs.filter((_, at) => isKept(page.places[at])), places: page.places.filter(isKept), end: page.end };
  const count = result.letters?.filter(({ place }) => isKept(place)).length ?? 0;
  return { ...result, counts: { dead: count }, pages: dead && { dead } };
}

/** Ledger ids are unique, so the text needs no partition. */
function textOf({ ledgerId, entryId, index }: ScanCursor): string {
  return `${ledgerId}:${entryId}:${index}`;
}
