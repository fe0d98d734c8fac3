import type { TopicName } from '@daybook/proto';
import { batchIn, encodeSharedBatch, inTransaction, MessageEncoder, parseTopicName, partitionOf } from '@daybook/proto';
import { below, DaybookError } from '@daybook/runtime';
import type { SimRandom } from '@daybook/runtime/sim';
import type { Broker } from '../broker.ts';
import type { ClusterWorld, TestBroker } from '../cluster/ownership/testing/cluster-world.ts';
import type { Delivery, MessageIds } from '../common/contract/topic.ts';
import type { TransactionId, TransactionOutcome } from '../common/contract/transactions.ts';
import { coordinatorOf, coordinatorsTopic, isTransactionRefusal, transactionIdParts } from '../common/contract/transactions.ts';
import type { Topic } from '../topics/topic/topic.ts';
import { pick } from './life-clients.ts';
import { TransferModel } from './transfer-model.ts';

export const inputTopic: TopicName = parseTopicName('in');
export const outputTopics: readonly TopicName[] = ['debits', 'credits'].map((name) => parseTopicName(name));

const patienceMs = 6000;

interface Input {
  readonly text: string;
  readonly id: MessageIds;
}

/** The clients of the `transactions` world. Each call goes through a random broker and may fail or get no response. */
export class TransferClients {
  readonly model = new TransferModel();
  readonly live = new Set<TestBroker>();
  /** While true, clients also abort, abandon and misuse their transactions. */
  isFaulty = true;
  readonly #world: ClusterWorld;
  readonly #random: SimRandom;
  readonly #encoder = new MessageEncoder('p');
  #sequenceId = 0;

  constructor(world: ClusterWorld) {
    this.#world = world;
    this.#random = world.queue.random.fork('transfers');
  }

  /** Undefined after an operating error, or without a response. */
  async attempt<T>(work: (broker: Broker) => Promise<T>): Promise<T | undefined> {
    const stop = new AbortController();
    const done = work(pick(this.#random, [...this.live])!.broker).catch((error: unknown) =>
      error instanceof DaybookError ? undefined : Promise.reject(error),
    );
    return await Promise.race([done, this.#world.clock.sleep(patienceMs, stop.signal).then(() => undefined)]).finally(() => stop.abort());
  }

  topic(name: TopicName): Promise<Topic | undefined> {
    return this.attempt(async (any) => {
      const { brokerId } = await any.owner(name);
      const owner = [...this.live].find(({ broker }) => broker.brokerId === brokerId);
      return owner === undefined ? void (await any.brokers.strikeOff(brokerId)) : owner.broker.topics.load(name, { create: true });
    });
  }

  /** One entry, a batch if there are several texts. Like a stock client, it resends the same bytes after a failure. */
  async publish(name: TopicName, texts: readonly string[], id?: TransactionId): Promise<boolean> {
    const messages = texts.map((text) => ({ sequenceId: this.#sequenceId++, publishTimeMs: this.#world.clock.wallMs(), payload: Buffer.from(text) }));
    const plain = messages.length === 1 ? this.#encoder.encode(messages[0]!) : Buffer.from(encodeSharedBatch('p', messages));
    const entry = id === undefined ? plain : inTransaction(plain, transactionIdParts(id));
    for (let attempt = 0; attempt < 3; attempt++) {
      const topic = await this.topic(name);
      const isReceiptLost = id !== undefined && this.isFaulty && this.#random.chance(0.05);
      if (topic !== undefined && (await this.attempt(() => store(topic, entry))) && !isReceiptLost) return true;
    }
    return false;
  }

  /** Takes some inputs, which other workers may get too once the consumer has closed, and transfers them. */
  async work(): Promise<void> {
    const topic = await this.topic(inputTopic);
    const session = topic && (await this.#world.attemptAttach(this, topic, { flow: { kind: 'window', size: 2 } }));
    await this.#world.clock.sleep(this.#random.between(20, 400));
    const inputs = session?.deliveries.flatMap(inputsOf).filter(() => this.#random.chance(0.7)) ?? [];
    if (this.#random.chance(0.4)) session?.consumer.close();
    if (inputs.length > 0) await this.#transfer(inputs);
    session?.consumer.close();
  }

  /** Reads an output topic for a while: with a new reader, or with a subscription that never acknowledges. */
  async read(name: TopicName, forMs: number, isDurable: boolean): Promise<string[] | undefined> {
    const topic = await this.topic(name);
    const session = topic && (await this.#world.attemptAttach(this, topic, { isDurable, subscription: isDurable ? 's' : `r${this.#sequenceId++}` }));
    const texts: string[] = [];
    for (let step = 0; step < 10; step++) {
      await this.#world.clock.sleep(forMs / 10);
      for (const { text } of session?.deliveries.splice(0).flatMap(inputsOf) ?? []) {
        this.model.delivered(name.local, text);
        texts.push(text);
      }
    }
    session?.consumer.close();
    return session !== undefined && session.ended_ === undefined ? texts : undefined;
  }

  async #transfer(inputs: readonly Input[]): Promise<void> {
    const random = this.#random;
    const timeoutMs = this.isFaulty && random.chance(0.2) ? random.between(1, 100) : 12_000;
    const id = await this.attempt(({ transactions }) =>
      transactions.call(partitionOf(coordinatorsTopic, below(random, 2)), 'begin', { role: undefined, timeoutMs }),
    );
    if (id === undefined) return;
    if (this.model.outcomes.has(id)) throw new Error(`the id ${id} was given out twice`);
    this.model.outcomes.set(id, 'open');
    const texts = inputs.map(({ text }) => `${id}/${text}`);
    const ack = { id, role: undefined, subscription: 's', ids: inputs.map((input) => input.id), isCumulative: false };
    const steps = Promise.all([
      this.attempt(({ transactions }) => transactions.call(inputTopic, 'acknowledge', ack).then(() => true)),
      ...outputTopics.map((name) => this.publish(name, texts, id)),
    ]);
    // An abort may overtake the steps.
    const isPrepared = !(this.isFaulty && random.chance(0.1)) && (await steps).every(Boolean);
    if (this.isFaulty && random.chance(0.05)) return;
    if (this.isFaulty && random.chance(0.3)) await this.#world.clock.sleep(random.between(0, 4000));
    await this.#end(id, isPrepared && !(this.isFaulty && random.chance(0.15)) ? 'committed' : 'aborted');
    if (this.model.outcomes.get(id) === 'committed') for (const { local } of outputTopics) for (const text of texts) this.model.owe(local, text);
    await steps;
  }

  async #end(id: TransactionId, outcome: TransactionOutcome): Promise<void> {
    this.model.outcomes.set(id, outcome === 'committed' ? 'committing' : outcome);
    const known = await this.attempt(({ transactions }) =>
      transactions.call(coordinatorOf(id), 'end', { id, role: undefined, outcome }).then(
        () => outcome,
        (error: unknown) => (isTransactionRefusal(error) ? ('aborted' as const) : Promise.reject(error)),
      ),
    );
    this.#world.queue.trace.record(this.#world.queue.nowMs, 'client', `${id} ${outcome}: ${known}`);
    if (known !== undefined) this.model.outcomes.set(id, known);
  }
}

async function store(topic: Topic, entry: Buffer): Promise<boolean> {
  let settle = (_isStored: boolean): void => {};
  const producer = await topic.addProducer(
    { caller: { role: undefined, address: '' }, producerName: undefined, initialSequenceId: undefined },
    { published: () => settle(true), publishFailed: () => settle(false), ended: () => settle(false) },
  );
  return await new Promise<boolean>((resolve) => {
    settle = resolve;
    producer.publish(entry);
  }).finally(() => producer.close());
}

function inputsOf({ entry: { position }, message, acknowledgedIndexes }: Delivery): Input[] {
  const batch = batchIn(message!);
  if (batch === undefined) return [{ text: message!.payload.toString(), id: position }];
  return batch
    .map(({ payload }, index) => ({ text: payload.toString(), id: { ...position, batchIndexes: [index], batchSize: batch.length } }))
    .filter((_, index) => !acknowledgedIndexes.includes(index));
}
