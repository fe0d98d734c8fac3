import type { Failure } from '../checks.ts';
import type { Program } from '../program.ts';
import { task } from './fixed.ts';
import type { KnownFailure } from './known-failure.ts';

export const knownFailures: readonly KnownFailure[] = [
  {
    title: "a confirmed erasure leaves a job's key and failure reason in the log of a standalone's metadata",
    check: 'erased-in-file',
    detail: /has left (\S+ in standalone:\/data\/metadata\/[^ ,]+(, |$))+$/,
    program: task('erase-user', 'a cancelled job', 'plain', [], { storage: 'standalone' }),
  },
  {
    title: 'a subscription with many holes stores nothing on a full disk',
    check: 'full-disk-consuming',
    program: task('consume-full-disk', 'many delayed jobs'),
  },
  {
    title: "an acknowledgement's cost grows with the earlier ones",
    check: 'ack-bytes',
    program: task('measure-acknowledgements', 'among delayed jobs'),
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
