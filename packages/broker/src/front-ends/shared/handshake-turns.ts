import type { Clock } from '@daybook/runtime';
import { takeTurn } from '@daybook/runtime/internal';
import type { Accounts } from '../../common/contract/accounts.ts';
import type { Identity } from '../../common/contract/gate.ts';
import { Refused } from './error-mapping.ts';
/** An estimate for accepting a socket, forwarding one, or opening a few channels. */
export const handshakeCpuMs = 0.2;

/** Whose share of the event loop a handshake takes. The users of an application have one together. */
export function handshakeOwner({ role, user }: Identity): string {
  return user === undefined ? `role ${role}` : `users of ${user.tenant ?? 'the cluster'}`;
}

/** Charges a new connection to its user, and waits for its turn. Throws 429 if the user would have to wait for more than `waitMaxMs`. */
export async function awaitHandshakeTurn(accounts: Accounts, clock: Clock, identity: Identity, waitMaxMs: number): Promise<void> {
  if (accounts.debtMs(identity) > waitMaxMs) throw new Refused(429, 'the user opens connections and channels too often');
  const debtMs = accounts.charge(identity);
  if (debtMs > 0) await clock.sleep(debtMs);
  await takeTurn(clock, handshakeOwner(identity), handshakeCpuMs);
}
