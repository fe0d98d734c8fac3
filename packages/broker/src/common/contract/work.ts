import type { Clock } from '@daybook/runtime';
import type { Caller } from './topic.js';

/** Whom CPU work is done for. */
export interface Work {
  readonly clock: Clock;
  /** Owners share the CPU equally. A tenant's name, or an address where no tenant is known. */
  readonly owner: string;
}

/** A user has a share of its own, so that its work delays no other user of the tenant. */
export function workOwner({ role, user }: Pick<Caller, 'role' | 'user'>, tenant: string): string {
  return user === undefined ? tenant : `role ${role}`;
}

/** Whose queue a read waits in; undefined for a caller that is no user. Tenants' users may have equal names. */
export function userOf(caller: Pick<Caller, 'role' | 'user'> | undefined): string | undefined {
  return caller?.user && workOwner(caller, '');
}
