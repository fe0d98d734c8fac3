import type { KnownFailure } from './known-failure.js';

export const sendingFailures: readonly KnownFailure[] = [];
