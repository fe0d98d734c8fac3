import { useMemo, useSyncExternalStore } from 'react';
import { oncePerTurn } from '../base/end-of-turn.ts';
import { ClientError } from '../base/errors.ts';
import { type Handle, type HandleState, watchStatus } from '../base/handle.ts';
import type { Schema } from '../base/types.ts';
import type { Client } from '../client.ts';

/** What every hook says about its handle. */
export interface Status {
  readonly state: HandleState;
  /** Why the handle has failed or cannot connect, or why a part of its data is missing. */
  readonly error: ClientError | undefined;
}

/** One handle, and what has been collected from it. */
export interface Session<Data> {
  readonly handle: Handle;
  /** Returns a snapshot, which later changes leave alone. */
  read(): Data & { readonly error?: ClientError | undefined };
}

/** A hook's state outside of React. Its handle is open only while React subscribes, which a server or a discarded render never does. */
export class Store<Data, Open extends Session<Data> = Session<Data>> {
  readonly initial: Data & Status;
  snapshot: Data & Status;
  readonly #open: (() => Open) | undefined;
  /** A closing handle waits for these calls, so that a click which also leaves the page has its effect. */
  readonly #calls = new Set<Promise<unknown>>();
  #session: Open | undefined;
  #listener: (() => void) | undefined;

  constructor(empty: Data, open: (() => Open) | undefined) {
    this.snapshot = this.initial = { ...empty, state: 'connecting', error: undefined };
    this.#open = open;
  }

  readonly subscribe = (listener: () => void): (() => void) => {
    this.#listener = listener;
    this.reopen();
    return () => {
      this.#listener = undefined;
      this.#close();
    };
  };

  /** All changes of one turn cause one render. */
  readonly changed: () => void = oncePerTurn(() => {
    if (this.#session === undefined) return;
    const { handle, read } = this.#session;
    // The user may have signed out, or lost the right to the data.
    const data = handle.state === 'failed' ? this.initial : read();
    this.snapshot = { ...data, state: handle.state, error: handle.error ?? data.error };
    this.#listener?.();
  });

  /** Starts again with a new handle and no data. */
  reopen(): void {
    this.#close();
    if (this.#listener === undefined) return;
    try {
      this.#session = this.#open?.();
      this.#session?.handle[watchStatus](this.changed);
    } catch (error) {
      this.snapshot = { ...this.initial, state: 'failed', error: error as ClientError };
    }
    this.#listener();
  }

  async call(action: (session: Open) => Promise<void>): Promise<void> {
    // A child's effect runs before its parent subscribes.
    if (this.#session === undefined) await undefined;
    if (this.#session === undefined) throw this.snapshot.error ?? new ClientError('CLOSED', 'the hook has no client, or is not mounted');
    const called = action(this.#session);
    this.#calls.add(called);
    await called.finally(() => this.#calls.delete(called));
  }

  #close(): void {
    const handle = this.#session?.handle;
    this.#session = undefined;
    this.snapshot = this.initial;
    if (this.#calls.size === 0) void handle?.close();
    else void Promise.allSettled(this.#calls).then(() => handle?.close());
  }
}

/** Keeps a store until the client, the topic or an option's value changes. A schema counts by its record, because it may be a new object in each render. */
export function useStore<Made extends Pick<Store<unknown>, 'subscribe' | 'snapshot' | 'initial'>>(
  [client, topic, options]: readonly [Client | undefined, string, { readonly schema?: Schema<unknown> }],
  make: () => Made,
): [Made['snapshot'], Made] {
  const { schema, ...others } = options;
  const entries = Object.entries(others).filter(([, value]) => value !== undefined);
  const key = JSON.stringify([topic, entries.sort(), schema && [schema.record]], (_name, value) => (typeof value === 'bigint' ? `${value}` : value));
  // biome-ignore lint/correctness/useExhaustiveDependencies: the key stands for all that `make` uses.
  const store = useMemo(make, [client, key]);
  const snapshot = useSyncExternalStore(
    store.subscribe,
    () => store.snapshot,
    () => store.initial,
  );
  return [snapshot, store];
}
