import type { Clock } from '@daybook/runtime';
import { errorNameOf, type Operation, type Result } from './zookeeper-format.ts';

/** An answer of ZooKeeper other than success, by its name in the protocol (`NO_NODE`), or the loss of the connection before the answer. */
export class ZooKeeperFailure extends Error {
  readonly reason: string;
  constructor(reason: string, cause?: unknown) {
    // Most reads of a missing key end here. Their stack would show only the socket, and cost more than the read.
    const { stackTraceLimit } = Error;
    Error.stackTraceLimit = 0;
    super(`ZooKeeper returned ${reason}`, { cause });
    Error.stackTraceLimit = stackTraceLimit;
    this.reason = reason;
  }

  /** The connection or the session ended first: whether it happened is not known. */
  get isLoss(): boolean {
    return this.reason === 'CONNECTION_LOSS' || this.reason === 'SESSION_EXPIRED' || this.reason === 'OPERATION_TIMEOUT';
  }
}

/** Sends one request behind all earlier ones. Rejects with a {@link ZooKeeperFailure}. */
export type SendRequest = (operations: readonly Operation[], how: { asMulti: boolean }) => Promise<Result[]>;

interface Call {
  /** A write may have several, which take effect together. */
  readonly operations: readonly Operation[];
  resolve(results: readonly Result[]): void;
  reject(error: unknown): void;
}

/** Servers refuse requests of 1 MiB. */
const writeBytesMax = 256 * 1024;
const writesPerRequestMax = 256;
/** A value can have 1 MiB. */
const readsPerRequestMax = 64;
const operationBytes = 64;
const busyCallsMin = 4;
const gatherMs = 3;
const splitsMax = 4;
const splitCallsMin = 10;

/**
 * Puts concurrent calls into few requests. It works in rounds: the writes that have queued, in their order, and then the reads behind
 * one `sync`. So a read follows every write that was called before it, as it would on the wire.
 */
export class ZooKeeperBatches {
  readonly #clock: Clock;
  readonly #send: SendRequest;
  #writes: Call[] = [];
  /** By kind and path, so that equal reads share one operation. */
  #reads = new Map<string, Call[]>();
  #isRunning = false;
  /** Servers before 3.6 lack it. */
  #hasMultiRead = true;
  #lossesCount = 0;

  constructor(clock: Clock, send: SendRequest) {
    this.#clock = clock;
    this.#send = send;
  }

  /** Resolves with the result of each operation. If one has an `errorCode`, none has taken effect. */
  write(operations: readonly Operation[]): Promise<readonly Result[]> {
    return new Promise((resolve, reject) => {
      this.#writes.push({ operations, resolve, reject });
      this.#start();
    });
  }

  /** Equal reads get the same result object. */
  read(operation: Operation): Promise<readonly Result[]> {
    return new Promise((resolve, reject) => {
      const key = `${operation.kind} ${operation.path}`;
      const call = { operations: [operation], resolve, reject };
      this.#reads.getOrInsertComputed(key, () => []).push(call);
      this.#start();
    });
  }

  /** The connection has broken. Nothing that was called before may be sent on the next one. */
  lose(): void {
    this.#lossesCount++;
    for (const { reject } of [...this.#writes, ...[...this.#reads.values()].flat()]) reject(new ZooKeeperFailure('CONNECTION_LOSS'));
    this.#writes = [];
    this.#reads = new Map();
  }

  #start(): void {
    if (this.#isRunning || this.#writes.length + this.#reads.size === 0) return;
    this.#isRunning = true;
    this.#clock.endOfTurn(() => void this.#round());
  }

  async #round(): Promise<void> {
    const writes = this.#writes;
    const reads = [...this.#reads.values()];
    const lossesCount = this.#lossesCount;
    this.#writes = [];
    this.#reads = new Map();
    const isBusy = writes.length + reads.length >= busyCallsMin;
    const send: SendRequest = (...request) =>
      lossesCount === this.#lossesCount ? this.#send(...request) : Promise.reject(new ZooKeeperFailure('CONNECTION_LOSS'));
    for (const batch of batchesOf(writes)) await sendWrites(send, batch);
    if (reads.length > 0) await this.#sendReads(send, reads);
    // The callers of a busy round usually make their next calls at once.
    if (isBusy) await this.#clock.sleep(gatherMs);
    this.#isRunning = false;
    this.#start();
  }

  /** A server handles a session's requests in order, so the reads are sent behind the `sync` without waiting for it. */
  async #sendReads(send: SendRequest, reads: Call[][]): Promise<void> {
    const synced = send([{ kind: 'sync', path: '/' }], { asMulti: false });
    const sendBatch = async (batch: readonly Call[][]): Promise<void> => {
      const operations = batch.flatMap(([first]) => first?.operations ?? []);
      try {
        const [, results] = await Promise.all([synced, send(operations, { asMulti: batch.length > 1 })]);
        for (const [at, calls] of batch.entries()) for (const { resolve } of calls) resolve([results[at] as Result]);
      } catch (error) {
        const isUnknown = error instanceof ZooKeeperFailure && error.reason === 'UNIMPLEMENTED';
        this.#hasMultiRead &&= !isUnknown;
        for (const { reject } of batch.flat()) reject(isUnknown ? new ZooKeeperFailure('CONNECTION_LOSS') : error);
      }
    };
    const sent: Promise<void>[] = [];
    while (reads.length > 0) sent.push(sendBatch(reads.splice(0, this.#hasMultiRead ? readsPerRequestMax : 1)));
    await Promise.all(sent);
  }
}

function* batchesOf(writes: readonly Call[]): Generator<Call[]> {
  let batch: Call[] = [];
  let bytes = 0;
  for (const call of writes) {
    const own = call.operations.reduce((sum, one) => sum + operationBytes + 3 * one.path.length + ('value' in one ? one.value.length : 0), 0);
    if (batch.length === writesPerRequestMax || (batch.length > 0 && bytes + own > writeBytesMax)) {
      yield batch;
      batch = [];
      bytes = 0;
    }
    batch.push(call);
    bytes += own;
  }
  if (batch.length > 0) yield batch;
}

/**
 * A transaction fails as a whole, so the writes of a refused one are repeated, in their order. The one at fault goes alone to learn its
 * own outcome. Each split costs round trips, so after a few all the rest go alone. Never rejects.
 */
async function sendWrites(send: SendRequest, batch: readonly Call[], splitsLeft: number = splitsMax): Promise<void> {
  const operations = batch.flatMap((call) => call.operations);
  const outcome = await send(operations, { asMulti: operations.length > 1 }).catch((error: Error) => error);
  const isRefused =
    outcome instanceof Error ? outcome instanceof ZooKeeperFailure && !outcome.isLoss : outcome.some(({ errorCode }) => errorCode !== undefined);
  if (isRefused && batch.length > 1) {
    const at = outcome instanceof Error || splitsLeft === 0 || batch.length < splitCallsMin ? -1 : callAtFault(batch, outcome);
    if (at < 0) {
      await Promise.all(batch.map((call) => sendWrites(send, [call])));
      return;
    }
    // These may be refused and repeated too, so nothing is sent behind them yet.
    if (at > 0) await sendWrites(send, batch.slice(0, at), 0);
    const parts = [batch.slice(at, at + 1), batch.slice(at + 1)].filter(({ length }) => length > 0);
    await Promise.all(parts.map((part) => sendWrites(send, part, splitsLeft - 1)));
    return;
  }
  for (const call of batch) {
    if (outcome instanceof Error) call.reject(outcome);
    else call.resolve(outcome.splice(0, call.operations.length));
  }
}

/** The index of the call with the first failed operation, or -1. */
function callAtFault(batch: readonly Call[], results: readonly Result[]): number {
  return batch.flatMap(({ operations }, at) => operations.map(() => at))[results.findIndex(({ errorCode }) => Boolean(errorCode))] ?? -1;
}

/** Throws the failure of the first operation that has one. */
export function checked(results: readonly Result[]): readonly Result[] {
  const failed = results.find(({ errorCode }) => errorCode !== undefined && errorCode !== 0);
  if (failed !== undefined) throw new ZooKeeperFailure(errorNameOf(failed.errorCode as number));
  return results;
}
