import { isDeepStrictEqual } from 'node:util';
import { describeObservation, describeStep, type Observation, type Program, type Step } from './program.ts';

/** The first step at which the brokers disagree. Later steps are not compared, because the brokers' states have diverged. */
export interface Difference {
  /** Ends with that step. */
  program: Program;
  step: Step;
  /** The observations of the earlier steps, on which both agree. */
  agreed: Observation[];
  pulsar: Observation;
  daybook: Observation;
}

export function firstDifference(program: Program, pulsar: readonly Observation[], daybook: readonly Observation[]): Difference | undefined {
  const index = program.steps.findIndex((_, index) => !isDeepStrictEqual(pulsar[index], daybook[index]));
  if (index < 0) return undefined;
  return {
    program: { ...program, steps: program.steps.slice(0, index + 1) },
    step: program.steps[index] as Step,
    agreed: pulsar.slice(0, index),
    pulsar: pulsar[index] ?? {},
    daybook: daybook[index] ?? {},
  };
}

export function describeProgram({ partitions, schema, steps }: Program, observations: readonly Observation[]): string {
  const lines = steps.map((step, index) => {
    const isSilent = Object.keys(observations[index] ?? {}).length === 0;
    return `  ${describeStep(step)}${isSilent ? '' : `  -> ${describeObservation(observations[index])}`}`;
  });
  return [`  topic${partitions ? ` partitions=${partitions}` : ''}${schema ? ` schema=${schema}` : ''}`, ...lines].join('\n');
}

export function describeDifference({ program, agreed, pulsar, daybook }: Difference): string {
  return `${describeProgram(program, agreed)}\n    Pulsar:  ${describeObservation(pulsar)}\n    Daybook: ${describeObservation(daybook)}`;
}
