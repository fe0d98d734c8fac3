import type { MetadataStore } from '@daybook/metadata';
import type { Clock, Logger } from '@daybook/runtime';
import { keepHeapHeadroom, releaseBuffersWhenIdle } from '@daybook/runtime/real';

/** A server process tells whoever started it that it serves, as a line for people and (over an IPC channel, when there is one) as a message. */
export interface ReadyMessage {
  ready: { address: string; serviceUrls?: readonly string[] };
}

/** Ends the startup of a server process. */
export function announceReady(line: string, ready: ReadyMessage['ready']): void {
  // Who reads the line may ask at once, and the process would be cut off.
  void untilAskedToEnd();
  process.stdout.write(`${line}\n`);
  if (process.connected) process.send?.({ ready } satisfies ReadyMessage);
}

export function isReadyMessage(message: unknown): message is ReadyMessage {
  return typeof message === 'object' && message !== null && 'ready' in message;
}

/**
 * A process that was started with an IPC channel (as `daybook cluster` does) belongs to its parent: it ends at once when that is gone, kill -9 included. Its
 * data is as safe as after a kill of its own.
 */
export function endWithParent(): void {
  if (!process.connected) return;
  process.once('disconnect', () => process.exit(1));
  process.channel?.unref();
}

/** To be called at the start of a process that serves. */
export function beginServing({ heapHeadroomBytes }: { heapHeadroomBytes?: number } = {}): void {
  endWithParent();
  keepHeapHeadroom(heapHeadroomBytes);
  releaseBuffersWhenIdle();
}

type EndSignal = 'SIGTERM' | 'SIGINT';
let asked: Promise<EndSignal> | undefined;

/**
 * Resolves when the process is asked to end. A second Ctrl-C ends it at once. SIGTERM may come more than once, as the kubelet sends it again after a restart of its
 * own, and must not cut off what is ending in order: who wants no order has SIGKILL.
 */
export function untilAskedToEnd(): Promise<EndSignal> {
  asked ??= new Promise((resolve) => {
    process.on('SIGTERM', () => resolve('SIGTERM'));
    process.once('SIGINT', () => {
      process.once('SIGINT', () => process.exit(1));
      resolve('SIGINT');
    });
  });
  return asked;
}

/** Ends this process as SIGTERM does. */
export function askToEnd(): void {
  void untilAskedToEnd();
  process.kill(process.pid, 'SIGTERM');
}

const silenceMsMax = 5_000;
const lookMs = 500;

/**
 * For a process that ends, until its metadata store is closed. Each step of an end may wait for the store as long as a session lasts; once it has not answered for
 * {@link silenceMsMax}, it is closed, so that all further steps do without it at once. Others recover what it was not told, as after `kill -9`.
 */
export function closeWhenSilent(store: MetadataStore, parts: { clock: Clock; logger: Logger }): void {
  if (store.session === 'closed') return;
  const { clock, logger } = parts;
  const tooLate = clock.after(silenceMsMax, () => {
    logger.warn({}, 'the metadata store is not responding; shutting down without deregistering');
    void store.close();
  });
  const look = () => {
    tooLate.cancel();
    clock.after(lookMs, () => closeWhenSilent(store, parts));
  };
  store.get('/').then(look, () => undefined);
}
