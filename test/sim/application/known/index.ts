import type { Failure } from '../checks.ts';
import type { Program } from '../program.ts';
import { program, step, task } from './fixed.ts';
import type { KnownFailure } from './known-failure.ts';

const prioritizedService = {
  subscription: 'billing1',
  settings: {
    type: 'Key_Shared',
    start: 'earliest',
    deadLetters: { maxRetries: 2, topic: 'acme/shop/failed-billing1' },
    retryDelayMaxMs: 7000,
    isPrioritized: true,
  },
  topics: 'list',
  style: 'abort',
  habits: ['throws-late', 'quick'],
};

export const knownFailures: readonly KnownFailure[] = [
  {
    title: 'a disk that a burst has filled stays full if the unflushed messages that remain do not fit into its reserve',
    check: 'full-disk-stays',
    detail: /with a burst behind/,
    program: task('consume-full-disk', 'a burst behind delayed jobs', 'plain', [], { storage: 'standalone' }),
  },
  {
    title: 'a prioritized Key_Shared worker gets a job of a later topic while one of an earlier topic waits',
    check: 'topic-priority',
    detail: /\(Key_Shared on /,
    program: program(
      'plain',
      [
        step('consume', { variant: 'Key_Shared', worker: 'worker2', service: prioritizedService }, 10),
        step('send-jobs', { variant: 'second-topic', keys: ['bob', 'cy'] }, 7),
        step('send-jobs', { variant: 'now', keys: ['ann', 'bob', 'bob', 'cy', 'ann', 'ann', 'bob', 'cy'] }, 20),
      ],
      { seed: 500_026, latencyMaxMs: 5 },
    ),
  },
  {
    title: 'after a conversion, a message without a key is stored again although its sequence id is not new',
    check: 'sequence-id-stored',
    kinds: [['resume-import'], ['convert']],
    program: program(
      'partitioned',
      [
        step('resume-import', { device: 'acmeServer2', topic: 'topic4', variant: 'without keys', pauseMs: 2000 }, 802),
        step('convert', { number: 1 }, 1570),
      ],
      { seed: 500_032 },
    ),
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
