import type { ReceivedMessage } from '../messages/message.ts';

export interface HandlerLoop {
  readonly concurrency: number;
  handler(message: ReceivedMessage): unknown;
  onError(error: unknown, message: ReceivedMessage): void;
  /** Undefined when no further message will come. */
  take(): Promise<ReceivedMessage | undefined>;
  /** The number of handlers that could start, besides the one that waits in {@link take}, has changed by so many. */
  addSpare(count: number): void;
  done(message: ReceivedMessage): void;
}

/** Handles messages until there are no more, and the last handler has ended. What `onError` throws ends the loop. */
export async function runHandlers(loop: HandlerLoop): Promise<void> {
  const { concurrency } = loop;
  const thrown: unknown[] = [];
  let runningCount = 0;
  let freed: (() => void) | undefined;
  const oneEnds = (): Promise<void> =>
    new Promise((resolve) => {
      freed = resolve;
    });
  const work = async (message: ReceivedMessage): Promise<void> => {
    runningCount++;
    loop.addSpare(-1);
    await handle(loop, message).catch((error: unknown) => thrown.push(error));
    runningCount--;
    loop.addSpare(1);
    loop.done(message);
    freed?.();
  };
  loop.addSpare(concurrency - 1);
  try {
    while (thrown.length === 0) {
      const message = await loop.take();
      if (message === undefined) break;
      void work(message);
      while (runningCount >= concurrency) await oneEnds();
    }
  } finally {
    loop.addSpare(1 - concurrency);
  }
  while (runningCount > 0) await oneEnds();
  if (thrown.length > 0) throw thrown[0];
}

/** A handler that was told to stop has neither succeeded nor failed. */
async function handle(loop: HandlerLoop, message: ReceivedMessage): Promise<void> {
  try {
    await loop.handler(message);
    if (!message.job?.mayBeCutShort) message.ack();
  } catch (error) {
    message.fail(error);
    if (!message.job?.mayBeCutShort) loop.onError(error, message);
  }
}
