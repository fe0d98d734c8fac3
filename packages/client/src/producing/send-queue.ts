import { endOfTurn } from '../base/end-of-turn.ts';
import { badArgument, ClientError, otherUser } from '../base/errors.ts';
import { HandleStatus } from '../base/handle.ts';
import { checkSendOptions } from '../base/options.ts';
import { timerMsMax, within } from '../base/time-limit.ts';
import type { CallOptions, Payload, ProducerOptions, Schema, SendOptions, SendResult } from '../base/types.ts';
import { queryText, topicPath } from '../base/url.ts';
import { batchIds } from '../messages/batch-ids.ts';
import type { TaggedSendOptions } from '../messages/message-batch.ts';
import {
  type Answer,
  bytesOf,
  bytesWith,
  failureOf,
  jsonBytesOf,
  MessageBatch,
  membersOf,
  rejectSender,
  type Sender,
} from '../messages/message-batch.ts';
import type { Brokers } from '../sockets/brokers.ts';
import { Connection } from '../sockets/connection.ts';
import { randomName } from '../sockets/multiplexer.ts';
import { schemaVersionOf } from './schema-version.ts';
import { SequenceIds } from './sequence-ids.ts';

/** Frames without an answer on one socket; what is sent meanwhile collects in larger ones. */
const framesInFlightMax = 16;
const queueBytesDefault = 64 * 1024 * 1024;
/** `sendAll` takes no more from its source while more than this waits. */
const readAheadBytes = 4 * 1024 * 1024;
/** How the id of a message begins that was stored before. */
const storedBefore = 'CP///////////wEQ////////////';

/** Messages on their way to the broker. The same bytes go out again after a lost connection, so that the broker knows them by their sequence ids. */
interface Frame {
  readonly bytes: Uint8Array;
  readonly queuedBytes: number;
  readonly timeoutMs: number;
  readonly deadlineMs: number;
  readonly firstSequenceId: number;
  /** Empty once the time was up. */
  senders: readonly Sender[];
  sentCount: number;
  /** How many of those sends went to other clusters. */
  sentElsewhereCount: number;
}

/** A producer's connection and its unconfirmed messages, which it resends in order. */
export class SendQueue<T = Payload> {
  /** Called whenever the last message has left the queue. */
  onEmpty: (() => void) | undefined;
  readonly status: HandleStatus = new HandleStatus();
  readonly topic: string;
  readonly name: string;
  readonly #brokers: Brokers;
  readonly #connection: Connection;
  readonly #queueBytesMax: number;
  readonly #isBatching: boolean;
  readonly #schema: Schema<unknown> | undefined;
  #schemaVersion: number | undefined;
  readonly #frames: Frame[] = [];
  /** The first so many frames are on the current socket. */
  #sentCount = 0;
  #batch = new MessageBatch();
  /** Of the batch's first message. */
  #batchDeadlineMs = 0;
  #batchTimeoutMs = 0;
  #isFlushDue = false;
  #queuedBytes = 0;
  /** Of all messages that have left the queue. */
  #settledBytes = 0;
  readonly #sequenceIds = new SequenceIds();
  #timer: ReturnType<typeof setTimeout> | undefined;
  #cluster: string | undefined;
  /** Of an exclusive producer. With the epochs of its last connection, one that was replaced meanwhile is refused. */
  #topicEpochs: string | undefined;
  #isClosing = false;
  #end: ClientError | undefined;
  #waiting: (() => void)[] = [];

  constructor(brokers: Brokers, topic: string, options: ProducerOptions & { schema?: Schema<unknown> }) {
    const path = topicPath(topic);
    this.topic = topic;
    this.name = options.name ?? `client-${randomName()}`;
    this.#brokers = brokers;
    brokers.sending.add(this);
    this.#isBatching = options.isBatching ?? true;
    this.#queueBytesMax = options.queueBytesMax ?? queueBytesDefault;
    this.#schema = options.schema;
    this.#schemaVersion = options.schemaVersion;
    this.#topicEpochs = (options.accessMode ?? 'Shared') === 'Shared' ? undefined : 'new';
    const parameters = {
      producerName: this.name,
      accessMode: options.accessMode,
      messageRoutingMode: options.routing ?? 'RoundRobinPartition',
      // Calls have limits of their own.
      sendTimeoutMillis: 0,
      batchReceipts: true,
      separateEntries: this.#isBatching ? undefined : true,
      // No other process can have used a generated name.
      tellCluster: options.name === undefined ? undefined : true,
    };
    this.#connection = new Connection(brokers, {
      name: `producer of ${topic}`,
      status: this.status,
      topics: [topic],
      path: () =>
        `/ws/v2/producer/${path}${queryText({ ...parameters, topicEpochs: this.#topicEpochs, schemaVersion: this.#schemaVersion, resends: this.#resends() })}`,
      prepare: (signal) => {
        const { record } = options.schema ?? {};
        if (record === undefined || this.#schemaVersion !== undefined) return undefined;
        return schemaVersionOf(brokers, topic, record, signal).then((version) => {
          this.#schemaVersion = version;
        });
      },
      userChanged: () => this.#failAll(otherUser()),
      opened: () => this.#sendAgain(),
      message: (data) => {
        const frame = JSON.parse(String(data)) as Answer | Answer[] | { topicEpochs: string } | { cluster: string };
        if ('topicEpochs' in frame) this.#granted(frame.topicEpochs);
        else if ('cluster' in frame) this.#connectedTo(frame.cluster);
        else this.#answered(frame);
      },
      lost: () => {
        this.#sentCount = 0;
        return false;
      },
      unreachable: (error) => {
        // Only an attempt that it has given up can hold a generated name, and not for long.
        if (options.name !== undefined || !error.message.includes(`name '${this.name}'`)) this.#failAll(error);
      },
      ended: (error) => {
        this.#end = error;
        this.#failAll(error);
      },
    });
  }

  get isOpen(): boolean {
    return this.#end === undefined && !this.#isClosing;
  }

  get isEmpty(): boolean {
    return this.#queuedBytes === 0;
  }

  ready(options?: CallOptions): Promise<void> {
    return this.#connection.ready(options);
  }

  send(payload: T, options: SendOptions = {}): Promise<SendResult> {
    const { tracing } = this.#brokers;
    return tracing === undefined ? this.#send(payload, options) : tracing.send(this.topic, options, (traced) => this.#send(payload, traced));
  }

  #send(payload: T, options: TaggedSendOptions): Promise<SendResult> {
    try {
      options.signal?.throwIfAborted();
      const bytes = this.#bytesOf(payload);
      const stored = new Promise<SendResult>((resolve, reject) => this.#add(bytes, options, this.#senderFor(options, resolve, reject)));
      if (options.timeoutMs === undefined && options.signal === undefined) return stored;
      return within(stored, options, () => this.#timeoutText(options.timeoutMs));
    } catch (error) {
      return Promise.reject(error);
    }
  }

  #senderFor(
    { txnId, sequenceId, idempotencyKey }: TaggedSendOptions,
    resolve: (result: SendResult) => void,
    reject: (error: Error) => void,
  ): Sender {
    if (txnId !== undefined) return { resolve, reject, isTransactional: true };
    if (sequenceId === undefined && idempotencyKey === undefined) return resolve as Sender;
    const duplicate = (id: string): void => {
      const loss = sequenceId === undefined ? undefined : this.#sequenceIds.lossOf(sequenceId);
      if (loss === undefined) resolve(Object.assign(Object(id), { duplicate: true }));
      else reject(loss);
    };
    return { resolve, reject, duplicate };
  }

  async sendAll(payloads: Iterable<T> | AsyncIterable<T>, options: Omit<SendOptions, 'sequenceId' | 'idempotencyKey'> = {}): Promise<number> {
    if (((options as SendOptions).sequenceId ?? (options as SendOptions).idempotencyKey) !== undefined)
      throw badArgument('sendAll would give all messages the same sequenceId or idempotencyKey: use send for each');
    if (Object(payloads) !== payloads) throw badArgument('sendAll takes a list or a stream of payloads: use send for a single payload');
    const { tracing } = this.#brokers;
    if (tracing === undefined) return await this.#sendAll(payloads, options);
    return await tracing.send(this.topic, options, (traced) => this.#sendAll(payloads, traced));
  }

  async #sendAll(payloads: Iterable<T> | AsyncIterable<T>, options: SendOptions): Promise<number> {
    const { signal, timeoutMs, ...each } = options;
    const task = { isStopped: false };
    const limits = { ...(signal && { signal }), ...(timeoutMs !== undefined && { timeoutMs }) };
    return await within(this.#sendEach(payloads, each, task), limits, () => this.#timeoutText(timeoutMs)).finally(() => {
      task.isStopped = true;
    });
  }

  async #sendEach(payloads: Iterable<T> | AsyncIterable<T>, options: SendOptions, task: { isStopped: boolean }): Promise<number> {
    let count = 0;
    let settledCount = 0;
    let failure: Error | undefined;
    // One for all: a promise for each message would cost as much as sending it.
    const sender: Sender = {
      resolve: () => void settledCount++,
      reject: (error) => {
        settledCount++;
        failure ??= error;
        task.isStopped = true;
      },
    };
    const aheadBytes = Math.min(readAheadBytes, this.#queueBytesMax / 2);
    const isFull = () => this.#queuedBytes > aheadBytes && !task.isStopped;
    const caller = this.#connection.caller();
    const sendOne = (payload: T) => {
      if (caller !== this.#connection.caller()) throw otherUser();
      this.#add(this.#bytesOf(payload), options, sender);
      count++;
    };
    if (Symbol.iterator in payloads) {
      for (const payload of payloads) {
        while (isFull()) await this.#answer();
        if (task.isStopped) break;
        sendOne(payload);
      }
    } else {
      for await (const payload of payloads) {
        while (isFull()) await this.#answer();
        if (task.isStopped) break;
        sendOne(payload);
      }
    }
    while (settledCount < count) await this.#answer();
    if (failure !== undefined) throw failure;
    return count;
  }

  /** Waits for the messages that are queued now. */
  async drain({ timeoutMs = this.#brokers.timeoutMs }: Pick<CallOptions, 'timeoutMs'>): Promise<void> {
    await within(this.#drained(), { timeoutMs }, () => '').catch(() => undefined);
  }

  async close(options: Pick<CallOptions, 'timeoutMs'> = {}): Promise<void> {
    this.#isClosing = true;
    if (!this.isEmpty) await this.drain(options);
    this.#end ??= new ClientError('CLOSED', `the producer of ${this.topic} was closed`);
    this.#failAll(this.#end);
    await this.#connection.close();
    this.#brokers.sending.delete(this);
  }

  /** The epochs of an exclusive producer, once it has access and none of its messages is pending. */
  async finalEpochs(): Promise<string> {
    if (this.#topicEpochs === undefined)
      throw badArgument("only a producer with an exclusive accessMode, such as 'ExclusiveWithFencing', can terminate its topic");
    while (this.#end === undefined && (this.#topicEpochs === 'new' || !this.isEmpty)) await this.#answer();
    if (this.#end !== undefined) throw this.#end;
    return this.#topicEpochs;
  }

  #granted(topicEpochs: string): void {
    this.#topicEpochs = topicEpochs;
    this.#wake();
  }

  async #drained(): Promise<void> {
    const goalBytes = this.#settledBytes + this.#queuedBytes;
    while (this.#settledBytes < goalBytes) await this.#answer();
  }

  #add(payload: Uint8Array, options: SendOptions, sender: Sender): void {
    if (this.#end !== undefined) throw this.#end;
    if (this.#isClosing) throw new ClientError('CLOSED', `the producer of ${this.topic} is closing and accepts no more messages`);
    checkSendOptions(options);
    // A change of the user fails the earlier messages, and must not include this one.
    this.#connection.caller();
    if ((options.deliverAfterMs ?? options.deliverAt) !== undefined && this.topic.startsWith('non-persistent://'))
      throw badArgument('a non-persistent topic cannot delay messages');
    const members = membersOf(options);
    const bytes = bytesWith(payload, members);
    if (this.#queuedBytes > 0 && this.#queuedBytes + bytes > this.#queueBytesMax) {
      const text = `more than ${this.#queueBytesMax} bytes are queued for ${this.topic}: await earlier calls of send, or use sendAll`;
      throw new ClientError('QUEUE_FULL', text + this.#connection.trouble);
    }
    const sequenceId = this.#sequenceIds.take(options.sequenceId);
    // A shorter limit applies to the call only.
    const timeoutMs = Math.max(this.#brokers.timeoutMs, options.timeoutMs || 0);
    if (this.#batch.senders.length > 0 && !(timeoutMs === this.#batchTimeoutMs && this.#batch.hasRoomFor(bytes))) this.#seal();
    this.#batchTimeoutMs = timeoutMs;
    this.#queuedBytes += bytes;
    if (this.#batch.senders.length === 0) this.#batchDeadlineMs = performance.now() + timeoutMs;
    // Messages that state their ids are spread over the partitions one by one.
    this.#batch.add({ payload, members, sequenceId, isOwnSequence: this.#sequenceIds.hasOwn || !this.#isBatching }, sender);
    if (this.#isFlushDue) return;
    this.#isFlushDue = true;
    endOfTurn(() => {
      this.#isFlushDue = false;
      this.#flush();
    });
  }

  #bytesOf(payload: T): Uint8Array {
    if (this.#schema === undefined) return bytesOf(payload as Payload);
    if (payload === null) return new Uint8Array(0);
    try {
      this.#schema.parse(payload);
    } catch (error) {
      throw new ClientError('BAD_ARGUMENT', `the value does not match the schema of ${this.topic}: ${(error as Error).message}`, undefined, {
        cause: error,
      });
    }
    return jsonBytesOf(payload, this.#schema.acceptsBigints);
  }

  /** While many frames have no answer the batch grows. */
  #flush(): void {
    if (this.#batch.senders.length > 0 && (this.#frames.length < framesInFlightMax || this.#batch.isFull)) this.#seal();
    this.#armTimer();
    this.#pump();
  }

  #seal(): void {
    const { senders, bytes, firstSequenceId } = this.#batch;
    this.#frames.push({
      bytes: this.#batch.toFrame(),
      queuedBytes: bytes,
      timeoutMs: this.#batchTimeoutMs,
      deadlineMs: this.#batchDeadlineMs,
      firstSequenceId,
      senders,
      sentCount: 0,
      sentElsewhereCount: 0,
    });
    this.#batch = new MessageBatch();
  }

  #pump(): void {
    const { socket } = this.#connection;
    while (socket !== undefined && this.#sentCount < Math.min(this.#frames.length, framesInFlightMax)) {
      const frame = this.#frames[this.#sentCount++] as Frame;
      frame.sentCount++;
      socket.send(frame.bytes);
    }
  }

  /** Names the messages without a receipt, which the broker then looks up. A program's own ids are left to the deduplication policy. */
  #resends(): string | undefined {
    const sent = this.#frames.filter(({ sentCount, senders }) => sentCount > 0 && senders.length > 0);
    const first = sent[0];
    const last = sent.at(-1);
    if (first === undefined || last === undefined || this.#sequenceIds.hasOwn) return undefined;
    return `${first.firstSequenceId}.${last.firstSequenceId + last.senders.length - 1}`;
  }

  /** On a new socket everything goes out that somebody still waits for. */
  #sendAgain(): void {
    this.#sentCount = 0;
    for (const frame of this.#frames.filter(({ senders }) => senders.length === 0)) this.#drop(frame);
    this.#pump();
  }

  /** A cluster's sequence ids say nothing about what was sent to another one. This precedes the connection's receipts. */
  #connectedTo(cluster: string): void {
    if (cluster !== (this.#cluster ?? cluster))
      for (const [index, frame] of this.#frames.entries()) frame.sentElsewhereCount = frame.sentCount - (index < this.#sentCount ? 1 : 0);
    this.#cluster = cluster;
  }

  /** A list for each frame, in order; one answer in its place when the frame as a whole was refused. */
  #answered(answers: Answer | Answer[]): void {
    const frame = this.#frames.shift();
    if (frame === undefined) return;
    this.#sentCount--;
    for (let index = 0, place = 0; place < frame.senders.length; index++) {
      const answer = (Array.isArray(answers) ? answers[index] : answers) ?? { result: 'no answer' };
      const { messageId = '', count = 1 } = answer;
      const failure = answer.result === 'ok' ? undefined : failureOf(answer);
      const isDuplicate = messageId.startsWith(storedBefore);
      for (const id of count > 1 ? batchIds(messageId, count) : [messageId]) {
        const sender = frame.senders[place++] as Sender;
        if (failure !== undefined) rejectSender(sender, failure);
        else if (typeof sender === 'function' && !isDuplicate) sender(id);
        else this.#confirm(sender, answer.originalId ?? id, frame, isDuplicate);
      }
    }
    this.#settled(frame);
    this.#flush();
  }

  #confirm(sender: Sender, id: string, { sentCount, sentElsewhereCount }: Frame, isDuplicate: boolean): void {
    if (isDuplicate && typeof sender === 'object' && sender.duplicate !== undefined) sender.duplicate(id);
    else if (isDuplicate && sentCount - sentElsewhereCount === 1) rejectSender(sender, this.#nameTaken());
    else if (typeof sender === 'function') sender(id);
    else if (sentCount > 1 && sender.isTransactional)
      sender.reject(new ClientError('SEND_FAILED', 'the connection was lost during a transactional send'));
    else sender.resolve(id);
  }

  /** The broker took a message for one it has, and this producer never sent it before. */
  #nameTaken(): ClientError {
    const text = `the message was not stored: another process has used the producer name ${this.name} with higher sequence ids. Check the clocks, or choose another name`;
    return new ClientError('SEND_FAILED', text);
  }

  #drop(frame: Frame): void {
    this.#frames.splice(this.#frames.indexOf(frame), 1);
    this.#settled(frame);
  }

  #settled({ queuedBytes }: Frame): void {
    this.#queuedBytes -= queuedBytes;
    this.#settledBytes += queuedBytes;
    if (this.isEmpty) this.onEmpty?.();
    this.#wake();
  }

  #wake(): void {
    for (const wake of this.#waiting.splice(0)) wake();
  }

  /** The next one, of whatever kind. */
  #answer(): Promise<void> {
    return new Promise((resolve) => this.#waiting.push(resolve));
  }

  #failAll(error: ClientError): void {
    if (this.#batch.senders.length > 0) this.#seal();
    this.#sentCount = 0;
    for (const frame of this.#frames.splice(0)) {
      for (const sender of frame.senders) rejectSender(sender, error);
      this.#settled(frame);
    }
    clearTimeout(this.#timer);
    this.#timer = undefined;
    this.#wake();
  }

  /** One timer, for the earliest deadline. No later send can have a deadline before it fires. */
  #armTimer(): void {
    if (this.#timer !== undefined) return;
    const waiting = [...this.#frames, { senders: this.#batch.senders, deadlineMs: this.#batchDeadlineMs }].filter(
      ({ senders }) => senders.length > 0,
    );
    if (waiting.length === 0) return;
    const dueMs = waiting.reduce((min, { deadlineMs }) => Math.min(min, deadlineMs), performance.now() + this.#brokers.timeoutMs);
    this.#timer = setTimeout(
      () => {
        this.#timer = undefined;
        this.#expire();
        this.#armTimer();
      },
      Math.min(timerMsMax, Math.max(1, dueMs - performance.now())),
    );
  }

  #expire(): void {
    const nowMs = performance.now();
    if (this.#batch.senders.length > 0 && this.#batchDeadlineMs <= nowMs) this.#seal();
    for (const frame of this.#frames.filter(({ deadlineMs, senders }) => deadlineMs <= nowMs && senders.length > 0)) {
      const error = new ClientError('TIMEOUT', this.#timeoutText(frame.timeoutMs));
      for (const sender of frame.senders) rejectSender(sender, error);
      frame.senders = [];
      // On the socket it keeps its place until the answer comes.
      if (this.#frames.indexOf(frame) >= this.#sentCount) this.#drop(frame);
    }
    this.#wake();
    this.#flush();
  }

  #timeoutText(timeoutMs: number | undefined): string {
    return `no receipt within ${timeoutMs} ms: the message may or may not be stored${this.#connection.trouble}`;
  }
}
