import type { Position } from '@daybook/proto';
import type { Clock } from '@daybook/runtime';
import type { Failure } from '../../../common/contract/dead-letters.ts';
import type { Attempt, WorkerReport } from '../../../common/contract/jobs.ts';
import type { Delivery, MessageIds, SeekTarget, SubscribeOptions, UndeliverableReport } from '../../../common/contract/topic.ts';
import { Prefetch } from '../prefetch.ts';
import type { ConsumerListener, PartitionConsumer, Question } from '../topic-owner.ts';
import type { ClientChannel } from './client-channel.ts';
import { FrameBatch } from './frame-batch.ts';
import { deliveryOf, deliveryWindowBytes, type Handlers, toWireId, type WireId } from './peer-messages.ts';

/** A consumer of another broker's topic. `served-consumer.ts` is the other end. */
export class PeerConsumer implements PartitionConsumer {
  readonly handlers: Handlers;
  readonly #channel: ClientChannel;
  readonly #listener: ConsumerListener;
  readonly #prefetch: Prefetch;
  readonly #acknowledgements = new FrameBatch<WireId>((ids) => this.#channel.send('acknowledge', ids));
  /** Received, and not yet returned to the owner's window. */
  #receivedBytes = 0;

  constructor(clock: Clock, channel: ClientChannel, options: SubscribeOptions, listener: ConsumerListener) {
    this.#channel = channel;
    this.#listener = listener;
    this.#prefetch = new Prefetch(clock, options, listener, {
      permit: (count) => this.permit(count),
      report: (report) => this.report(report),
      query: (question) => this.#inOrder().call('query', question),
    });
    this.handlers = {
      starting: (start) => listener.starting(start),
      originTold: ({ origin, isChanged }) => listener.originTold(origin, isChanged),
      consumerAttached: () => {
        channel.confirm();
        this.#prefetch.start();
        listener.attached(this);
      },
      deliver: (deliveries, entries) =>
        this.delivered(
          deliveries.map((wire, index) => deliveryOf(wire, { position: { ledgerId: wire[0], entryId: wire[1] }, payload: entries[index] as Buffer })),
        ),
      prefetchExpired: (position) => this.#prefetch.expire(position),
      notice: (notice) => {
        this.#prefetch.release(true);
        listener.notice(notice);
      },
      missed: () => listener.missed(),
      passed: (position) => listener.passed(position),
      reachedEnd: () => listener.reachedEnd(),
      discard: (isReset) => {
        this.#prefetch.discard(isReset);
        this.writable();
      },
    };
  }

  get hasBacklog(): boolean {
    return this.#prefetch.hasBacklog;
  }

  get roundTripMs(): number {
    return this.#prefetch.roundTripMs;
  }

  delivered(deliveries: readonly Delivery[]): void {
    for (const { entry } of deliveries) this.#receivedBytes += entry.payload.length;
    this.#prefetch.add(deliveries);
    this.writable();
  }

  permit(count: number): void {
    this.#inOrder().send('permit', count);
  }

  writable(): void {
    this.#prefetch.release();
    if (this.#receivedBytes < deliveryWindowBytes / 4 || !this.#prefetch.isEmpty || !this.#listener.isWritable) return;
    this.#channel.send('consumed', this.#receivedBytes);
    this.#receivedBytes = 0;
  }

  acknowledge(ids: readonly MessageIds[], options?: { readonly isCumulative?: boolean }): void {
    if (options?.isCumulative) this.#inOrder().send('acknowledgeUpTo', ids.map(toWireId));
    else for (const id of ids) this.#acknowledgements.add(toWireId(id));
  }

  negativeAcknowledge(ids: readonly MessageIds[], delayMs?: number, failure?: Failure): void {
    this.#inOrder().send('negativeAcknowledge', { ids: ids.map(toWireId), delayMs, failure });
  }

  extend(id: MessageIds, timeoutMs: number, attempt?: Attempt): Promise<boolean> {
    return this.#inOrder().call('extend', { id: toWireId(id), timeoutMs, attempt });
  }

  report(report: WorkerReport): void {
    this.#inOrder().send('report', report);
  }

  reportUndeliverable(report: UndeliverableReport): void {
    this.#inOrder().send('undeliverable', report);
  }

  async seek(to: SeekTarget): Promise<Position | undefined> {
    return (await this.#inOrder().call('seek', to)) ?? undefined;
  }

  async resizeWindow(size: number): Promise<number | undefined> {
    return (await this.#inOrder().call('resizeWindow', size)) ?? undefined;
  }

  async query(question: Question): Promise<boolean> {
    return (await this.#inOrder().call('query', question)) && this.#prefetch.isEmpty;
  }

  hasOtherConsumers(): Promise<boolean> {
    return this.#inOrder()
      .call('hasOtherConsumers', null)
      .catch(() => false);
  }

  unsubscribe(): Promise<void> {
    return this.#inOrder().call('unsubscribe', null);
  }

  close(how?: { readonly isClean: boolean }): void {
    this.#prefetch.close();
    this.#inOrder().close(how?.isClean === true);
  }

  /** No command may overtake the acknowledgements before it. */
  #inOrder(): ClientChannel {
    this.#acknowledgements.flush();
    return this.#channel;
  }
}
