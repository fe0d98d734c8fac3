import type { StepKind } from '../program.js';

export const readingKinds: readonly StepKind[] = [];
