import { setTimeout as sleep } from 'node:timers/promises';
import type { Consumer, ConsumerMessage, Reader, Message as Received } from '@daybook/client';
import type { Backlog, Message, Model } from './model.ts';
import { letFramesArrive, patienceMs } from './subject.ts';

export function messageOf({ messages }: Model, { properties, key }: Pick<Received, 'properties' | 'key'>): Message {
  const message = messages[Number(properties.id)];
  if (message === undefined || message.key !== key) throw new Error(`a message that was never committed: ${JSON.stringify(properties)}`);
  return message;
}

/** The consumers of one subscription, or a reader, checked against their backlog in the model. */
export class Receiver<Source extends Consumer | Reader> {
  readonly sources: readonly Source[];
  readonly backlog: Backlog;
  /** The unacknowledged messages, in the order of their first arrival. */
  readonly held = new Map<Message, ConsumerMessage>();
  readonly #model: Model;

  constructor(model: Model, backlog: Backlog, sources: readonly Source[]) {
    this.#model = model;
    this.backlog = backlog;
    this.sources = sources;
    backlog.isConnected = true;
  }

  /** Receives everything that must arrive, and whatever else has. */
  async receive({ acksEach }: { acksEach: boolean }): Promise<void> {
    const deadlineMs = performance.now() + patienceMs;
    const awaited = (): Message[] => this.backlog.awaited(this.#model.day);
    for (let pauseMs = 1; awaited().length > 0; pauseMs = Math.min(50, pauseMs + 1)) {
      if (performance.now() > deadlineMs) throw new Error(`messages have not arrived: ${awaited().map(({ id }) => id)}`);
      if (!(await this.#takeAll(acksEach))) await sleep(pauseMs);
    }
    await letFramesArrive();
    await this.#takeAll(acksEach);
  }

  acknowledge(message: Message): void {
    this.held.get(message)?.ack();
    this.acknowledged(message);
  }

  acknowledged(message: Message): void {
    this.held.delete(message);
    this.backlog.acknowledge(message);
  }

  async close(): Promise<void> {
    await Promise.all(this.sources.map((source) => source.close()));
    this.backlog.disconnect();
    await letFramesArrive();
  }

  /** False if nothing was there. */
  async #takeAll(acksEach: boolean): Promise<boolean> {
    let count = 0;
    for (const source of this.sources) {
      for (let one = await source.receive({ timeoutMs: 1 }); one !== undefined; one = await source.receive({ timeoutMs: 1 }), count++) {
        const message = messageOf(this.#model, one);
        const isNew = this.backlog.receive(message, this.#model.day);
        if (!('ack' in one)) continue;
        if (isNew || this.backlog.received.has(message)) this.held.set(message, one as ConsumerMessage);
        else (one as ConsumerMessage).ack();
        if (acksEach) this.acknowledge(message);
      }
    }
    return count > 0;
  }
}
