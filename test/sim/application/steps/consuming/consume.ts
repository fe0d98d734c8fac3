import { redOnly, type Settings } from '../../model/consuming/subscription.ts';
import type { Draft, StepKind } from '../../program.ts';
import { type Habit, habits } from './handlers.ts';
import type { Style } from './loops.ts';
import { type Service, topicsOf, type WorkerArguments } from './worker.ts';
import { Workers } from './workers.ts';

export const types = ['Exclusive', 'Failover', 'Shared', 'Key_Shared'] as const;
const costlyHabits: readonly Habit[] = ['very-long', 'blocks-long', 'extends-long'];

/** A property with one of the values, or none. */
function maybe<K extends string, V>({ random, pick }: Draft, chance: number, name: K, values: readonly V[]): { [key in K]?: V } {
  return random.chance(chance) ? ({ [name]: pick(values) } as { [key in K]: V }) : {};
}

function suits(habit: Habit, style: Style, { ackTimeoutMs }: Settings): boolean {
  if (style === 'ack-up-to-here' || style === 'binary') return ['quick', 'slow', 'long', 'blocks', 'dies'].includes(habit);
  if (habit === 'fetch-fails' || habit === 'reads') return style === 'run';
  if (habit === 'forgets') return style !== 'run' && ackTimeoutMs !== undefined;
  return habit !== 'postpones' || style !== 'run';
}

function drawService(draft: Draft, isQueue: boolean): Service {
  const { pick, random, integer, tenant } = draft;
  const subscription = draft.name('billing');
  const type = isQueue ? 'Shared' : pick(types);
  const topics = maybe(draft, 0.2, 'topics', ['list', 'list', 'pattern'] as const);
  const isCumulative = (type === 'Exclusive' || type === 'Failover') && random.chance(0.2);
  const style = isCumulative ? 'ack-up-to-here' : pick<Style>(['run', 'run', 'run', 'run', 'for-await', 'receive', 'abort']);
  const letterTopic = topics.topics !== undefined || random.chance(0.2) ? { topic: `${tenant}/shop/failed-${subscription}` } : {};
  const settings: Settings = {
    type,
    ...maybe(draft, 0.8, 'start', ['earliest', 'earliest', 'earliest', 'latest'] as const),
    ...maybe(draft, isQueue ? 0.8 : 0.3, 'ackTimeoutMs', [1000, 2000, 5000, 30_000]),
    ...maybe(draft, 0.5, 'deadLetters', [{ maxRetries: integer(1, 3), ...letterTopic }]),
    ...maybe(draft, 0.4, 'retryDelayMs', [0, 100, 100, 7000]),
    ...maybe(draft, 0.2, 'retryDelayMaxMs', [7000]),
    ...maybe(draft, 0.15, 'filter', [redOnly]),
    ...maybe(draft, type === 'Shared' ? 0.35 : 0, 'concurrencyPerKey', [1, 1, 2]),
    ...maybe(draft, topics.topics === 'list' ? 0.6 : 0, 'isPrioritized', [true]),
    ...maybe(draft, 0.04, 'isDurable', [false]),
  };
  const suitable = (Object.keys(habits) as Habit[]).filter(
    (one) => suits(one, style, settings) && (!costlyHabits.includes(one) || random.chance(0.3)),
  );
  const few: Habit[] = ['quick', pick(suitable), pick(suitable)];
  if (suitable.includes('heeds') && random.chance(0.25)) few.push('heeds', 'heeds-long');
  return { subscription, settings, ...topics, style, habits: Array.from({ length: integer(0, 6) }, () => pick(few)) };
}

function drawWorker(draft: Draft, kind: StepKind<WorkerArguments>, isQueue: boolean): WorkerArguments {
  const { tenant, random, pick } = draft;
  const running = draft.earlier(kind).filter((args) => args.tenant === tenant);
  const service = running.length > 0 && random.chance(0.65) ? pick(running).service : drawService(draft, isQueue);
  return {
    tenant,
    variant: isQueue ? service.style : (service.settings.type as string),
    worker: draft.name(random.chance(0.1) ? 'tab' : 'worker'),
    service,
    ...(service.style === 'run' && maybe(draft, 0.5, 'concurrency', [2, 4, 10])),
    ...maybe(draft, isQueue ? 1 : 0.4, 'prefetchCount', isQueue ? [0] : [0, 1, 2, 5]),
    ...maybe(draft, 0.15, 'isMultiplexed', [false]),
  };
}

function print(args: WorkerArguments): string {
  const { worker, service, concurrency = 1, prefetchCount, isMultiplexed } = args;
  const options = JSON.stringify({ ...service.settings, prefetchCount });
  const loop = service.style === 'run' ? `.run(handler, { concurrency: ${concurrency} });` : `; // a loop with ${service.style}`;
  const jobs = service.habits.length === 0 ? '' : ` // the first jobs: ${service.habits.join(', ')}`;
  const client = isMultiplexed === false ? ' // isMultiplexed: false' : '';
  return `${worker}.consumer(${JSON.stringify(topicsOf(args))}, '${service.subscription}', ${options})${loop}${jobs}${client}`;
}

export const consume: StepKind<WorkerArguments> = {
  name: 'consume',
  role: 'feature',
  variants: types,
  weight: 2,
  draw: (draft) => drawWorker(draft, consume, false),
  run: (world, args) => world.part(Workers).start(args),
  print,
};

/** The recipe: `Shared` workers without prefetching. */
export const workQueue: StepKind<WorkerArguments> = {
  ...consume,
  name: 'work-queue',
  variants: ['run', 'for-await', 'receive', 'abort'],
  needs: ['send-jobs'],
  draw: (draft) => drawWorker(draft, workQueue, true),
};

/** A Pulsar client, without the options that only the library has. */
export const binaryConsumer: StepKind<WorkerArguments> = {
  ...consume,
  name: 'binary-consumer',
  shapes: ['plain', 'partitioned'],
  draw(draft) {
    const args = drawWorker(draft, binaryConsumer, false);
    const { subscription, settings, habits } = args.service;
    const plain = { type: settings.type ?? 'Exclusive', start: 'earliest' } as const;
    const service: Service = { subscription, settings: plain, style: 'binary', habits: habits.filter((one) => suits(one, 'binary', plain)) };
    return { ...args, service, concurrency: 1 };
  },
};

/** One of the earlier workers that use the library. */
export function drawEarlier(draft: Draft, isSuitable: (args: WorkerArguments) => boolean = () => true): WorkerArguments | undefined {
  return draft.pick([...draft.earlier(consume), ...draft.earlier(workQueue)].filter(isSuitable));
}
