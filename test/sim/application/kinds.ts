import type { StepKind } from './program.js';
import { consumingKinds } from './steps/consuming.js';
import { faultKinds } from './steps/faults.js';
import { layoutKinds } from './steps/layouts.js';
import { readingKinds } from './steps/reading.js';
import { sendingKinds } from './steps/sending.js';

export const kinds: readonly StepKind[] = [...sendingKinds, ...consumingKinds, ...readingKinds, ...faultKinds, ...layoutKinds];

export function kindNamed(name: string): StepKind {
  const kind = kinds.find((one) => one.name === name);
  if (kind === undefined) throw new Error(`the world application has no step ${name}`);
  return kind;
}
