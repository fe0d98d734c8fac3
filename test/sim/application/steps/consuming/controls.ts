import { defineCheck } from '../../checks.ts';
import { beginMove, endMove, type Target } from '../../model/consuming/moves.ts';
import { aftermathMs, transitMs } from '../../model/consuming/subscription.ts';
import type { Draft, StepKind, Tenant } from '../../program.ts';
import { drawEarlier } from './consume.ts';
import type { Worker } from './worker.ts';
import { Workers } from './workers.ts';

/* What a program does to a running consumer. */

const seeks = defineCheck('consumer-seek-fails', 'client.md', "`consumer.seek('earliest')`, or `'latest'`, a date or a message.");
const unsubscribes = defineCheck('consumer-unsubscribe', 'client.md', '`consumer.unsubscribe()`, unless it has other consumers');

interface Control {
  readonly tenant: Tenant;
  readonly worker: string;
  readonly variant?: string;
  /** A duration, or a choice. */
  readonly number: number;
}

interface ControlKind extends Pick<StepKind<Control>, 'name' | 'role' | 'variants' | 'weight' | 'print'> {
  readonly numbers: readonly number[];
  act(worker: Worker, args: Control): Promise<void>;
}

function control({ numbers, act, ...kind }: ControlKind): StepKind<Control> {
  const draw = (draft: Draft): Control | undefined => {
    const { tenant, worker } = drawEarlier(draft) ?? {};
    const variant = kind.variants && { variant: draft.pick(kind.variants) };
    return tenant === undefined || worker === undefined ? undefined : { tenant, worker, ...variant, number: draft.pick(numbers) };
  };
  const run: StepKind<Control>['run'] = (world, args) => {
    const worker = world.part(Workers).named(args.worker);
    return worker && act(worker, args);
  };
  return { ...kind, needs: ['consume'], draw, run };
}

const close = control({
  name: 'close-consumer',
  role: 'event',
  variants: ['consumer', 'client'],
  numbers: [30_000, 30_000, 30_000, 500],
  act: (worker, { variant, number }) => worker.close(variant as 'consumer' | 'client', number),
  print: ({ worker, variant, number }) => `${worker}.${variant}.close({ timeoutMs: ${number} });`,
});

/** A close at a random time seldom meets work in progress. */
const deploy = control({
  name: 'deploy',
  role: 'feature',
  numbers: [1, 1, 3],
  async act({ subscription, args }, { number }) {
    const { world } = subscription;
    const workers = world.part(Workers);
    await world.until(() => subscription.allAttempts.some(({ outcome }) => outcome !== 'done'), 3000);
    for (let count = 0; count < number; count++) {
      await world.clock.sleep(300);
      const worker = workers.named(args.worker);
      await worker?.close('client');
      if (worker?.device.isAlive) workers.start(args);
    }
  },
  print: ({ worker, number }) => `// Once a job is running or has failed, ${worker} closes its client and starts again, ${number} times.`,
});

const pause = control({
  name: 'pause-consumer',
  role: 'feature',
  numbers: [50, 3000, 12_000],
  async act({ consumer, member, device, subscription: { world } }, { number }) {
    if (member.resumedMs > world.nowMs) return;
    consumer.pause();
    member.resumedMs = Number.POSITIVE_INFINITY;
    member.pausedMs += number;
    await world.whileAlive(device, device.clock.sleep(number));
    member.resumedMs = world.nowMs;
    if (device.isAlive) consumer.resume();
  },
  print: ({ worker, number }) => `${worker}.consumer.pause(); // and resume() after ${number} ms`,
});

function isMoving({ subscription: { moves, world } }: Worker): boolean {
  return moves.some(({ untilMs }) => untilMs > world.nowMs);
}

/** The argument of `seek`, and what it means. */
function seekTarget({ subscription, received }: Worker, { variant, number }: Control): [Parameters<Worker['consumer']['seek']>[0], Target] | [] {
  const { clock, nowMs } = subscription.world;
  if (variant === 'earliest' || variant === 'latest') return [variant, variant];
  if (variant === 'date') return [new Date(clock.wallMs() - number), { timeMs: nowMs - number }];
  const [message, attempt] = [...received][number % received.size] ?? [];
  return message === undefined || attempt === undefined || subscription.wasRedriven(attempt.sent, attempt.topic) ? [] : [message, attempt];
}

const seek = control({
  name: 'seek',
  role: 'feature',
  variants: ['earliest', 'latest', 'date', 'message'],
  numbers: [0, 31, 302, 3001],
  async act(worker, args) {
    const { subscription, consumer, device } = worker;
    const { world } = subscription;
    const [to, meant] = seekTarget(worker, args);
    if (to === undefined || isMoving(worker)) return;
    let target: Target | undefined;
    const move = beginMove(subscription, 'seek', () => target);
    const result = await world
      .whileAlive(
        device,
        consumer.seek(to).then(() => 'done'),
      )
      .catch((error: Error) => error);
    world.note(`${args.worker} has sought: ${result}`);
    // Pulsar's clients set the publish time by their own clock.
    const hasOwnTimes = args.variant === 'date' && world.program.steps.some(({ kind }) => kind === 'wrong-clock');
    if (result === 'done' && !hasOwnTimes) target = meant;
    // Messages from before may be under way to the other consumers.
    endMove(subscription, move, result !== 'done' ? aftermathMs : subscription.members.length > 1 ? transitMs : 0);
    const isShutOut = subscription.settings.type === 'Exclusive' && worker.member.readyMs === undefined;
    const mayFail =
      isShutOut || !worker.isOpen || !subscription.isCalm(move.fromMs) || subscription.wasDeleted || subscription.settings.isDurable === false;
    subscription.check(seeks, result === 'done' || mayFail, () => `the seek of ${args.worker} has failed: ${result}`);
  },
  print({ worker, variant, number }) {
    const to = variant === 'date' ? `new Date(Date.now() - ${number})` : variant === 'message' ? 'aReceivedMessage' : `'${variant}'`;
    return `${worker}.consumer.seek(${to});`;
  },
});

const unsubscribe = control({
  name: 'unsubscribe',
  role: 'feature',
  weight: 0.5,
  numbers: [0],
  async act(worker) {
    const { subscription, consumer, device, member } = worker;
    const { world, members, moves } = subscription;
    if (isMoving(worker)) return;
    const move = beginMove(subscription, 'unsubscribe', () => undefined);
    const others = members.filter((one) => one !== member);
    const connected = others.filter(({ readyMs }) => readyMs !== undefined);
    member.leavingMs = world.nowMs;
    const result = await world
      .whileAlive(
        device,
        consumer.unsubscribe().then(() => 'done'),
      )
      .catch((error: Error) => error);
    world.note(`${member.name} has unsubscribed: ${result}`);
    member.wasRefused = result !== 'done';
    const isCalm = subscription.isCalm(move.fromMs) && !subscription.wasDeleted;
    const stayed = connected.find(({ leavingMs }) => leavingMs === undefined);
    const isAlone = members.every((one) => one === member || (one.goneMs ?? world.nowMs) < move.fromMs);
    if (isCalm && result === 'done')
      subscription.check(unsubscribes, stayed === undefined, () => `${member.name} has unsubscribed beside ${stayed?.name}`);
    else if (isCalm) subscription.check(unsubscribes, !isAlone, () => `${member.name} could not unsubscribe: ${result}`);
    // A consumer that has connected meanwhile may have created the subscription anew, so its position stays unknown.
    // "It still closes with 4008 if one of several topics has deleted the subscription."
    const isPartial = String(result).includes('(4008)');
    if (result === 'done' && isAlone) endMove(subscription, move);
    else if (result !== 'done' && isCalm && !isPartial) moves.splice(moves.indexOf(move), 1);
    await worker.close('client');
  },
  print: ({ worker }) => `${worker}.consumer.unsubscribe();`,
});

export const controlKinds: readonly StepKind[] = [close, deploy, pause, seek, unsubscribe];
