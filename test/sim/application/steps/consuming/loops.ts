import type { Consumer, ConsumerMessage } from '@daybook/client';
import type { Device } from '../../machines/device.ts';
import type { Attempt, Subscription } from '../../model/consuming/subscription.ts';

/* The ways in which a program takes and acknowledges messages. Each ends when its consumer is closed. */

export interface Loop {
  readonly subscription: Subscription;
  readonly device: Device;
  readonly consumer: Consumer;
  readonly concurrency: number;
  isClosing(): boolean;
  /** The result is undefined for a message that the model does not know. */
  handle(message: ConsumerMessage): Promise<Attempt | undefined>;
}

export type Style = 'run' | 'for-await' | 'receive' | 'abort' | 'ack-up-to-here' | 'binary';

async function run({ consumer, concurrency, device, handle }: Loop): Promise<void> {
  const handler = async (message: ConsumerMessage): Promise<void> => {
    const attempt = await handle(message);
    if (attempt?.outcome === 'failed') throw new Error(attempt.reason, attempt.cause === undefined ? {} : { cause: new Error(attempt.cause) });
    if (attempt?.outcome === 'final') throw new device.library.FinalError(attempt.reason);
  };
  await consumer.run(handler, { concurrency, onError: () => {} });
}

async function settle({ handle, subscription }: Loop, message: ConsumerMessage): Promise<void> {
  const { outcome = 'done', reason, delayMs } = (await handle(message)) ?? {};
  const isFinal = outcome === 'final' && subscription.settings.deadLetters !== undefined;
  if (outcome === 'done') message.ack();
  else if (outcome !== 'open' && outcome !== 'stopped') message.nack({ reason, delayMs, isFinal });
}

async function iterate(loop: Loop): Promise<void> {
  for await (const message of loop.consumer.messages()) await settle(loop, message);
}

async function poll(loop: Loop, receive: (waitMs: number) => Promise<ConsumerMessage | undefined>): Promise<void> {
  for (let waitMs = 5; !loop.isClosing();) {
    const message = await receive(waitMs);
    if (message !== undefined) await settle(loop, message);
    waitMs = message === undefined ? Math.min(2 * waitMs, 5000) : 5;
  }
}

function receiveUntilAborted({ consumer, device }: Loop, waitMs: number): Promise<ConsumerMessage | undefined> {
  const controller = new AbortController();
  const timer = device.clock.after(waitMs, () => controller.abort());
  return consumer
    .receive({ signal: controller.signal, timeoutMs: Number.POSITIVE_INFINITY })
    .catch((error) => (error === controller.signal.reason ? undefined : Promise.reject(error)))
    .finally(() => timer.cancel());
}

/** Takes up to three messages, and acknowledges the last one of each topic. */
async function acknowledgeCumulatively({ consumer, handle, subscription, isClosing }: Loop): Promise<void> {
  while (!isClosing()) {
    const taken = new Map<ConsumerMessage, Attempt | undefined>();
    for (let message = await consumer.receive({ timeoutMs: Number.POSITIVE_INFINITY }); message !== undefined;) {
      const attempt = await handle(message);
      taken.set(message, attempt && Object.assign(attempt, { outcome: 'open' }));
      message = taken.size < 3 ? await consumer.receive({ timeoutMs: 50 }) : undefined;
    }
    for (const last of new Map(Array.from(taken.keys(), (message) => [message.topic, message])).values()) last.ackUpToHere();
    for (const attempt of taken.values()) Object.assign(attempt ?? {}, { outcome: 'done', endedMs: subscription.world.nowMs });
  }
}

export const loops: Readonly<Record<Style, (loop: Loop) => Promise<void>>> = {
  run,
  'for-await': iterate,
  receive: (loop) => poll(loop, (timeoutMs) => loop.consumer.receive({ timeoutMs })),
  abort: (loop) => poll(loop, (waitMs) => receiveUntilAborted(loop, waitMs)),
  'ack-up-to-here': acknowledgeCumulatively,
  binary: (loop) => poll(loop, () => loop.consumer.receive()),
};
