import { badArgument, ClientError } from './base/errors.ts';
import { acceptProxies, markTarget } from './base/proxies.ts';
import type { ConsumerMessage, SendOptions } from './base/types.ts';
import { ReceivedMessage } from './messages/message.ts';
import type { TaggedSendOptions } from './messages/message-batch.ts';
import type { Producer } from './producing/producer.ts';
import type { Brokers } from './sockets/brokers.ts';
import { type Command, type CommandResponse, Commands } from './sockets/commands.ts';
import { Connection } from './sockets/connection.ts';

/** The sends and acknowledgements that take effect together. Valid until the function that received it has ended. */
export interface Transaction {
  readonly id: string;
  /** Consumers see the message after the commit. Awaiting is optional: the transaction aborts if any send fails. */
  send<T>(producer: Pick<Producer<T>, 'send'>, payload: T, options?: Omit<SendOptions, 'sequenceId' | 'idempotencyKey'>): Promise<string>;
  /** The message is acknowledged by the commit, and negatively acknowledged if the transaction fails. */
  ack(message: ConsumerMessage): void;
}

export interface TransactionOptions {
  /** The broker aborts the transaction after this long. Default 60,000. */
  timeoutMs?: number;
}

/** Runs a client's transactions over one connection. */
export class TransactionRunner {
  /** A broker has refused the connection. */
  isEnded = false;
  readonly #brokers: Brokers;
  readonly #connection: Connection;
  readonly #commands: Commands;

  constructor(brokers: Brokers) {
    this.#brokers = brokers;
    this.#connection = new Connection(brokers, {
      name: 'transaction connection',
      topics: [],
      path: () => '/ws/v2/transactions?',
      opened: () => {},
      message: (data) => this.#commands.received(String(data)),
      lost: (error) => {
        this.#commands.lost(error);
        return false;
      },
      unreachable: () => {},
      ended: () => {
        this.isEnded = true;
      },
    });
    this.#commands = new Commands(this.#connection);
  }

  async run<R>(work: (transaction: Transaction) => R | Promise<R>, { timeoutMs }: TransactionOptions): Promise<R> {
    await this.#connection.ready();
    const { txnId, cluster } = await this.#repeat({ type: 'begin', timeoutMs, tellCluster: true });
    const transaction = new OpenTransaction(txnId);
    const { messages } = transaction;
    try {
      const result = await transaction.prepare(work);
      await this.#repeat({ type: 'commit', txnId, cluster });
      for (const message of messages) message.ack();
      return result;
    } catch (error) {
      // Both are harmless if the commit has succeeded after all. If the abort fails, the timeout applies.
      for (const message of messages) message.fail(error);
      await this.#repeat({ type: 'abort', txnId, cluster }).catch(() => {});
      throw error;
    }
  }

  async close(): Promise<void> {
    this.#commands.lost(new ClientError('CLOSED', 'the client was closed'));
    await this.#connection.close();
  }

  #repeat(command: Command): Promise<CommandResponse> {
    return this.#commands.repeat(() => command, this.#brokers.timeoutMs);
  }
}

class OpenTransaction implements Transaction {
  readonly id: string;
  readonly messages = new Set<ReceivedMessage>();
  readonly #sends: Promise<string>[] = [];
  #isOpen = true;

  constructor(id: string) {
    markTarget(this);
    this.id = id;
  }

  send<T>(producer: Pick<Producer<T>, 'send'>, payload: T, options: SendOptions = {}): Promise<string> {
    this.#checkOpen();
    if (typeof producer?.send !== 'function') throw badArgument('send takes a producer and a payload');
    if (options.sequenceId !== undefined)
      throw badArgument('a transaction cannot choose sequence ids: deduplication would drop the retry of an aborted send');
    const tagged: TaggedSendOptions = { ...options, txnId: this.id };
    const sent = producer.send(payload, tagged);
    sent.catch(() => {});
    this.#sends.push(sent);
    return sent;
  }

  ack(message: ConsumerMessage): void {
    this.#checkOpen();
    const received = ReceivedMessage.behind(message);
    if (received === undefined) throw badArgument('ack takes a message that a consumer has received');
    this.messages.add(received);
  }

  /** Resolves when all sends are stored and all messages reserved. */
  async prepare<R>(work: (transaction: Transaction) => R | Promise<R>): Promise<R> {
    let result: R;
    try {
      result = await work(this);
    } finally {
      this.#isOpen = false;
    }
    await Promise.all([...this.#sends, ...Array.from(this.messages, (message) => message.reserve(this.id))]);
    return result;
  }

  #checkOpen(): void {
    if (!this.#isOpen) throw new ClientError('CLOSED', `transaction ${this.id} has ended: await all work inside its function`);
  }
}

acceptProxies(OpenTransaction);
