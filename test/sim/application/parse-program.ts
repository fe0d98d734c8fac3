import { z } from 'zod';
import { kindNamed, kinds } from './kinds.ts';
import { type Program, shapes, tenants } from './program.ts';

const milliseconds = z.number().min(0);

const step = z
  .object({
    kind: z.string().refine((name) => kinds.some((kind) => kind.name === name), { error: 'the world has no such kind of step', abort: true }),
    afterMs: milliseconds,
    args: z.looseObject({ tenant: z.enum(tenants).optional(), variant: z.string().optional() }),
  })
  .refine(
    ({ kind, args: { variant } }) => variant === undefined || kindNamed(kind).variants?.includes(variant) !== false,
    'this kind of step has no such variant',
  );

const program = z.object({
  seed: z.int().min(0),
  brokersCount: z.int().min(2).max(3),
  latencyMaxMs: milliseconds.min(1),
  metadataLagMaxMs: milliseconds.optional(),
  storage: z.enum(['memory', 'bookies']).optional(),
  usesTopicDomain: z.boolean().optional(),
  shapes: z.record(z.enum(tenants), z.enum(shapes)),
  steps: z.array(step),
});

/** Reads a program as a failure prints it. The other arguments of its steps are not checked. */
export function parseProgram(text: string): Program {
  const given: unknown = JSON.parse(text);
  const { error } = program.safeParse(given);
  if (error !== undefined) throw new Error(z.prettifyError(error));
  return given as Program;
}
