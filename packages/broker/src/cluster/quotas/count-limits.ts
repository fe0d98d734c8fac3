import { deleteOwnKey, metadataErrors, paths } from '@daybook/metadata';
import { takeTurn } from '@daybook/runtime/internal';
import type { BrokerContext } from '../../common/broker-context.ts';
import { topicErrors } from '../../common/contract/errors.ts';
import type { Demand } from '../../common/contract/quotas.ts';
import { claimEphemeral } from '../ownership/claim-ephemeral.ts';
import { EphemeralBudget } from '../ownership/ephemeral-budget.ts';
import { encodeRecord, readRecord } from '../policies/records.ts';

/** Of the paths of the counts that one broker has stored. */
const rememberedBytesMax = 64 * 1024;

/** A cluster-wide limit on how many of something may exist. */
export interface CountLimit {
  /** Names what is counted, on every broker. */
  readonly key: string;
  /** 0: no limit. */
  readonly max: number;
  /** Set where counting is costly, to a value that changes whenever the limit is set. Counts are then reused while there is room. */
  readonly revision?: number | undefined;
  count(): Promise<number>;
  /** Makes admitted work visible to the {@link count} of other brokers, if the work itself does not. */
  publish?(): Promise<void>;
  refusal(demand?: Demand): Error;
}

interface Request {
  readonly limit: CountLimit;
  amount(): number;
  /** Never rejects. */
  run(): Promise<void>;
  reject(error: unknown): void;
}

/** Bounds how long a round keeps other brokers waiting. */
const admittedPerRoundMax = 64;
/** An estimate, by which the refusals of a round are spread over turns of the event loop. */
const refusalCpuMs = 0.2;
const lockWaitMaxMs = 30_000;
const retryMs = 500;
/** Lets a waiting broker take the lock between two rounds. */
const handOverMs = 2;
/** Bounds how long a reused count misses what bypasses the limit, such as a restore. */
const reuseMaxMs = 10_000;

/**
 * Enforces count limits exactly, in rounds. A round takes the limit's lock, counts what exists, and runs the waiting requests
 * that fit. Only an ephemeral lock and no reservation is stored, so a crash leaks nothing. A request is refused only if a
 * fresh count leaves no room for it, and never because of another request that may yet fail.
 */
export class CountLimits {
  readonly #parts: BrokerContext;
  readonly #remembered = new EphemeralBudget(rememberedBytesMax);
  readonly #queues = new Map<string, Set<Request>>();

  constructor(parts: BrokerContext) {
    this.#parts = parts;
  }

  /** Runs `work`, which adds at most `amount` to the count, or rejects with the limit's refusal. Without a limit, it runs at once. */
  admit<T>(limit: CountLimit, amount: number | (() => number), work: () => Promise<T>): Promise<T> {
    if (limit.max === 0) return work();
    return new Promise((resolve, reject) => {
      const run = (): Promise<void> => Promise.resolve().then(work).then(resolve, reject);
      const queue = this.#queues.get(limit.key) ?? new Set();
      queue.add({ limit, amount: typeof amount === 'number' ? () => amount : amount, run, reject });
      if (this.#queues.has(limit.key)) return;
      this.#queues.set(limit.key, queue);
      void this.#serve(limit.key, queue);
    });
  }

  async #serve(key: string, queue: Set<Request>): Promise<void> {
    const { clock, stop } = this.#parts;
    const path = paths.record(paths.limitLocks, key);
    // The requests of one turn share a round. With the embedded store, each would otherwise finish its own without a pause.
    await new Promise<void>((resolve) => clock.endOfTurn(resolve));
    while (queue.size > 0) {
      let pauseMs = handOverMs;
      try {
        await this.#lock(key, path);
        pauseMs += await this.#round(queue);
      } catch (error) {
        for (const request of queue) request.reject(error);
        queue.clear();
      }
      // Also after a failure: a write without a response may have taken the lock.
      await this.#unlock(path, queue);
      if (queue.size > 0) await clock.sleep(pauseMs, stop);
    }
    this.#queues.delete(key);
  }

  /** Returns how long it counted. The next round waits as long, so that a client that keeps retrying cannot keep the store busy. */
  async #round(queue: Set<Request>): Promise<number> {
    const { clock, logger } = this.#parts;
    // A request that arrives during the count may follow a deletion that the count misses.
    const requests = [...queue];
    const { limit } = requests.at(-1) as Request;
    const startMs = clock.monoMs();
    const { used, countedAtMs } = await this.#usage(limit, requests);
    const countingMs = clock.monoMs() - startMs;
    const admitted: Request[] = [];
    let total = used;
    for (const request of requests) {
      const amount = request.amount();
      if (amount > 0 && used + amount > limit.max) {
        queue.delete(request);
        void takeTurn(clock, limit.key, refusalCpuMs).then(() => request.reject(limit.refusal({ used, amount })));
      } else if (admitted.length < admittedPerRoundMax && (amount === 0 || total + amount <= limit.max)) {
        admitted.push(request);
        total += amount;
      }
    }
    if (limit.revision !== undefined) await this.#remember(limit, { used: total, countedAtMs });
    for (const request of admitted) queue.delete(request);
    await Promise.all(admitted.map(({ run }) => run()));
    if (admitted.length > 0) await limit.publish?.().catch((error: unknown) => logger.info({ error }, 'cannot report the usage of a quota yet'));
    return countingMs;
  }

  /** A remembered count is an upper bound: it includes everything admitted since, and no deletion. */
  async #usage(limit: CountLimit, requests: readonly Request[]): Promise<{ used: number; countedAtMs: number }> {
    const { store, clock } = this.#parts;
    const known = limit.revision === undefined ? undefined : (await readRecord(store, paths.record(paths.limitCounts, limit.key)))?.record;
    const used = Number(known?.used);
    const countedAtMs = Number(known?.countedAtMs);
    const isValid = known?.revision === limit.revision && Math.abs(clock.wallMs() - countedAtMs) < reuseMaxMs;
    if (isValid && requests.every(({ amount }) => used + amount() <= limit.max)) return { used, countedAtMs };
    return { used: await limit.count(), countedAtMs: clock.wallMs() };
  }

  /** The record is ephemeral, so that none outlasts its tenant for good. */
  async #remember({ key, revision }: CountLimit, usage: { used: number; countedAtMs: number }): Promise<void> {
    const { store } = this.#parts;
    const path = paths.record(paths.limitCounts, key);
    const version = (await store.get(path))?.version;
    while (version === undefined && !this.#remembered.admit(path)) {
      // Without its record, a limit is counted again.
      const oldest = this.#remembered.oldest as string;
      await deleteOwnKey(store, oldest);
      this.#remembered.release(oldest);
    }
    await store.put(path, encodeRecord({ ...usage, revision }), version ?? 'absent', { ephemeral: version === undefined }).catch((error: unknown) => {
      // The session that created the record has just ended.
      if (!metadataErrors.BAD_VERSION.is(error)) throw error;
    });
  }

  async #lock(key: string, path: string): Promise<void> {
    const { store, clock, brokerId, liveBrokers, stop } = this.#parts;
    const deadlineMs = clock.monoMs() + lockWaitMaxMs;
    const isAbandoned = async (value: Buffer): Promise<boolean> => {
      const holder = String(JSON.parse(value.toString('utf8')).brokerId);
      return holder === brokerId || !(await liveBrokers()).includes(holder);
    };
    while (!stop.aborted) {
      if ((await claimEphemeral(store, path, { brokerId }, { clock, isAbandoned })) === undefined) return;
      if (clock.monoMs() > deadlineMs) throw topicErrors.UNAVAILABLE(`The limit ${key}`, 'another broker is checking it');
      const changed = new AbortController();
      const watch = store.watch(path, () => changed.abort());
      try {
        if ((await store.get(path)) !== undefined) await clock.sleep(retryMs, changed.signal);
      } finally {
        watch.stop();
      }
    }
    throw topicErrors.UNAVAILABLE(`The limit ${key}`, 'this broker is shutting down');
  }

  /** Retries until the lock is gone, or a new round takes it over. */
  async #unlock(path: string, queue: ReadonlySet<Request>): Promise<void> {
    const { store, clock, brokerId, stop } = this.#parts;
    do {
      try {
        return await deleteOwnKey(store, path, encodeRecord({ brokerId }));
      } catch (error) {
        if (metadataErrors.CLOSED.is(error)) return;
        await clock.sleep(retryMs, stop);
      }
    } while (!stop.aborted && queue.size === 0);
  }
}
