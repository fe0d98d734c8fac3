import { parseTopicName, type TopicName } from '@daybook/proto';
import { below, silentLogger } from '@daybook/runtime';
import type { SimRandom } from '@daybook/runtime/sim';
import type { ClusterWorld, TestBroker } from '../cluster/ownership/testing/cluster-world.js';
import { topicErrors } from '../common/contract/errors.js';
import type { Delivery, SubscriptionType } from '../common/contract/topic.js';
import { factsIn } from '../common/payloads/message-facts.js';
import { testSubscription } from '../features/subscriptions/testing/topic-world.js';
import { LocalOwner } from '../front-ends/routing/local-owner.js';
import { RemoteProducer } from '../front-ends/routing/remote-producer.js';
import { RoutedConsumer } from '../front-ends/routing/routed-consumer.js';
import type { RoutesOptions } from '../front-ends/routing/routes.js';
import { SegmentedProducer } from '../front-ends/routing/segmented-producer.js';
import type { PartitionProducer, ProducerListener, TopicOwner } from '../front-ends/routing/topic-owner.js';
import { named } from '../front-ends/routing/topic-sets.js';
import { positionText } from '../storage/managed-ledger-api.js';
import { pick } from './life-clients.js';
import { Pipe } from './pipe.js';

export const scalableTopic: TopicName = parseTopicName('public/default/orders');
const opening = { create: true, patienceMs: 3000 };
const keysCount = 12;

/** Producers and consumers of a scalable topic on the code that WebSocket sessions use, and the model that judges what they see. */
export class ScalableClients {
  readonly live: Set<TestBroker> = new Set();
  isPublishing = true;
  isConsuming = true;
  /** Raising it ends every session, as the death of a broker does. */
  generation = 0;
  readonly #world: ClusterWorld;
  readonly #random: SimRandom;
  /** How many messages of each key were sent, and how many each subscription has processed. */
  readonly #sentCounts = new Map<string, number>();
  readonly #processedCounts = new Map<string, number>();
  readonly #places = new Map<string, string>();

  constructor(world: ClusterWorld) {
    this.#world = world;
    this.#random = world.queue.random.fork('clients');
  }

  /** A key that this subscription has not finished. */
  unfinishedKey(subscription: string): string | undefined {
    return [...this.#sentCounts].find(([key, count]) => this.#processedCounts.get(`${subscription} ${key}`) !== count)?.[0];
  }

  /** Numbers its messages, and sends the unconfirmed ones again on each new connection. */
  async produce(producerName: string): Promise<void> {
    const { clock } = this.#world;
    const unconfirmed = new Map<bigint, { key: string; text: string }>();
    for (let nextSequenceId = 0n; this.isPublishing || unconfirmed.size > 0; await clock.sleep(200)) {
      const { generation } = this;
      let isOver = false;
      const end = (): void => {
        isOver = true;
        producer.close();
      };
      const request = { producerName, initialSequenceId: undefined, caller: { role: undefined, address: '' }, sendTimeoutMs: 0 };
      const routing = { producerName, isRoundRobin: false, hashingScheme: 'JavaStringHash' } as const;
      const client = { needsOrder: true, stored: (id: bigint) => void (isOver || unconfirmed.delete(id)), failed: end, ended: end, resume: () => {} };
      const producer: SegmentedProducer<bigint> = new SegmentedProducer({ ...this.#options(), random: this.#random }, request, client, routing);
      const queued = [...unconfirmed.keys()];
      if (!(await this.#opens(producer))) end();
      for (
        ;
        !isOver && generation === this.generation && (this.isPublishing || unconfirmed.size > 0);
        await clock.sleep(this.#random.between(0, 60))
      ) {
        for (const message of unconfirmed.size < 50 ? this.#newMessages(producerName) : []) {
          unconfirmed.set(nextSequenceId, message);
          queued.push(nextSequenceId++);
        }
        if (generation === this.generation && !isOver && producer.isReady) this.#send(producer, queued.splice(0), unconfirmed);
      }
      end();
    }
  }

  /** Works slowly at times, so that parents have a backlog while their children fill. */
  async consume(subscription: string, type: SubscriptionType, consumerName: string): Promise<void> {
    const { clock } = this.#world;
    for (; this.isConsuming; await clock.sleep(200)) {
      const { generation } = this;
      let isOver = false;
      let queue: { topic: TopicName; delivery: Delivery }[] = [];
      const subscribe = { ...testSubscription, subscription, type, consumerName, initial: 'earliest', flow: { kind: 'window', size: 60 } } as const;
      const consumer = new RoutedConsumer(
        { ...this.#options(), subscribe },
        {
          isWritable: true,
          started: () => {},
          resume: () => {},
          deliver: (topic, deliveries) => void queue.push(...deliveries.map((delivery) => ({ topic, delivery }))),
          discard: ({ full }) => {
            queue = queue.filter(({ topic }) => topic.full !== full);
            return 0;
          },
          ended: () => {
            isOver = true;
          },
        },
      );
      const isOpen = await this.#opens(consumer);
      for (; isOpen && !isOver && generation === this.generation && this.isConsuming; await clock.sleep(this.#pauseMs()))
        for (const { topic, delivery } of queue.splice(0, 1 + below(this.#random, 30))) {
          this.#processed(subscription, topic, delivery);
          consumer.acknowledge([{ ...delivery.entry.position, partition: topic.partition as number }]);
        }
      consumer.close();
    }
  }

  #send(producer: SegmentedProducer<bigint>, sequenceIds: readonly bigint[], messages: ReadonlyMap<bigint, { key: string; text: string }>): void {
    for (const sequenceId of sequenceIds) {
      const { key = '', text = '' } = messages.get(sequenceId) ?? {};
      const entry = producer.encoder.encode({ sequenceId, publishTimeMs: this.#world.clock.wallMs(), key, payload: Buffer.from(text) });
      producer.publish(entry, factsIn(entry), sequenceId, entry.length);
    }
  }

  #newMessages(producerName: string): { key: string; text: string }[] {
    return Array.from({ length: this.isPublishing ? below(this.#random, 3) : 0 }, () => {
      const key = `${producerName}-${below(this.#random, keysCount)}`;
      const number = this.#sentCounts.get(key) ?? 0;
      this.#sentCounts.set(key, number + 1);
      return { key, text: `${key} ${number}` };
    });
  }

  #pauseMs(): number {
    return this.#random.between(0, this.isPublishing && this.#random.chance(0.04) ? 2500 : 80);
  }

  #processed(subscription: string, topic: TopicName, { message, entry }: Delivery): void {
    const text = message?.payload.toString() ?? '';
    const [key, number] = text.split(' ');
    const place = `${topic.local} ${positionText(entry.position)}`;
    if ((this.#places.get(text) ?? place) !== place) throw new Error(`duplicate: ${text} is at ${this.#places.get(text)} and at ${place}`);
    this.#places.set(text, place);
    const expected = this.#processedCounts.get(`${subscription} ${key}`) ?? 0;
    if (Number(number) > expected) throw new Error(`order: ${subscription} got ${text} at ${place} before number ${expected}`);
    if (Number(number) === expected) this.#processedCounts.set(`${subscription} ${key}`, expected + 1);
  }

  /** A session on a broker that dies never opens. */
  #opens(session: { open(how: typeof opening): Promise<unknown> }): Promise<boolean> {
    const opened = session.open(opening).then(() => true);
    return Promise.race([opened.catch(() => false), this.#world.clock.sleep(8000).then(() => false)]);
  }

  #options(): RoutesOptions {
    const { broker, clock } = pick(this.#random, [...this.live]) as TestBroker;
    const spread = { topics: named(broker, [scalableTopic]) };
    return { broker, clock, logger: silentLogger, topic: scalableTopic, spread, ownerAt: async (brokerId) => this.#ownerAt(brokerId) };
  }

  /** Entries and their outcomes travel with a delay, so some are in flight when a segment is sealed. */
  #ownerAt(brokerId: string): TopicOwner {
    const owner = [...this.live].find(({ broker }) => broker.brokerId === brokerId);
    if (owner === undefined) throw topicErrors.UNAVAILABLE(scalableTopic.full, `${brokerId} does not respond`);
    const local = new LocalOwner({ broker: owner.broker, clock: owner.clock, logger: silentLogger });
    const delayMs = this.#random.between(0, 30);
    const [outward, back] = [new Pipe(owner.clock, delayMs), new Pipe(this.#world.clock, delayMs)];
    return {
      subscribe: (...request) => local.subscribe(...request),
      addProducer<Tag>(
        ...[target, request, listener]: [Parameters<TopicOwner['addProducer']>[0], Parameters<TopicOwner['addProducer']>[1], ProducerListener<Tag>]
      ) {
        let remote: RemoteProducer<Tag>;
        let [nextSerial, isEnded] = [0, false];
        const attached = (producer: PartitionProducer<number>): void => {
          const send = (entry: Uint8Array): void => {
            const [copy, serial] = [Buffer.from(entry), nextSerial++];
            outward.send(() => isEnded || producer.publish(copy, factsIn(copy), serial, copy.length));
          };
          const identity = { ...request, producerName: producer.producerName, topicEpoch: undefined, lastSequenceId: producer.nextSequenceId() - 1n };
          remote = new RemoteProducer(identity, { send, close: () => outward.send(() => producer.close()) }, listener);
          listener.attached(remote);
        };
        return local.addProducer<number>(target, request, {
          needsOrder: true,
          attached,
          stored: (...outcome) => back.send(() => remote.stored(...outcome)),
          failed: (...outcome) => back.send(() => remote.failed(...outcome)),
          ended: (ending) => {
            isEnded = true;
            back.send(() => (remote ?? listener).ended(ending));
          },
        });
      },
    };
  }
}
