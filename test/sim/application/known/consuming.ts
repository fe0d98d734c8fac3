import type { KnownFailure } from './known-failure.js';

export const consumingFailures: readonly KnownFailure[] = [];
