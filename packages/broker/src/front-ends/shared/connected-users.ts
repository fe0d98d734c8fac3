import type { Watch } from '@daybook/metadata';
import type { Clock, Timer } from '@daybook/runtime';
import { authErrors } from '../../common/contract/auth-errors.js';
import type { Gate, Identity } from '../../common/contract/gate.js';
import { allOf } from '../../common/contract/watches.js';

/** A user's connection, which may be dead without the broker knowing. */
export interface UserConnection {
  readonly isEnded: boolean;
  /** Ends it unless its client shows a sign of life soon. */
  probe(): void;
}

/** A user may replace all its connections and sessions in this time, and twice in a burst. */
const turnoverMs = 4000;
const burstMs = 2 * turnoverMs;
/** Low limits of a token do not make it slower than this many in {@link turnoverMs}. */
const turnoverCountMin = 200;

/** What the users of applications hold and cause on this broker, across their WebSockets. Other roles are not limited here. */
export class ConnectedUsers {
  readonly #gate: Gate;
  readonly #clock: Clock;
  readonly #connections = new Map<string | undefined, { readonly connection: UserConnection; readonly slot: Watch }[]>();
  /** When the changes of a user are paid for. A user that has its whole burst left needs no entry. */
  readonly #paidAtMs = new Map<string | undefined, number>();
  #sweep: Timer | undefined;

  constructor(gate: Gate, clock: Clock) {
    this.#gate = gate;
    this.#clock = clock;
  }

  /** Takes one of the user's connection slots until {@link remove}. `AUTH_USER_BUSY`. */
  add(identity: Identity, connection: UserConnection): void {
    if (identity.user === undefined) return;
    const others = this.#connections.get(identity.role) ?? [];
    // A connection that has ended lingers until its client hangs up.
    for (const other of others) if (other.connection.isEnded) other.slot.stop();
    this.#connections.set(identity.role, others.concat({ connection, slot: this.occupy(identity, 'connections') }));
  }

  remove({ role }: Identity, connection: UserConnection): void {
    const all = this.#connections.get(role) ?? [];
    const at = all.findIndex((one) => one.connection === connection);
    if (at >= 0) all.splice(at, 1)[0]?.slot.stop();
    if (all.length === 0) this.#connections.delete(role);
  }

  /** As {@link Gate.occupy}. After a refusal the user's dead connections are found, so that a retry gets their slots. */
  occupy(identity: Identity, kind: 'connections' | 'sessions'): Watch {
    try {
      return this.#gate.occupy(identity, kind);
    } catch (error) {
      if (authErrors.USER_BUSY.is(error)) for (const { connection } of this.#connections.get(identity.role) ?? []) connection.probe();
      throw error;
    }
  }

  /** Takes all of `count` session slots or none, and counts each as a change. */
  occupyMany(identity: Identity, count: number): Watch {
    const slots: Watch[] = [];
    try {
      while (slots.length < count) {
        slots.push(this.occupy(identity, 'sessions'));
        this.charge(identity);
      }
    } catch (error) {
      allOf(slots).stop();
      throw error;
    }
    return allOf(slots);
  }

  /** How long the user has to wait before its next change. */
  debtMs({ role }: Identity): number {
    return Math.max(0, (this.#paidAtMs.get(role) ?? Number.NEGATIVE_INFINITY) - this.#clock.monoMs());
  }

  /** Counts one change, such as a new connection, channel or token, and returns {@link debtMs}. */
  charge({ role, user }: Identity): number {
    if (user === undefined) return 0;
    const nowMs = this.#clock.monoMs();
    const costMs = turnoverMs / Math.max(turnoverCountMin, user.limits.connections + user.limits.sessions);
    const paidAtMs = Math.max(this.#paidAtMs.get(role) ?? Number.NEGATIVE_INFINITY, nowMs - burstMs) + costMs;
    this.#paidAtMs.set(role, paidAtMs);
    this.#sweep ??= this.#clock.after(burstMs, this.#forgetPaid);
    return Math.max(0, paidAtMs - nowMs);
  }

  close(): void {
    this.#sweep?.cancel();
  }

  readonly #forgetPaid = (): void => {
    const beforeMs = this.#clock.monoMs() - burstMs;
    for (const [role, paidAtMs] of this.#paidAtMs) if (paidAtMs <= beforeMs) this.#paidAtMs.delete(role);
    this.#sweep = this.#paidAtMs.size === 0 ? undefined : this.#clock.after(burstMs, this.#forgetPaid);
  };
}
