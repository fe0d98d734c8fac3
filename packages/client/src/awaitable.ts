import { ClientError } from './base/errors.ts';
import type { CallOptions } from './base/types.ts';

interface Attachable {
  ready(options?: CallOptions): Promise<void>;
  close(): Promise<unknown>;
}

/** A caller that gets an error has nothing to close, so the reconnect loop must not keep its process alive. */
async function attach(handle: Attachable): Promise<void> {
  try {
    await handle.ready();
  } catch (error) {
    if (error instanceof ClientError && error.code === 'CLOSED' && error.status === undefined) return;
    await handle.close();
    throw error;
  }
}

/** Usable at once. Awaiting it waits until it has attached for the first time, and closes it if that fails. */
export type Awaitable<Handle> = Handle & Promise<Handle>;

export function awaitable<Handle extends Attachable>(
  handle: Handle,
  first: Promise<void> = handle.ready({ timeoutMs: Number.POSITIVE_INFINITY }),
): Awaitable<Handle> {
  let attached: Promise<void> | undefined;
  let isResolving = false;
  // Once it has attached, an `await` must neither wait for a reconnect nor close it.
  first.then(
    () => {
      attached ??= Promise.resolve();
    },
    () => undefined,
  );
  const then = (onAttached?: (handle: Handle) => unknown, onFailed?: (error: unknown) => unknown): Promise<unknown> => {
    attached ??= attach(handle);
    return attached.then(() => {
      // A promise that is resolved with a thenable calls its `then` again, without end, unless that is hidden.
      isResolving = true;
      try {
        return onAttached ? onAttached(handle) : handle;
      } finally {
        isResolving = false;
      }
    }, onFailed);
  };
  return Object.defineProperties(handle, {
    // biome-ignore lint/suspicious/noThenProperty: being awaitable is the purpose.
    then: { get: () => (isResolving ? undefined : then) },
    catch: { value: (onFailed: (error: unknown) => unknown) => then(undefined, onFailed), configurable: true },
    finally: { value: (onSettled: () => void) => then().finally(onSettled), configurable: true },
  }) as Awaitable<Handle>;
}
