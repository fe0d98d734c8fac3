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
    let isTaken = true;
    return {
      stop: () => {
        if (!isTaken) return;
        isTaken = false;
        const left = (counts.get(role) as number) - 1;
        if (left === 0) counts.delete(role);
        else counts.set(role, left);
      },
    };
  }
}
