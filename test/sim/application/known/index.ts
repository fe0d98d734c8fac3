import type { Failure } from '../checks.ts';
import type { Program } from '../program.ts';
import { task } from './fixed.ts';
import type { KnownFailure } from './known-failure.ts';

export const knownFailures: readonly KnownFailure[] = [
  {
    title: 'a disk that a burst has filled stays full if the unflushed messages that remain do not fit into its reserve',
    check: 'full-disk-stays',
    detail: /with a burst behind/,
    program: task('consume-full-disk', 'a burst behind delayed jobs', 'plain', [], { storage: 'standalone' }),
  },
];

export function explains({ check, alsoFails = [], detail, kinds = [] }: KnownFailure, failure: Failure, { steps }: Program): boolean {
  return (
    [check, ...alsoFails].includes(failure.check.id) &&
    detail?.test(failure.detail) !== false &&
    kinds.every((some) => steps.some(({ kind }) => some.includes(kind)))
  );
}

export function knownAs(failure: Failure, program: Program): KnownFailure | undefined {
  return knownFailures.find((known) => explains(known, failure, program));
}
