import { endOfTurn, oncePerTurn } from '../base/end-of-turn.ts';
import { badArgument, ClientError, FinalError, isTransient, noMoreMessages } from '../base/errors.ts';
import { Handle, HandleStatus, type ReceiverEvents } from '../base/handle.ts';
import { checkOptions } from '../base/options.ts';
import { acceptProxies } from '../base/proxies.ts';
import { pause, within } from '../base/time-limit.ts';
import type { CallOptions, CloseResult, ConsumerMessage, ConsumerOptions, ReceiveOptions, RunOptions, Topics } from '../base/types.ts';
import type { Job } from '../messages/job.ts';
import { type MessageOwner, messagesIn, type ReceivedMessage } from '../messages/message.ts';
import type { Brokers, Worker } from '../sockets/brokers.ts';
import type { Socket } from '../sockets/channel.ts';
import { Commands } from '../sockets/commands.ts';
import { Connection } from '../sockets/connection.ts';
import { Acknowledgements } from './acknowledgements.ts';
import { checkLimits, consumerTarget } from './consumer-target.ts';
import { Deadlines } from './deadlines.ts';
import { HeldJobs, isPersistent, type LostNotice } from './held-jobs.ts';
import { Permits } from './permits.ts';
import { type Claim, ReceiveQueue } from './receive-queue.ts';
import { Reports } from './reports.ts';
import { type ResetNotice, Resets } from './resets.ts';
import { runHandlers } from './run-handlers.ts';
import type { KeysNotice } from './segment-keys.ts';
import { type SeekTarget, SubscriptionChanges } from './subscription-changes.ts';

/** After so long in one turn of the event loop, acknowledgements and heartbeats go before the next message. */
const turnMsMax = 10;
/** How long `close` tries to hand over the last acknowledgements. */
const lastWordMs = { usual: 2_000, afterHandlers: 10_000 };
const retryMs = 200;
/** A call with a shorter timeout may end before a message can be fetched for it. */
const pollMsMax = 250;
/** The close codes of a broker that is stopping, or whose topic has moved. */
const restartCodes = [1001, 1012];

export interface ConsumerEvents extends ReceiverEvents {
  /** `close` gave up on running handlers. Their messages are not acknowledged. */
  abandoned: ClientError;
}

/**
 * Receives the messages of a subscription. Connects and reconnects automatically. Unacknowledged messages are
 * redelivered to this or another consumer.
 */
export class Consumer<T = unknown> extends Handle<ConsumerEvents> implements AsyncIterable<ConsumerMessage<T>> {
  readonly subscription: string;
  readonly #brokers: Brokers;
  readonly #topic: string;
  readonly #connection: Connection;
  readonly #queue = new ReceiveQueue();
  readonly #jobs: HeldJobs;
  readonly #reports: Reports;
  readonly #deadlines: Deadlines;
  readonly #isShared: boolean;
  /** It is quiet from a pulse until the application takes a message, and stalled if another pulse comes first. */
  #progress: 'taking' | 'quiet' | 'stalled' = 'taking';
  readonly #abandonedIds: string[] = [];
  readonly #acknowledgements: Acknowledgements;
  readonly #permits: Permits;
  readonly #commands: Commands;
  readonly #options: ConsumerOptions;
  /** The turns at which the open loops began. That of `run` is 0. */
  readonly #loops = new Set<{ readonly turn: number }>();
  /** The handlers that `run` could start besides the one that it waits for. */
  #spareCount = 0;
  /** When this turn's first message was handed out. */
  #turnBeganMs: number | undefined;
  readonly #flushSoon = oncePerTurn(() => {
    this.#turnBeganMs = undefined;
    this.#flush();
  });
  #pulse: ReturnType<typeof setTimeout> | undefined;
  #idle: (() => void)[] = [];
  readonly #changes: SubscriptionChanges;
  readonly #resets: Resets;
  /** Replaced at each reset, so a message's owner knows which resets followed its arrival. */
  #owner: MessageOwner;
  #isEnded = false;
  #isFinished = false;
  #lastWordMs = lastWordMs.usual;
  /** Counts the deliveries, and the losses of the connection or of a partition's owner. */
  #arrivalsCount = 0;
  #interruptionsCount = 0;
  #originsCount = 0;

  /** @internal Made by `client.consumer()`. */
  constructor(brokers: Brokers, topics: Topics, subscription: string, options: ConsumerOptions) {
    const status = new HandleStatus('gap', 'reset', 'abandoned');
    super(status);
    const given = consumerTarget(topics, subscription, options);
    this.subscription = subscription;
    this.#topic = given.topic;
    this.#resets = new Resets(given.topic === '');
    this.#brokers = brokers;
    this.#options = options;
    const isChoosy = options.concurrencyPerKey !== undefined || options.isPrioritized;
    const { prefetchCount, ackTimeoutMs } = options;
    const socket = (): Socket | undefined => this.#connection.socket;
    const hasSeveralTopics = given.topic === '';
    this.#isShared = given.isShared;
    this.#permits = new Permits(prefetchCount ?? (isChoosy ? 0 : 1_000), ackTimeoutMs, given.isShared && prefetchCount === undefined);
    this.#reports = new Reports(options, hasSeveralTopics, socket);
    this.#jobs = new HeldJobs({ options, hasSeveralTopics, queue: this.#queue, resets: this.#resets, reports: this.#reports });
    this.#deadlines = new Deadlines(this.#jobs, ackTimeoutMs, socket, () => this.#changed());
    let isReconnect = false;
    this.#connection = new Connection(brokers, {
      name: given.name,
      status,
      topics: given.topics,
      prepare: () => checkLimits(options),
      path: () => given.path(isReconnect),
      receiver: { forgetIds: () => this.#forgetIds() },
      opened: (socket) => {
        isReconnect = true;
        this.#opened(socket);
      },
      message: (data) => (typeof data === 'string' ? this.#answered(data) : this.#arrived(messagesIn(data, this.#owner), data.length)),
      lost: (error) => this.#lost(error),
      // Another consumer has the subscription, and gets the jobs once the broker no longer waits for this one.
      refused: ({ status }) => {
        for (const job of status === 409 ? this.#jobs.open : [])
          if (performance.now() > Math.max(job.returnByMs, job.extendedUntilMs)) this.#jobs.lose(job, 'taken');
      },
      unreachable: (error, wasAwaited) => {
        // The caller may have kept no handle. Nobody would then process or close this consumer, and it would keep messages from the next one.
        if (wasAwaited || this.#queue.takersCount > 0) this.#connection.rest();
        this.#queue.failTakers(error);
      },
      ended: (error) => {
        this.#changes.ended(error);
        this.#end(error);
        this.#finish();
      },
    });
    this.#commands = new Commands(this.#connection);
    this.#changes = new SubscriptionChanges({
      subscription,
      timeoutMs: brokers.timeoutMs,
      connection: this.#connection,
      commands: this.#commands,
      flush: () => this.#flush(),
    });
    this.#acknowledgements = new Acknowledgements(socket);
    this.#owner = this.#newOwner();
    brokers.consumers.add(this.#asWorker);
  }

  /** Resolves once the consumer is connected and its subscription exists. Messages published later are delivered. */
  async ready(options?: CallOptions): Promise<void> {
    await this.#connection.ready(options);
  }

  /** Waits for the next message. It fails with `CLOSED` once the consumer is closed. */
  receive(options?: ReceiveOptions & { timeoutMs?: undefined }): Promise<ConsumerMessage<T>>;
  /** With a `timeoutMs`, it returns undefined after that time, and in place of `CLOSED`. */
  receive(options: ReceiveOptions): Promise<ConsumerMessage<T> | undefined>;
  async receive(options: ReceiveOptions = {}): Promise<ConsumerMessage<T> | undefined> {
    const { tracing } = this.#brokers;
    const begun = new Date();
    if ((options.timeoutMs ?? pollMsMax) < pollMsMax) this.#permits.isPolled = true;
    const message = await this.#take(options, this.#claimOf(false));
    if (message !== undefined) tracing?.received(message, begun, this.subscription);
    else if (options.timeoutMs === undefined) throw noMoreMessages();
    return message as ConsumerMessage<T> | undefined;
  }

  /** Yields messages until the consumer is closed. Acknowledge each one, or it is redelivered. Leaving the loop leaves the consumer open. */
  async *messages(): AsyncGenerator<ConsumerMessage<T>, void, undefined> {
    const loop = { turn: this.#brokers.turnsCount };
    const claim = this.#claimOf(true);
    this.#loops.add(loop);
    try {
      for (let message = await this.#take(undefined, claim); message !== undefined; message = await this.#take(undefined, claim)) {
        try {
          yield message as ConsumerMessage<T>;
        } finally {
          this.#done(message);
        }
      }
    } finally {
      this.#loops.delete(loop);
    }
  }

  [Symbol.asyncIterator](): AsyncGenerator<ConsumerMessage<T>, void, undefined> {
    return this.messages();
  }

  /**
   * Calls the handler for each message. The message is acknowledged if the handler succeeds, and negatively
   * acknowledged if it fails. Resolves when the consumer is closed. A handler must not await `close`, which waits for
   * it.
   */
  async run(handler: (message: ConsumerMessage<T>) => unknown, options: RunOptions = {}): Promise<void> {
    if (typeof handler !== 'function') throw badArgument('run takes a function that is called for each message');
    checkOptions('run', options);
    const { concurrency = 1, onError = (error, { id }) => this.#printError(error, id) } = options;
    // Shared subscriptions promise no order.
    const isSerial = concurrency > 1 && this.#options.type !== 'Shared';
    const loop = { turn: 0 };
    const claim = this.#claimOf(true, isSerial);
    this.#loops.add(loop);
    await runHandlers({
      concurrency,
      handler: (message) => this.#call(handler, message),
      onError,
      take: () => this.#take(undefined, claim),
      addSpare: (count) => {
        this.#spareCount += count;
      },
      done: (message) => {
        this.#jobs.freeKey(message.job as Job);
        this.#done(message);
      },
    }).finally(() => this.#loops.delete(loop));
  }

  #call(handler: (message: ConsumerMessage<T>) => unknown, message: ReceivedMessage): unknown {
    const call = (): unknown => handler(message as ConsumerMessage<T>);
    return this.#brokers.tracing === undefined ? call() : this.#brokers.tracing.process(message, this.subscription, call);
  }

  #printError(error: unknown, id: string): void {
    const fate = this.#options.deadLetters ? 'becomes a dead letter' : 'will be redelivered, because the consumer has no deadLetters';
    console.error(`a handler failed, and message ${id} ${error instanceof FinalError ? fate : 'will be redelivered'}:`, error);
  }

  /** Stops delivery until `resume`. On a `Shared` subscription, prefetched messages go to the other consumers. Otherwise they stay queued. */
  pause(): void {
    this.#queue.pause();
    if (this.#isShared) this.#jobs.releaseWaiting(true);
  }

  resume(): void {
    this.#progress = 'taking';
    this.#queue.resume();
    this.#flushSoon();
  }

  /** Resets the subscription, for all its consumers, to a message, a time or either end of the topic. */
  async seek(to: SeekTarget, options: CallOptions = {}): Promise<void> {
    await this.#changes.seek(to, options).finally(this.#flushSoon);
  }

  /** Deletes the subscription and closes the consumer. Fails while other consumers are connected. */
  async unsubscribe(options: CallOptions = {}): Promise<void> {
    await this.ready(options);
    // The topic remembers what was consumed.
    this.#acknowledgements.flush();
    await this.#changes.unsubscribe(options);
    await this.close();
  }

  /**
   * Takes no more messages, waits for running handlers, flushes acknowledgements and closes the connection. Without `timeoutMs`, it
   * waits for the client's timeout, or for as long as a job's acknowledgement timeout and extensions allow. It resolves with
   * a result only if it has given up on handlers.
   */
  async close({ timeoutMs }: Pick<CallOptions, 'timeoutMs'> = {}): Promise<CloseResult> {
    await this.#stop(timeoutMs);
    if (this.#arrivalsCount > 0) await this.#leave(Math.min(timeoutMs ?? Number.POSITIVE_INFINITY, this.#lastWordMs));
    // The first messages may be on their way.
    else this.#jobs.leave(false);
    this.#finish();
    await this.#connection.close();
    this.#brokers.consumers.delete(this.#asWorker);
    return this.#abandonedIds.length > 0 ? { abandonedIds: this.#abandonedIds } : undefined;
  }

  /** What the client's `close` needs. */
  readonly #asWorker: Worker = {
    oldestTurn: () => this.#working.reduce((oldest, { turn }) => Math.min(oldest, turn), Number.POSITIVE_INFINITY),
    drain: async (beforeTurn, timeoutMs) => {
      const isLast = beforeTurn === Number.POSITIVE_INFINITY;
      if (isLast || this.#isEnded || [...this.#loops].some(({ turn }) => turn < beforeTurn)) await this.#stop(timeoutMs);
    },
    close: (options) => this.close(options),
  };

  get #working(): Job[] {
    return [...this.#jobs.inHandlers].filter(({ state }) => state !== 'abandoned');
  }

  async #stop(timeoutMs: number | undefined): Promise<void> {
    this.#end('closed');
    if (this.#working.length === 0) return;
    this.#flush();
    this.#jobs.leave(true);
    const limitMs = performance.now() + (timeoutMs ?? this.#brokers.timeoutMs);
    const leftMs = (): number => {
      const deadlinesMs = timeoutMs === undefined ? this.#working.map(({ deadlineMs }) => deadlineMs) : [];
      return deadlinesMs.reduce((latest, one) => Math.max(latest, one), limitMs) - performance.now();
    };
    while (this.#working.length > 0 && leftMs() > 0)
      await within(new Promise<void>((resolve) => this.#idle.push(resolve)), { timeoutMs: leftMs() }, () => '').catch(() => {});
    const abandoned = this.#working;
    for (const job of abandoned) {
      this.#abandonedIds.push(job.messageId);
      this.#jobs.lose(job, 'closed', 'abandoned');
    }
    const text = `close gave up on ${abandoned.length} running handlers of ${this.subscription}: their messages are not acknowledged`;
    if (abandoned.length > 0) this.#connection.abandoned(new ClientError('TIMEOUT', text));
    this.#lastWordMs = lastWordMs.afterHandlers;
  }

  /** Makes sure that the owners have the acknowledgements and failures, also if a topic is moving. */
  async #leave(timeoutMs: number): Promise<void> {
    for (const limitMs = performance.now() + timeoutMs; !this.#isFinished; await pause(retryMs)) {
      const before = this.#interruptionsCount;
      this.#flush();
      if (this.#connection.socket === undefined && this.#acknowledgements.isEmpty && !this.#reports.hasUnsentFailures) return;
      this.#jobs.leave(false);
      const isSynced = await this.#sync(Math.max(1, limitMs - performance.now()));
      if ((isSynced && before === this.#interruptionsCount) || performance.now() + retryMs >= limitMs) return;
    }
  }

  /** True if every owner has handled the commands so far. */
  async #sync(timeoutMs: number): Promise<boolean> {
    this.#flush();
    return (await this.#commands.send({ type: 'sync' }, timeoutMs).catch(() => undefined)) !== undefined;
  }

  async #take(options: CallOptions | undefined, claim: Claim): Promise<ReceivedMessage | undefined> {
    const nowMs = performance.now();
    // After a blocked thread, the broker may have given the prefetched jobs to others. It says so before it answers.
    if (this.#queue.count > 0 && this.#deadlines.isOutOfTouch(nowMs)) {
      const isSynced = await this.#sync(Math.max(1, options?.timeoutMs ?? this.#brokers.timeoutMs));
      if (!isSynced && options?.timeoutMs !== undefined) return undefined;
    } else if (nowMs - (this.#turnBeganMs ?? Number.POSITIVE_INFINITY) > turnMsMax) await nextTurn();
    this.#connection.wake();
    this.#progress = 'taking';
    this.#flushSoon();
    const message = await this.#queue.take(options, claim);
    // The broker has to know of the job before it can kill this process.
    if (message?.mustRunAlone) await this.#confirm(message.job as Job, 1).catch(() => {});
    return message;
  }

  #claimOf(hasHandler: boolean, isSerial = false): Claim {
    return (message) => {
      if (!this.#jobs.admits(message)) return false;
      this.#progress = 'taking';
      this.#permits.begun();
      message.job = this.#jobs.begin(message, ++this.#brokers.turnsCount, hasHandler, isSerial);
      this.#turnBeganMs ??= performance.now();
      this.#flushSoon();
      return true;
    };
  }

  #end(reason: ClientError | 'closed'): void {
    this.#isEnded = true;
    this.#queue.end(reason);
  }

  /** No attempt can be settled any more. */
  #finish(): void {
    this.#isFinished = true;
    clearTimeout(this.#pulse);
    this.#deadlines.stop();
    this.#jobs.discard(() => true, 'closed');
  }

  #opened(socket: Socket): void {
    this.#permits.reset();
    const { pendingSeek } = this.#changes;
    if (pendingSeek === undefined) {
      this.#flush();
      return;
    }
    this.#resetAll();
    socket.send(pendingSeek);
  }

  #forgetIds(): void {
    this.#originsCount++;
    this.#resetAll();
    this.#changes.forgetIds();
  }

  #resetAll(): void {
    const { count } = this.#resets;
    this.#resets.addAll();
    this.#dropBefore(count);
  }

  #reset(notice: ResetNotice): void {
    const { count } = this.#resets;
    this.#resets.add(notice);
    // Other partitions need the queued acknowledgements, but none may be resent after a reconnect.
    this.#acknowledgements.flush();
    this.#dropBefore(count);
  }

  /** Drops the messages and acknowledgements that a reset after `count` has made stale. */
  #dropBefore(count: number): void {
    this.#owner = this.#newOwner();
    this.#acknowledgements.clear();
    this.#jobs.discard((message) => this.#resets.affects(message, count), 'reset');
  }

  #arrived(messages: readonly ReceivedMessage[], frameBytes: number): void {
    this.#arrivalsCount++;
    for (const message of messages) {
      this.#permits.used(frameBytes / messages.length);
      if (!this.#isEnded && this.#jobs.arrived(message)) this.#queue.put(message);
    }
    this.#flushSoon();
  }

  /** A text frame is a response or a notice. */
  #answered(text: string): void {
    if (this.#commands.received(text)) return;
    const { reset, redelivering, reclaim, lost, keys, errorMsg } = JSON.parse(text) as Notices;
    if (reset) this.#reset(reset);
    else if (keys) this.#jobs.keysChanged(keys);
    else if (lost) this.#jobs.lost(lost);
    else if (reclaim) {
      this.#acknowledgements.flush();
      this.#jobs.reclaim(reclaim);
    } else if (redelivering) this.#interrupted('restart', redelivering);
    else this.#changes.seekAnswered(errorMsg);
    this.#changed();
  }

  #changed(): void {
    this.#queue.serve();
    this.#flushSoon();
  }

  /** The connection, or with `from` one partition's owner, is gone. */
  #interrupted(cause: 'crash' | 'restart', from?: ResetNotice): void {
    this.#reports.flush();
    this.#acknowledgements.lost();
    this.#interruptionsCount++;
    this.#jobs.interrupted(this.#deadlines.returnByMs(cause), from);
    this.#deadlines.checkAll();
  }

  #lost(error: ClientError): boolean {
    this.#interrupted(restartCodes.includes(error.status ?? 0) ? 'restart' : 'crash');
    this.#commands.lost(error);
    const answer = this.#changes.lost(error);
    // As this program wanted: loops and `run` end without an error.
    if (answer === 'unsubscribed') this.#end('closed');
    return answer === 'refused';
  }

  /** Sends acknowledgements, reports and permits. */
  #flush(): void {
    const { socket } = this.#connection;
    this.#acknowledgements.flush();
    this.#reports.flush();
    this.#keepPulse();
    if (this.#isShared && this.#queue.isPaused) {
      this.#jobs.releaseWaiting();
      return;
    }
    if (socket === undefined || this.#changes.pendingSeek !== undefined || this.#isEnded || this.#progress === 'stalled') return;
    const { count: waitingCount, takersCount } = this.#queue;
    const count = this.#permits.next({ waitingCount, takersCount: takersCount > 0 ? takersCount + Math.max(0, this.#spareCount) : 0 });
    if (count > 0) socket.send(`{"type":"permit","permitMessages":${count}}`);
  }

  /** A pulse is due while jobs can time out, can be stranded here, or have not been reported. */
  #keepPulse(): void {
    const { count, takersCount } = this.#queue;
    const isIdle = count === 0 && (takersCount > 0 || this.#isEnded) && this.#jobs.isIdle;
    const isDue = this.#options.ackTimeoutMs === undefined ? this.#isShared && count > 0 : !isIdle;
    const { nextMs } = this.#reports;
    if (this.#pulse !== undefined || this.#isFinished || (!isDue && nextMs === undefined)) return;
    this.#pulse = setTimeout(() => this.#beat(nextMs === undefined), nextMs === undefined ? this.#deadlines.pulseMs : nextMs - performance.now() + 1);
  }

  /** A shared worker that has had no free handler for a whole pulse leaves its prefetched jobs to the others. */
  #beat(isWhole: boolean): void {
    this.#pulse = undefined;
    const isBusy = this.#queue.takersCount === 0 && !(this.#permits.isPolled && this.#jobs.isIdle);
    if (isWhole && this.#isShared && isBusy) this.#progress = this.#progress === 'taking' ? 'quiet' : 'stalled';
    if (this.#progress === 'stalled' && this.#queue.count > 0) this.#jobs.releaseWaiting(true);
    if (this.#options.ackTimeoutMs !== undefined) {
      this.#deadlines.checkAll();
      this.#reports.flush(true);
      this.#deadlines.ping();
    }
    this.#flush();
  }

  #newOwner(): MessageOwner {
    const { count } = this.#resets;
    const originsCount = this.#originsCount;
    const isStale = (message: ReceivedMessage): boolean => this.#resets.affects(message.job as Job, count);
    const acknowledge = (message: ReceivedMessage): void => {
      const job = message.job as Job;
      if (!isStale(message) && job.state !== 'abandoned') {
        this.#acknowledgements.add(job.id);
        this.#jobs.acknowledge(job);
      }
      this.#settled(message);
    };
    return {
      topic: this.#topic,
      schema: this.#options.schema,
      isForeign: () => originsCount !== this.#originsCount,
      acknowledge,
      acknowledgeUpTo: (message) => {
        const { type = 'Exclusive' } = this.#options;
        if (type === 'Shared' || type === 'Key_Shared')
          throw badArgument(`ackUpToHere is not supported on ${type} subscriptions: other consumers may hold earlier messages`);
        if (!isStale(message)) for (const id of this.#jobs.acknowledgeBefore(message.job as Job)) this.#acknowledgements.add(id);
        if (!isStale(message) && this.#jobs.hasOverflowed) this.#acknowledgements.addUpTo(message.job as Job);
        acknowledge(message);
      },
      reserve: async (message, txnId) => {
        const job = message.job as Job;
        if (job.mayBeCutShort) throw job.loss;
        this.#jobs.reserve(job);
        // The next connection may lead to another origin.
        while (this.#connection.socket === undefined) await this.ready();
        if (isStale(message)) throw new ClientError('REFUSED', 'the subscription was reset after the message was received');
        return await this.#commands.send({ type: 'acknowledge', messageId: job.id, txnId }, this.#brokers.timeoutMs);
      },
      signalOf: (message) => {
        const job = message.job as Job;
        const { isWatched, signal } = job;
        if (!isWatched) this.#deadlines.watch(job);
        return signal;
      },
      extend: (message, timeoutMs) => this.#extend(message.job as Job, timeoutMs),
      hasDeadLetters: this.#options.deadLetters !== undefined,
      giveBack: (message, options) => {
        if (isPersistent(message)) this.#jobs.fail(message.job as Job, options, this.#connection.socket !== undefined);
        else this.#connection.socket?.send(JSON.stringify({ type: 'negativeAcknowledge', messageId: message.deliveryId }));
        this.#settled(message);
      },
    };
  }

  /** Asks again after a lost connection, for as long as the job may still be this attempt's. */
  async #extend(job: Job, timeoutMs: number): Promise<void> {
    if (!(timeoutMs >= 1 && timeoutMs <= 86_400_000)) throw new ClientError('REFUSED', 'an extension must be from 1 to 86400000 ms', 400);
    if (job.loss !== undefined) throw job.loss;
    const nowMs = performance.now();
    const limitMs = Math.max(job.deadlineMs, nowMs + this.#brokers.timeoutMs);
    job.deadlineMs = Math.max(job.deadlineMs, nowMs + timeoutMs);
    while (isPersistent(job)) {
      try {
        await this.ready({ timeoutMs: Math.max(1, limitMs - performance.now()) });
        if (job.loss !== undefined) throw job.loss;
        return await this.#confirm(job, timeoutMs);
      } catch (error) {
        if (!isTransient(error) || performance.now() >= limitMs) throw error;
        await pause(retryMs);
      }
    }
  }

  /** Resolves when the broker has this attempt as the current one, for at least so long. */
  async #confirm(job: Job, timeoutMs: number): Promise<void> {
    this.#flush();
    const untilMs = performance.now() + timeoutMs;
    await this.#commands.send({ type: 'extendAckTimeout', ...this.#reports.attemptOf(job), timeoutMs }, this.#brokers.timeoutMs);
    job.extendedUntilMs = Math.max(job.extendedUntilMs, untilMs);
  }

  #settled(message: ReceivedMessage): void {
    this.#permits.settled();
    this.#done(message);
  }

  #done(message: ReceivedMessage): void {
    this.#jobs.done(message.job as Job);
    this.#changed();
    if (this.#idle.length > 0 && this.#working.length === 0) for (const wake of this.#idle.splice(0)) wake();
  }
}

acceptProxies(Consumer);

interface Notices {
  readonly reset?: ResetNotice;
  readonly redelivering?: ResetNotice;
  readonly reclaim?: ResetNotice & { readonly serial: number };
  readonly lost?: LostNotice;
  readonly keys?: KeysNotice;
  /** Of a refused seek. */
  readonly errorMsg?: string;
}

function nextTurn(): Promise<void> {
  return new Promise((resolve) => endOfTurn(resolve));
}
