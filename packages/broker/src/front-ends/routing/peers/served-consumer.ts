import type { Position, TopicName } from '@daybook/proto';
import type { WorkerNotice } from '../../../common/contract/jobs.ts';
import type { Delivery, InitialPosition, SubscribeOptions } from '../../../common/contract/topic.ts';
import { ClientOrigins } from '../client-origins.ts';
import type { ConsumerClient } from '../consumer-client.ts';
import type { TopicStart } from '../reader-position.ts';
import { RoutedConsumer } from '../routed-consumer.ts';
import type { Opening, RoutesOptions } from '../routes.ts';
import { isOrigin } from '../topic-origin.ts';
import type { Ending } from '../topic-owner.ts';
import { FrameBatch } from './frame-batch.ts';
import { deliveryWindowBytes, fromWireId, type Handlers, toWireDelivery } from './peer-messages.ts';
import type { ServedChannel, ServedSession } from './served-channel.ts';

/** Consumes a topic of this broker for a client of another one. */
export class ServedConsumer implements ServedSession, ConsumerClient {
  readonly #channel: ServedChannel;
  readonly #consumer: RoutedConsumer;
  readonly #deliveries = new FrameBatch<Delivery>((batch) =>
    this.#channel.send(
      'deliver',
      batch.map(toWireDelivery),
      batch.map(({ entry }) => entry.payload),
    ),
  );
  #unconsumedBytes = 0;
  /** It is a worker that will come back through another broker. */
  #mayReturn = false;

  readonly handlers: Handlers = {
    permit: (count) => this.#consumer.permit(count),
    consumed: (bytes) => {
      this.#unconsumedBytes -= bytes;
      this.#consumer.writable();
    },
    acknowledge: (ids) => this.#consumer.acknowledge(ids.map(fromWireId)),
    acknowledgeUpTo: (ids) => this.#consumer.acknowledge(ids.map(fromWireId), { isCumulative: true }),
    negativeAcknowledge: ({ ids, delayMs, failure }) => this.#consumer.negativeAcknowledge(ids.map(fromWireId), delayMs, failure),
    extend: ({ id, timeoutMs, attempt }) => this.#consumer.extend(fromWireId(id), timeoutMs, attempt),
    report: (report) => this.#consumer.report({ ...report, from: {} }),
    undeliverable: (report) => this.#consumer.reportUndeliverable(report),
    seek: async (to) => (await this.#consumer.seek(to)) ?? null,
    resizeWindow: async (size) => (await this.#consumer.resizeWindow(size)) ?? null,
    query: (question) => this.#consumer.query(question),
    hasOtherConsumers: () => this.#consumer.hasOtherConsumers(),
    unsubscribe: () => this.#consumer.unsubscribe(),
  };

  constructor(options: RoutesOptions, subscribe: SubscribeOptions, channel: ServedChannel) {
    this.#channel = channel;
    const { broker, clock, logger, topic } = options;
    const origins = subscribe.origin === undefined ? undefined : new ClientOrigins([subscribe.origin].filter(isOrigin));
    this.#consumer = new RoutedConsumer({ broker, clock, logger, topic, subscribe, origins, isForPeer: true }, this);
  }

  async open(how: Opening): Promise<string | undefined> {
    const elsewhere = await this.#consumer.open(how);
    if (elsewhere === undefined) this.#channel.send('consumerAttached', null);
    return elsewhere;
  }

  peerLost(): void {
    this.#mayReturn = this.#consumer.subscribe.worker !== undefined;
  }

  close(isClean: boolean): void {
    this.#consumer.close({ isClean: isClean || this.#mayReturn });
  }

  get isWritable(): boolean {
    return this.#unconsumedBytes < deliveryWindowBytes;
  }

  started(starts: readonly TopicStart[]): void {
    for (const { start } of starts) this.#channel.send('starting', start);
  }

  originTold(origin: string, isChanged: boolean): void {
    this.#channel.send('originTold', { origin, isChanged });
  }

  deliver(_topic: TopicName, deliveries: readonly Delivery[]): void {
    for (const { entry } of deliveries) this.#unconsumedBytes += entry.payload.length;
    const areShared = deliveries.every(({ encodings, mustRunAlone }) => encodings !== undefined && !mustRunAlone);
    if (areShared) {
      this.#channel.deliverShared(deliveries);
      return;
    }
    for (const delivery of deliveries) this.#deliveries.add(delivery, delivery.entry.payload.length);
    this.#deliveries.flush();
  }

  /** The other broker returns the permits of what it drops. */
  discard(_topic: unknown, isReset: boolean): number {
    this.#channel.send('discard', isReset);
    return 0;
  }

  notice(_topic: TopicName, notice: WorkerNotice): void {
    this.#channel.send('notice', notice);
  }

  missed(): void {
    this.#channel.send('missed', null);
  }

  passed(_topic: TopicName, position: Position): void {
    this.#channel.send('passed', position);
  }

  reachedEnd(): void {
    this.#channel.send('reachedEnd', null);
  }

  prefetchExpired(position: Position): void {
    this.#channel.send('prefetchExpired', position);
  }

  repositioned(start: InitialPosition): void {
    this.#channel.send('starting', start);
  }

  ended(ending: Ending): void {
    this.#channel.end(ending);
  }
}
