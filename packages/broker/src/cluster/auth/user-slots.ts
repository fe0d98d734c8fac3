import type { Watch } from '@daybook/metadata';
import { authErrors } from '../../common/contract/auth-errors.js';
import type { Identity } from '../../common/contract/gate.js';

export type SlotKind = 'connections' | 'sessions';

const unlimited: Watch = { stop: () => {} };

/** Counts what each connected user has open on this broker. */
export class UserSlots {
  readonly #counts: Record<SlotKind, Map<string | undefined, number>> = { connections: new Map(), sessions: new Map() };

  take({ role, user }: Identity, kind: SlotKind): Watch {
    if (user === undefined) return unlimited;
    const counts = this.#counts[kind];
    const count = counts.get(role) ?? 0;
    if (count >= user.limits[kind]) throw authErrors.USER_BUSY(user.name, user.limits[kind], kind);
    counts.set(role, count + 1);
    return new Slot(counts, role);
  }
}

class Slot implements Watch {
  /** Undefined once it is free. */
  #counts: Map<string | undefined, number> | undefined;
  readonly #role: string | undefined;

  constructor(counts: Map<string | undefined, number>, role: string | undefined) {
    this.#counts = counts;
    this.#role = role;
  }

  stop(): void {
    const left = (this.#counts?.get(this.#role) ?? 0) - 1;
    if (left === 0) this.#counts?.delete(this.#role);
    else this.#counts?.set(this.#role, left);
    this.#counts = undefined;
  }
}
