import { badArgument, type ClientError } from './errors.ts';
import { acceptProxies, markTarget } from './proxies.ts';
import type { CallOptions } from './types.ts';

/**
 * - `connecting`: it has not been ready yet.
 * - `connected`: it is ready.
 * - `reconnecting`: its connection broke, and it is making another.
 * - `closed`: the program has closed it, or a reader has received the last message of a terminated topic.
 * - `failed`: the broker has refused or ended it for good. All further calls fail with its `error`.
 */
export type HandleState = 'connecting' | 'connected' | 'reconnecting' | 'closed' | 'failed';

/** The events of every handle, and what their listeners get. */
export interface HandleEvents {
  state: HandleState;
}

/** The events of a handle that receives messages. */
export interface ReceiverEvents extends HandleEvents {
  /** Messages that it should have received are gone. It continues with the oldest stored message. */
  gap: undefined;
  /** The address leads to another cluster, topic, subscription or user than before. Earlier message ids are invalid, and messages may repeat. */
  reset: undefined;
}

/** Names a method that is for the library only. */
export const watchStatus: unique symbol = Symbol.for('daybook.watchStatus');

type Listener = (value: never) => void;

/** A handle's state and listeners. Its connection moves the state, and the handle adds events of its own with {@link emit}. */
export class HandleStatus {
  readonly names: readonly string[];
  state: HandleState = 'connecting';
  error: ClientError | undefined;
  readonly #listeners = new Map<string, Set<Listener>>();
  /** The notices that came before their first listener, as they may while a program awaits the handle. */
  readonly #unheard = new Set<string>();

  /** `names` are the handle's events besides `state`. */
  constructor(...names: string[]) {
    this.names = ['state', ...names];
  }

  /** `closed` and `failed` are final. */
  enter(state: HandleState, error?: ClientError): void {
    const before = this.state;
    const codeBefore = this.error?.code;
    if (before === 'closed' || before === 'failed') return;
    this.state = before === 'connecting' && state === 'reconnecting' ? before : state;
    this.error = error;
    if (this.state !== before) this.emit('state', state);
    if (this.state !== before || error?.code !== codeBefore) this.emit('status');
  }

  on(name: string, listener: Listener): () => void {
    const listeners = this.#listeners.get(name) ?? new Set();
    this.#listeners.set(name, listeners.add(listener));
    if (this.#unheard.delete(name)) queueMicrotask(() => this.emit(name));
    return () => void listeners.delete(listener);
  }

  /** An event that a program must not miss. */
  notify(name: 'gap' | 'reset'): void {
    if (this.#listeners.has(name)) this.emit(name);
    else this.#unheard.add(name);
  }

  emit(name: string, value?: unknown): void {
    for (const listener of [...(this.#listeners.get(name) ?? [])]) {
      try {
        listener(value as never);
      } catch (thrown) {
        console.error(`a listener of ${name} has thrown:`, thrown);
      }
    }
  }
}

/** A producer, consumer, reader, inbox, presence or table view. It connects and reconnects by itself, until it is closed. */
export abstract class Handle<Events extends HandleEvents = HandleEvents> {
  readonly #status: HandleStatus;

  /** @internal */
  constructor(status: HandleStatus) {
    markTarget(this);
    this.#status = status;
  }

  get state(): HandleState {
    return this.#status.state;
  }

  /** Why it has failed, or why its last attempt to connect did. Undefined while it is connected or closed. */
  get error(): ClientError | undefined {
    return this.#status.error;
  }

  /**
   * Calls the listener at each such event, and returns a function that stops it. What it throws is logged. The first listener of `gap` or
   * `reset` is also told of an earlier one.
   */
  on<Name extends keyof Events & string>(name: Name, listener: (value: Events[Name]) => void): () => void {
    if (!this.#status.names.includes(name) || typeof listener !== 'function')
      throw badArgument(`on takes one of the events ${this.#status.names.join(', ')}, and a function`);
    return this.#status.on(name, listener);
  }

  /** @internal Calls the listener whenever `state` or the code of `error` changes. */
  [watchStatus](listener: () => void): void {
    this.#status.on('status', listener);
  }

  /** Resolves once it is connected. */
  abstract ready(options?: CallOptions): Promise<void>;

  abstract close(): Promise<unknown>;
}

acceptProxies(Handle);
