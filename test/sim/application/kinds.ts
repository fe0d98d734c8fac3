import type { StepKind } from './program.ts';
import { consumingKinds } from './steps/consuming.ts';
import { faultKinds } from './steps/faults.ts';
import { inspectingKinds } from './steps/inspecting.ts';
import { layoutKinds } from './steps/layouts.ts';
import { operatingKinds } from './steps/operating.ts';
import { readingKinds } from './steps/reading.ts';
import { sendingKinds } from './steps/sending.ts';

export const kinds: readonly StepKind[] = [
  ...sendingKinds,
  ...consumingKinds,
  ...readingKinds,
  ...faultKinds,
  ...layoutKinds,
  ...inspectingKinds,
  ...operatingKinds,
];

const byName = new Map(kinds.map((kind) => [kind.name, kind]));

export function kindNamed(name: string): StepKind {
  const kind = byName.get(name);
  if (kind === undefined) throw new Error(`the world application has no step ${name}`);
  return kind;
}
