import type { Watch } from '@daybook/metadata';
import type { Rule, Target } from '../../common/contract/gate.ts';
import { allOf } from '../../common/contract/watches.ts';
import type { Peer } from './peer.ts';
import { watchPermission } from './peer.ts';

/** A session in which the broker sends the latest state of something. A client that does not read gets only the newest one. */
export abstract class PushedSession<C = unknown> {
  protected readonly peer: Peer;
  /** The command that has opened it. */
  protected readonly command: C;
  readonly #removed: () => void;
  readonly #stop = new AbortController();
  readonly #watches: Watch[] = [];
  #unsent: (() => void) | undefined;

  constructor(peer: Peer, command: C, removed: () => void) {
    this.peer = peer;
    this.command = command;
    this.#removed = removed;
  }

  /** Resolves once the session has its first state. */
  abstract open(): Promise<void>;

  writable(): void {
    const send = this.#unsent;
    if (send === undefined || !this.peer.socket.isWritable) return;
    this.#unsent = undefined;
    send();
  }

  close(): void {
    if (this.closed.aborted) return;
    this.#stop.abort();
    this.#unsent = undefined;
    allOf(this.#watches).stop();
    this.#removed();
  }

  protected get closed(): AbortSignal {
    return this.#stop.signal;
  }

  protected push(send: () => void): void {
    if (this.closed.aborted) return;
    this.#unsent = send;
    this.writable();
  }

  /** Stops the watch when the session closes. */
  protected keep(watch: Watch): void {
    if (this.closed.aborted) watch.stop();
    else this.#watches.push(watch);
  }

  /** Closes the session, after `revoked`, when the client no longer passes the rule. */
  protected requires(rule: Rule, target: Target, revoked: () => void): void {
    const lost = (): void => {
      if (!this.closed.aborted) revoked();
      this.close();
    };
    this.keep(watchPermission(this.peer, rule, target, lost));
  }
}

export const revocation = { error: 'AuthorizationError', message: 'The permission was revoked' } as const;
