import { defineCheck } from '../../checks.ts';
import { letterTopicOf, readLetters } from '../../model/consuming/dead-letters.ts';
import { beginMove, endMove } from '../../model/consuming/moves.ts';
import { aftermathMs, type Fate, type Move, type Subscription, transitMs } from '../../model/consuming/subscription.ts';
import type { Sent } from '../../model/topics.ts';
import type { Draft, StepKind, Tenant } from '../../program.ts';
import { drawEarlier } from './consume.ts';
import type { WorkerArguments } from './worker.ts';
import { Workers } from './workers.ts';

/* What an operator does to a subscription. */

const pendingCount = defineCheck('letters-pending', 'jobs.md', 'Dead letters are kept until a consumer acknowledges them or you redrive them.');
const movesBack = defineCheck('redrive-ends', 'jobs.md', '# moves them back to orders, and waits');

interface Request {
  readonly tenant: Tenant;
  readonly subscription: string;
  readonly variant?: string;
}

interface Progress {
  readonly status: string;
  readonly pending: number;
  readonly lastError: string;
}

function drawRequest(draft: Draft, isSuitable?: (args: WorkerArguments) => boolean): Request | undefined {
  const earlier = drawEarlier(draft, isSuitable);
  return earlier && { tenant: earlier.tenant, subscription: earlier.service.subscription };
}

/** Waits for the first dead letters. */
async function someLetters(subscription: Subscription): Promise<Set<Sent>> {
  const { world } = subscription;
  const hasFailed = (): boolean => subscription.allAttempts.some(({ outcome }) => outcome !== 'done' && outcome !== 'running');
  let letters = new Set<Sent>();
  if (!(await world.until(hasFailed, 5000))) return letters;
  for (let pauseMs = 100; letters.size === 0 && pauseMs < 10_000; pauseMs *= 3) {
    await world.clock.sleep(pauseMs);
    letters = await readLetters(subscription);
  }
  return letters;
}

async function redriveLetters(subscription: Subscription): Promise<void> {
  const { world, moves, name } = subscription;
  const letters = await someLetters(subscription);
  if (letters.size === 0 || moves.some(({ untilMs }) => untilMs > world.nowMs)) return;
  const isFirst = !moves.some(({ kind }) => kind === 'redrive');
  let isAccepted = false;
  const fate = (sent: Sent): Fate => {
    if (letters.has(sent)) return isAccepted && isFirst ? 'owed' : 'repeatable';
    return sent.begunMs <= move.untilMs && (!subscription.isCalm(0) || subscription.mayHaveFailed(sent)) ? 'repeatable' : 'untouched';
  };
  const move: Move = { kind: 'redrive', fromMs: world.nowMs, untilMs: Number.POSITIVE_INFINITY, trimmedUntilMs: -1, fate };
  moves.push(move);
  const path = `persistent/${letterTopicOf(subscription)}/redrive`;
  const progress = (): Promise<Progress> => world.persist(() => world.admin.get(path)) as Promise<Progress>;
  const { pending } = await progress();
  subscription.check(
    pendingCount,
    !isFirst || pending >= letters.size || moves.some(({ kind }) => kind === 'cancel'),
    () => `${pending} of the ${letters.size} dead letters of ${name} are pending`,
  );
  isAccepted = await world.admin.post(path).then(Boolean, () => false);
  let last = await progress();
  for (let pauseMs = 50; last.status === 'RUNNING' && pauseMs < 60_000; pauseMs *= 2) {
    await world.clock.sleep(pauseMs);
    last = await progress();
  }
  world.note(`${name} has been redriven: ${JSON.stringify(last)}`);
  const mayBeRefused = subscription.wasDeleted || subscription.topics.some(({ terminatedMs }) => terminatedMs !== undefined);
  subscription.check(movesBack, !isAccepted || mayBeRefused || last.status === 'SUCCESS', () => `the redrive of ${name} is ${JSON.stringify(last)}`);
  isAccepted &&= !mayBeRefused;
  endMove(subscription, move, isAccepted ? 0 : aftermathMs);
}

const redrive: StepKind<Request> = {
  name: 'redrive',
  role: 'event',
  needs: ['consume'],
  draw: (draft) => drawRequest(draft, ({ service }) => service.settings.deadLetters !== undefined && service.settings.isDurable !== false),
  async run(world, args) {
    const subscription = world.part(Workers).subscription(args.subscription);
    if (subscription !== undefined) await redriveLetters(subscription);
  },
  print: ({ subscription }) => `// The operator waits for a dead letter of ${subscription}, and redrives all.`,
};

const reposition: StepKind<Request> = {
  name: 'reset-subscription',
  role: 'event',
  weight: 0.5,
  needs: ['consume'],
  draw(draft) {
    const request = drawRequest(draft, ({ service }) => service.topics === undefined && service.settings.isDurable !== false);
    return request && { ...request, variant: draft.pick(['skip_all', 'resetcursor/0', 'replay?timestamp=0']) };
  },
  async run(world, { subscription: name, variant }) {
    const subscription = world.part(Workers).subscription(name);
    if (subscription === undefined || subscription.moves.some(({ untilMs }) => untilMs > world.nowMs)) return;
    let target: 'earliest' | 'latest' | undefined;
    const move = beginMove(subscription, 'seek', () => target);
    try {
      await world.admin.post(`${subscription.topics[0]?.path}/subscription/${name}/${variant}`);
      // Consumers may still handle the messages that they have prefetched.
      target = variant === 'skip_all' ? undefined : 'earliest';
      endMove(subscription, move, transitMs);
    } catch {
      endMove(subscription, move, 2 * aftermathMs);
    }
  },
  print: ({ tenant, subscription, variant }) => `admin.post('persistent/${tenant}/shop/orders/subscription/${subscription}/${variant}');`,
};

const disconnect: StepKind<Request> = {
  name: 'disconnect-consumers',
  role: 'event',
  weight: 0.5,
  needs: ['consume'],
  draw: (draft) => drawRequest(draft),
  run: (world, { tenant, subscription }) =>
    world.fault(() => world.admin.delete(`persistent/${tenant}/shop/orders/subscription/${subscription}/connections`).catch(() => {})),
  print: ({ subscription }) => `// The operator disconnects the consumers of ${subscription}.`,
};

export const operatorKinds: readonly StepKind[] = [redrive, reposition, disconnect];
