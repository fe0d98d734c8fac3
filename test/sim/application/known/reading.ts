import type { Program, Shape } from '../program.js';
import type { KnownFailure } from './known-failure.js';

/** Each step is its kind, the pause before it, and its arguments. */
function program(shape: Shape, ...steps: [kind: string, afterMs: number, args: object][]): Program {
  const all = steps.map(([kind, afterMs, args]) => ({ kind, afterMs, args: { tenant: 'acme' as const, ...args } }));
  return { seed: 1, brokersCount: 2, latencyMaxMs: 1, shapes: { acme: shape, beta: 'plain' }, steps: all };
}

const reader = { name: 'reader1', device: 'web1', variant: 'earliest', number: 0, way: 'loop', restMs: 0 };
const message = { device: 'acmeServer1', keys: ['ann'], color: 'red' };

export const readingFailures: readonly KnownFailure[] = [
  {
    title: 'A reader whose startTime is in the future gets earlier messages',
    check: 'start-time',
    detail: /before its start in the future/,
    program: program('plain', ['read', 0, { ...reader, variant: 'time', number: -2000 }], ['send', 500, message]),
  },
  {
    title: "A reader's receive() without a timeout returns undefined after 30 s",
    check: 'receive-timeout',
    detail: /without a timeoutMs returned undefined/,
    program: program('plain', ['read', 0, { ...reader, way: 'receive' }], ['send', 31_000, message]),
  },
];
