import type { StepKind } from './program.ts';
import { consumingKinds } from './steps/consuming.ts';
import { faultKinds } from './steps/faults.ts';
import { layoutKinds } from './steps/layouts.ts';
import { operatingKinds } from './steps/operating.ts';
import { readingKinds } from './steps/reading.ts';
import { sendingKinds } from './steps/sending.ts';

export const kinds: readonly StepKind[] = [...sendingKinds, ...consumingKinds, ...readingKinds, ...faultKinds, ...layoutKinds, ...operatingKinds];

export function kindNamed(name: string): StepKind {
  const kind = kinds.find((one) => one.name === name);
  if (kind === undefined) throw new Error(`the world application has no step ${name}`);
  return kind;
}
