import type { StepKind } from '../program.js';

export const consumingKinds: readonly StepKind[] = [];
