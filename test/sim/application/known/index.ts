import type { Failure } from '../checks.ts';
import type { Program } from '../program.ts';
import { task } from './fixed.ts';
import type { KnownFailure } from './known-failure.ts';

export const knownFailures: readonly KnownFailure[] = [
  {
    title: 'a small disk stays full after all that is not delayed has been consumed',
    check: 'full-disk-stays',
    detail: /with many delayed jobs/,
    program: task('consume-full-disk', 'many delayed jobs', 'plain', [], { storage: 'standalone' }),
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
