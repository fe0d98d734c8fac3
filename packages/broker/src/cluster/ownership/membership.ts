import type { SessionState, Watch } from '@daybook/metadata';
import { Backoff, type DaybookError } from '@daybook/runtime';
import type { BrokerContext } from '../../common/broker-context.ts';
import { topicErrors } from '../../common/contract/errors.ts';
import type { LiveBrokers } from './live-brokers.ts';
import type { Partition } from './partition-monitor.ts';

export interface MembershipParts extends BrokerContext {
  readonly brokers: Pick<LiveBrokers, 'register' | 'deregister'>;
  /** The value of this broker's registration. */
  readonly record: Record<string, unknown>;
  /** Stops serving every topic at once, without releasing anything in the metadata. */
  abandonTopics(error: Error): void;
  disconnectClients(reason: string): void;
}

/** Keeps this broker registered while it can serve: starting -> joined <-> apart (the session is lost, or the broker is cut off). */
export class Membership {
  readonly #parts: MembershipParts;
  #state: 'starting' | 'joined' | 'apart' = 'starting';
  #partition: Partition | undefined;
  #sessionWatch: Watch | undefined;
  #rejoining: Promise<void> | undefined;

  constructor(parts: MembershipParts) {
    this.#parts = parts;
  }

  get isJoined(): boolean {
    return this.#state === 'joined' && !this.#parts.stop.aborted && this.#parts.store.session === 'connected';
  }

  get cutOff(): DaybookError | undefined {
    return this.#partition && topicErrors.BROKER_CUT_OFF(this.#parts.brokerId, this.#partition === 'bookies' ? 'the bookies' : 'the metadata store');
  }

  /** Registers the broker and watches its key at once: until the broker listens, a peer may consider it dead and delete the key. */
  async start(): Promise<void> {
    this.#sessionWatch = this.#parts.store.onSession((state) => this.#onSession(state));
    await this.#register();
    if (this.#state === 'starting') this.#state = 'joined';
  }

  /** Gives up all topics and clients. Call it repeatedly while the partition lasts, because deregistering can fail. */
  withdraw(partition: Partition, witness: string | undefined): void {
    const { logger, brokers, disconnectClients, stop } = this.#parts;
    if (stop.aborted) return;
    if (this.#partition === undefined) {
      this.#partition = partition;
      const error = this.cutOff as DaybookError;
      logger.warn({ witness }, `releasing all topics and clients: ${error.message}`);
      disconnectClients('this broker is cut off from the cluster: connect to another');
      this.#leave(error);
    }
    if (partition !== 'bookies') return;
    this.#partition = partition;
    brokers.deregister().catch((error: unknown) => logger.debug({ error }, 'could not deregister the broker'));
  }

  endBookiePartition(): void {
    if (this.#partition !== 'bookies') return;
    this.#partition = undefined;
    this.#rejoin('rejoined the cluster after being cut off from the bookies');
  }

  /** Call it after `stop` has aborted. */
  async close(): Promise<void> {
    this.#sessionWatch?.stop();
    await this.#rejoining;
  }

  #register(): Promise<void> {
    return this.#parts.brokers.register(this.#parts.record, () => {
      if (this.#state !== 'apart') this.#rejoin('rejoined the cluster after the registration was deleted');
    });
  }

  #onSession(state: SessionState): void {
    if (state === 'lost') {
      this.#parts.logger.warn({}, 'the metadata session is lost: releasing all topics');
      this.#leave(topicErrors.UNAVAILABLE('the topic', 'this broker lost its metadata session'));
    } else if (state === 'connected' && this.#state === 'apart') {
      this.#rejoin('rejoined the cluster with a new metadata session');
    }
  }

  #leave(error: Error): void {
    this.#state = 'apart';
    this.#parts.abandonTopics(error);
  }

  #rejoin(text: string): void {
    this.#rejoining ??= this.#registerAgain(text).finally(() => {
      this.#rejoining = undefined;
    });
  }

  async #registerAgain(text: string): Promise<void> {
    const { clock, random, logger, stop } = this.#parts;
    const backoff = new Backoff({ random, delayMsMin: 100, delayMsMax: 5000 });
    const isWithdrawn = (): boolean => this.#partition === 'bookies';
    while (!stop.aborted && !isWithdrawn()) {
      try {
        await this.#register();
        if (isWithdrawn()) return;
        this.#partition = undefined;
        this.#state = 'joined';
        return logger.info({}, text);
      } catch (error) {
        logger.warn({ error }, 'failed to rejoin the cluster');
      }
      await clock.sleep(backoff.nextDelayMs(), stop);
    }
  }
}
