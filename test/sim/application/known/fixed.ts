import type { Program, Shape, Step } from '../program.js';

/** A step on the topic of `acme`. */
export function step(kind: string, args: object = {}, afterMs: number = 100): Step {
  return { kind, afterMs, args: { tenant: 'acme', ...args } };
}

export function program(shape: Shape, steps: readonly Step[], setUp: Partial<Program> = {}): Program {
  return { seed: 1, brokersCount: 2, latencyMaxMs: 1, shapes: { acme: shape, beta: 'plain' }, steps, ...setUp };
}

const sendOf = (keys: string[], afterMs: number): Step => step('send', { device: 'server', keys, color: 'red' }, afterMs);

/** Programs that showed a fault which needs a certain timing. */
export const fixedFaults: Readonly<Record<string, Program>> = {
  'sends that meet the deletion of their topic cause an unhandled rejection': program(
    'plain',
    [step('recreate', {}, 3000), sendOf(['bob', 'ann', 'bob', 'bob', 'ann', 'ann'], 50), sendOf(['bob', 'ann'], 1), step('recreate', {}, 2)],
    { seed: 200 },
  ),
  'a new producer fails with 503 during a failover': program(
    'partitioned',
    [
      step('kill-broker-at-write', { writesCount: 3 }, 350),
      sendOf(['ann'], 50),
      step('kill-broker-at-write', { writesCount: 6 }, 4500),
      step('send', { tenant: 'beta', device: 'betaServer1', keys: ['cy'], color: 'red' }, 470),
    ],
    { seed: 42 },
  ),
  'a producer is refused because of its own earlier attempt': program(
    'plain',
    [
      step('transaction', { device: 'server', variant: 'commit', messages: [{ key: 'ann' }], workMs: 0 }, 1420),
      step('trim', { durationMs: 0 }, 7180),
      step('pause-broker', { number: 4, durationMs: 15_000 }),
      sendOf(['ann'], 3000),
    ],
    { seed: 368, brokersCount: 3, latencyMaxMs: 5 },
  ),
};
