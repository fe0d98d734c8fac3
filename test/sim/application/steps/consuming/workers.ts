import { nothingCrashes } from '../../checks.ts';
import { readLetters } from '../../model/consuming/dead-letters.ts';
import { beginMove, endMove } from '../../model/consuming/moves.ts';
import { checkOutcome } from '../../model/consuming/outcome.ts';
import { SideTopics } from '../../model/consuming/side-topics.ts';
import { type Move, Subscription } from '../../model/consuming/subscription.ts';
import { Topics } from '../../model/topics.ts';
import type { Part, World } from '../../world.ts';
import { Worker, type WorkerArguments } from './worker.ts';

const restartMs = 1000;

/** Starts workers, and restarts those that die, as a service manager does. */
export class Workers implements Part {
  readonly #world: World;
  readonly #subscriptions: Map<string, Subscription> = new Map();
  readonly #all: Worker[] = [];
  #isOver: boolean = false;

  constructor(world: World) {
    this.#world = world;
  }

  /** The worker of this name, if its consumer is open. */
  named(name: string): Worker | undefined {
    return this.#all.find(({ args, isOpen }) => args.worker === name && isOpen);
  }

  subscription(name: string): Subscription | undefined {
    return this.#subscriptions.get(name);
  }

  start(args: WorkerArguments): void {
    const world = this.#world;
    const subscription = this.subscription(args.service.subscription) ?? this.#newSubscription(args);
    this.#subscriptions.set(subscription.name, subscription);
    const start = this.#startOf(subscription);
    const worker = new Worker(subscription, args);
    this.#all.push(worker);
    const supervise = async (): Promise<void> => {
      await worker.work(() => start && endMove(subscription, start));
      if (worker.device.isAlive) return;
      await world.clock.sleep(restartMs);
      if (!this.#isOver) this.start(args);
    };
    supervise().catch((error) => world.check(nothingCrashes, false, () => error.stack));
  }

  async finish(): Promise<void> {
    const subscriptions = [...this.#subscriptions.values()];
    await Promise.all(subscriptions.map((subscription) => checkOutcome(subscription, () => this.#staff(subscription))));
    this.#isOver = true;
    await Promise.all(this.#all.filter(({ isOpen }) => isOpen).map((worker) => worker.close('client')));
    await Promise.all(subscriptions.map(readLetters));
  }

  #newSubscription({ tenant, service }: WorkerArguments): Subscription {
    const world = this.#world;
    const topics = [world.part(Topics).of(tenant), ...(service.topics === undefined ? [] : [world.part(SideTopics).of(tenant)])];
    return new Subscription(world, service.subscription, topics, service.settings);
  }

  /** The move that a new consumer makes or joins, if the subscription may not exist. */
  #startOf(subscription: Subscription): Move | undefined {
    const { moves, settings, members } = subscription;
    const last = moves.findLast(({ kind }) => kind === 'start' || kind === 'unsubscribe');
    if (last?.kind === 'start') return last;
    if (last !== undefined && last.untilMs > this.#world.nowMs) return undefined;
    // Without `start`, a topic's later subscriptions begin at the end.
    const isLater = [...this.#subscriptions.values()].some(
      (other) =>
        other.topics[0] === subscription.topics[0] &&
        other.topics.length >= subscription.topics.length &&
        other.settings.isDurable !== false &&
        other.members.some(({ readyMs }) => readyMs !== undefined),
    );
    const isCertain = members.length === 0 && !this.#world.program.steps.some(({ kind }) => kind === 'unsubscribe');
    return beginMove(
      subscription,
      'start',
      () => settings.start ?? (isLater && isCertain && subscription.topics.length === 1 ? 'latest' : undefined),
    );
  }

  #staff(subscription: Subscription): void {
    const own = this.#all.filter((worker) => worker.subscription === subscription);
    const [first] = own;
    if (first !== undefined && !own.some(({ isOpen }) => isOpen)) this.start({ ...first.args, worker: `${subscription.name}Relief${own.length}` });
  }
}
