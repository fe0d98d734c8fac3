import type { Failure } from '../checks.ts';
import type { Program } from '../program.ts';
import type { KnownFailure } from './known-failure.ts';

export const knownFailures: readonly KnownFailure[] = [];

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
