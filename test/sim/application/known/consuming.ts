import { program, step } from './fixed.js';
import type { KnownFailure } from './known-failure.js';

export const consumingFailures: readonly KnownFailure[] = [
  {
    title: "A seek to a message of a scalable topic skips later ones if its producer's clock was ahead",
    check: 'seek-wrong-clock',
    detail: /on a scalable topic.* by 3600000 ms/,
    program: program('scalable', [step('seek-wrong-clock', { variant: 'ahead' })]),
  },
];
