import type { KnownFailure } from './known-failure.js';

export const readingFailures: readonly KnownFailure[] = [];
