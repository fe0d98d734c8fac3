import type { Client, ClientError, ConnectionEvent, Consumer, ConsumerMessage, Topics } from '@daybook/client';
import { defineCheck } from '../../checks.ts';
import type { Device } from '../../machines/device.ts';
import { PulsarConsumer } from '../../machines/pulsar-consumer.ts';
import { checkDelivery, identify } from '../../model/consuming/deliveries.ts';
import { checkFairness } from '../../model/consuming/fairness.ts';
import { checkOnlyHandler } from '../../model/consuming/signals.ts';
import { type Attempt, isOverdue, type Member, type Settings, type Subscription } from '../../model/consuming/subscription.ts';
import { checkTiming } from '../../model/consuming/timing.ts';
import { Topics as ModelTopics } from '../../model/topics.ts';
import type { Tenant } from '../../program.ts';
import { type Habit, habits } from './handlers.ts';
import { loops, type Style } from './loops.ts';

const exclusive = defineCheck('consumer-exclusive', 'client.md', 'The only consumer. A second one gets 409.');
const goesOn = defineCheck('consumer-ends', 'client.md', 'A handle is usable at once, and connects and reconnects by itself.');
const trueNotice = defineCheck(
  'consumer-false-notice',
  'reference/client.md',
  'If a reconnect leads elsewhere, the event is `reset` and messages may repeat.',
);
const closeWaits = defineCheck('consumer-close', 'client.md', '`close` waits for running handlers and pending sends, so call it on `SIGTERM`.');
const stops = defineCheck('consumer-stopped', 'client.md', '`consumer.pause()` stops delivery until `resume()`, and `close()` stops it for good.');

/** The program that all workers of a subscription run. */
export interface Service {
  readonly subscription: string;
  readonly settings: Settings;
  readonly topics?: 'list' | 'pattern';
  readonly style: Style;
  /** For the first jobs, in the order of their arrival. The others are quick. */
  readonly habits: readonly Habit[];
}

export interface WorkerArguments {
  readonly tenant: Tenant;
  readonly variant: string;
  readonly worker: string;
  readonly service: Service;
  readonly concurrency?: number;
  readonly prefetchCount?: number;
  readonly isMultiplexed?: boolean;
}

export function topicsOf({ tenant, service }: WorkerArguments): Topics {
  if (service.topics === 'pattern') return { pattern: `persistent://${tenant}/shop/(orders|refunds)` };
  return service.topics === 'list' ? [`${tenant}/shop/orders`, `${tenant}/shop/refunds`] : `${tenant}/shop/orders`;
}

/** One run of a program with one consumer. */
export class Worker {
  readonly args: WorkerArguments;
  readonly subscription: Subscription;
  readonly device: Device;
  readonly client: Client;
  readonly consumer: Consumer;
  readonly member: Member;
  readonly received: Map<ConsumerMessage, Attempt> = new Map();

  #closedMs: number = Number.POSITIVE_INFINITY;

  constructor(subscription: Subscription, args: WorkerArguments) {
    const { world, settings } = subscription;
    const { worker: name, concurrency = 1, prefetchCount, isMultiplexed = true } = args;
    this.args = args;
    this.subscription = subscription;
    this.device = world.device(name);
    const isChoosy = settings.concurrencyPerKey !== undefined || settings.isPrioritized;
    const intake = { concurrency, prefetchCount: prefetchCount ?? (isChoosy ? 0 : undefined) };
    this.member = { name, style: args.service.style, openedMs: world.nowMs, ...intake, resumedMs: 0, pausedMs: 0 };
    subscription.members.push(this.member);
    const token = world.serviceToken(args.tenant);
    const options = { ...settings, name, ...(prefetchCount !== undefined && { prefetchCount }) };
    if (args.service.style === 'binary') {
      const addresses = world.brokers.map(({ address }) => address);
      const topic = `persistent://${topicsOf(args)}`;
      // Its loop only receives and acknowledges, and it is only closed.
      this.consumer = new PulsarConsumer(this.device, { ...options, addresses, token, topic, subscription: subscription.name }) as never;
      this.client = this.consumer as never;
    } else {
      const client = this.device.client({ token, isMultiplexed, onConnection: (event) => this.#noticed(event) });
      this.consumer = client.consumer(topicsOf(args), subscription.name, options);
      this.client = client;
    }
    void this.device.died.then(() => this.#died());
  }

  get isOpen(): boolean {
    return this.device.isAlive && this.member.leavingMs === undefined;
  }

  /** Resolves when the consumer has been closed, has failed or has died. */
  async work(ready: () => void): Promise<void> {
    const { subscription, device, consumer, member } = this;
    const { world } = subscription;
    const connected = (): void => {
      if (!this.isOpen) return;
      member.readyMs = world.nowMs;
      this.#checkAlone();
      ready();
    };
    consumer.ready({ timeoutMs: Number.POSITIVE_INFINITY }).then(connected, () => {});
    const handle = (message: ConsumerMessage): Promise<Attempt | undefined> => this.#handle(message);
    const loop = { subscription, device, consumer, concurrency: member.concurrency, handle, isClosing: () => !this.isOpen };
    try {
      await world.whileAlive(device, loops[this.args.service.style](loop));
      subscription.check(goesOn, !this.isOpen, () => `the loop of ${member.name} has ended, although nobody closed it`);
    } catch (error) {
      this.#failed(error as ClientError);
    }
    if (this.isOpen) await this.close('client');
  }

  async close(what: 'consumer' | 'client', timeoutMs?: number): Promise<void> {
    const { subscription, member } = this;
    const { world } = subscription;
    member.leavingMs ??= world.nowMs;
    const calledMs = member.leavingMs;
    this.#closedMs = Math.min(this.#closedMs, world.nowMs);
    // Only `run` and `for await` know of the work in progress.
    const waitsMs = ['run', 'for-await'].includes(this.args.service.style) || this.#running().length === 0 ? (timeoutMs ?? 30_000) : 0;
    // A consumer that is still connecting cannot say that it leaves.
    const upset = { member, fromMs: member.readyMs === undefined ? calledMs : calledMs + waitsMs, untilMs: Number.POSITIVE_INFINITY };
    subscription.upsets.push(upset);
    await world.whileAlive(this.device, this[what].close(timeoutMs === undefined ? {} : { timeoutMs }));
    member.goneMs ??= world.nowMs;
    upset.untilMs = world.nowMs;
    const hasGivenUp = world.nowMs >= upset.fromMs - 1;
    if (!hasGivenUp) subscription.upsets.splice(subscription.upsets.indexOf(upset), 1);
    const [running] = this.#running();
    // Only the caller's own timeout may cut an extension short.
    const isExtended = timeoutMs === undefined && waitsMs > 0 && running?.extendedMs !== undefined && !isOverdue(running, world.nowMs);
    const mustWait = this.device.isAlive && (!hasGivenUp || isExtended);
    subscription.check(
      closeWaits,
      running === undefined || !mustWait,
      () => `${member.name} closed its ${what} while it was handling ${isExtended ? 'the extended job ' : ''}${running?.sent.name}`,
    );
  }

  #running(): Attempt[] {
    return [...this.received.values()].filter(
      ({ outcome }) => outcome === 'running' || (outcome === 'open' && this.args.service.style === 'ack-up-to-here'),
    );
  }

  async #handle(message: ConsumerMessage): Promise<Attempt | undefined> {
    const { subscription, member, device } = this;
    const { world, settings, attempts } = subscription;
    // A process that was killed in this turn runs no further.
    if (!device.isAlive) return new Promise(() => {});
    const known = identify(subscription, member, message);
    if (known === undefined) return undefined;
    const begunMs = world.nowMs;
    const never = Number.POSITIVE_INFINITY;
    const leaseEndMs = begunMs + (settings.ackTimeoutMs ?? never);
    const attempt: Attempt = { ...known, member, id: message.id, begunMs, leaseEndMs, endedMs: never, outcome: 'running' };
    const state = this.#closedMs < begunMs ? 'closed' : member.resumedMs > begunMs ? 'paused' : undefined;
    subscription.check(stops, state === undefined, () => `${member.name} got ${known.sent.name}, although it was ${state}`);
    checkDelivery(subscription, attempt);
    checkOnlyHandler(subscription, attempt);
    checkTiming(subscription, attempt, message);
    checkFairness(subscription, attempt);
    this.received.set(message, attempt);
    attempts.set(known.sent, [...subscription.attemptsAt(known.sent), attempt]);
    const number = subscription.attemptsAt(known.sent).length;
    const habit = this.args.service.habits[[...attempts.keys()].indexOf(known.sent)] ?? 'quick';
    world.note(`${member.name} got ${known.sent.name} of ${message.key} (${habit}, attempt ${number}, count ${message.redeliveryCount})`);
    const outcome = await habits[habit]({ client: this.client, subscription, device, message, attempt, number });
    if (!device.isAlive) return new Promise(() => {});
    if (habit !== 'quick') world.note(`${member.name} ends ${known.sent.name}: ${outcome}`);
    return Object.assign(attempt, { outcome, endedMs: world.nowMs });
  }

  #died(): void {
    const { world, upsets } = this.subscription;
    for (const attempt of this.#running()) if (attempt.outcome === 'running') Object.assign(attempt, { outcome: 'died', endedMs: world.nowMs });
    upsets.push({ member: this.member, fromMs: world.nowMs, untilMs: world.nowMs });
    this.member.hasDied = true;
    this.member.leavingMs ??= world.nowMs;
    this.member.goneMs ??= world.nowMs;
  }

  #noticed({ kind, error }: ConnectionEvent): void {
    const { world, wasDeleted, moves, settings } = this.subscription;
    world.note(`${this.member.name}: ${kind} ${error?.message ?? ''}`);
    if (kind === 'reset' || kind === 'ended') this.member.wasEnded = true;
    const mayBeNew = wasDeleted || settings.isDurable === false || moves.some((move) => ['unsubscribe', 'seek'].includes(move.kind));
    const hasLostSome = this.subscription.topics.some((topic) => topic.sent.some((sent) => topic.mayBeGone(sent)));
    const mayHaveGap = moves.some((move) => move.kind === 'seek') && (hasLostSome || wasDeleted);
    this.subscription.check(
      trueNotice,
      (kind !== 'gap' || mayHaveGap) && (kind !== 'reset' || mayBeNew),
      () => `${this.member.name} got the event ${kind}`,
    );
  }

  #checkAlone(): void {
    const { subscription, member } = this;
    const other = subscription.members.find((one) => one !== member && one.readyMs !== undefined && one.leavingMs === undefined);
    if (other === undefined || subscription.settings.type !== 'Exclusive' || subscription.wasDeleted) return;
    subscription.check(exclusive, !subscription.isCalm(other.openedMs), () => `${member.name} has connected beside ${other.name}`);
  }

  #failed({ code, status, message, stack }: ClientError): void {
    const { subscription, member } = this;
    const { world, members, settings, moves } = subscription;
    const isCalm = subscription.isCalm(member.openedMs);
    const hasRival = members.some((one) => one !== member && (!isCalm || (one.goneMs ?? world.nowMs) >= member.openedMs));
    // While any topic is recreated, its namespace creates none automatically, such as the second one of a list.
    const siblings = world.part(ModelTopics).allOf(this.args.tenant);
    const mayLackTopic = this.args.service.topics === 'list' && siblings.some(({ deletionsMs }) => deletionsMs.length > 0);
    const isExpected =
      (status === 404 && mayLackTopic && member.readyMs === undefined) ||
      (status === 409 && settings.type === 'Exclusive' && hasRival) ||
      ((code === 'UNREACHABLE' || code === 'INTERRUPTED' || status === 503) && member.readyMs === undefined && !isCalm) ||
      (code !== undefined && (subscription.wasDeleted || moves.some(({ kind, untilMs }) => kind === 'unsubscribe' && untilMs >= member.openedMs)));
    subscription.check(goesOn, isExpected, () => `${member.name} has failed with ${code} ${status}: ${code === undefined ? stack : message}`);
  }
}
