import type { ReaderOptions } from '@daybook/client';
import { filters } from '../../model/reading/filters.ts';
import { profiles, type Who } from '../../model/reading/sessions.ts';
import type { Start } from '../../model/reading/starts.ts';
import type { Topic } from '../../model/topics.ts';
import type { Draft } from '../../program.ts';
import type { World } from '../../world.ts';

/* The arguments that several kinds of steps share. */

export const startVariants = ['latest', 'earliest', 'last', 'time', 'id'] as const;

export interface From {
  readonly variant: (typeof startVariants)[number];
  /** The count of `last`, the age of a time in milliseconds, or the number of the message with the id. */
  readonly number: number;
  readonly filter?: string;
}

type StartOptions = Pick<ReaderOptions, 'startAfter' | 'last' | 'startTime'>;

export function drawWho({ tenant, pick }: Draft): Who {
  return { tenant, device: pick(['web1', 'web1', ...Object.keys(profiles)]) };
}

export function drawFilter({ random, pick }: Draft): { filter?: string } {
  return random.chance(0.4) ? { filter: pick(filters) } : {};
}

export function drawFrom(draft: Draft): From {
  const variant = draft.pick(startVariants);
  const numbers = { latest: [0], earliest: [0], last: [1, 2, 3, 5, 20, 1000], time: [-2000, 0, 50, 500, 3000, 1e9], id: [0, 1, 2, 5, 11] };
  return { variant, number: draft.pick(numbers[variant]), ...drawFilter(draft) };
}

export function startOf(world: World, topic: Topic, { variant, number }: From): [Start, StartOptions] {
  if (variant === 'latest') return [{ kind: 'latest' }, {}];
  if (variant === 'last') return [{ kind: 'last', count: number }, { last: number }];
  if (variant === 'time') return [{ kind: 'time', atMs: world.nowMs - number }, { startTime: new Date(world.clock.wallMs() - number) }];
  const known = topic.sent.filter(({ id, outcome, begunMs }) => id && outcome === 'confirmed' && topic.deletionsMs.every((atMs) => atMs < begunMs));
  const sent = variant === 'id' ? known[number % known.length] : undefined;
  return sent === undefined ? [{ kind: 'earliest' }, { startAfter: 'earliest' }] : [{ kind: 'id', sent }, { startAfter: sent.id as string }];
}

export function printFrom({ variant, number, filter }: From): string[] {
  const starts = {
    latest: [],
    earliest: ["startAfter: 'earliest'"],
    last: [`last: ${number}`],
    time: [`startTime: new Date(Date.now() - ${number})`],
    id: [`startAfter: receipts[${number} % receipts.length]`],
  };
  return [...starts[variant], ...printFilter(filter)];
}

export function printFilter(filter: string | undefined): string[] {
  return filter === undefined ? [] : [`filter: "${filter}"`];
}
