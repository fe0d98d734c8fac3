import { createContext, useContext } from 'react';
import type { Access } from '../../src/answers.ts';

/** False where the broker's setting `consoleReadOnly` is on, and around controls whose requests the broker would refuse. */
export const MayChange = createContext(false);

export function useMayChange(): boolean {
  return useContext(MayChange);
}

export const AccessContext = createContext<Access>({ isSuperuser: false, tenants: [] });

export function useAccess(): Access {
  return useContext(AccessContext);
}

/** Who may use a page. `admin` includes the admins of any tenant. */
export type Audience = 'superuser' | 'admin' | 'anyone';

export function belongsTo({ isSuperuser, tenants }: Access, audience: Audience): boolean {
  return isSuperuser || audience === 'anyone' || (audience === 'admin' && tenants.length > 0);
}

/** Whether the user administers the tenant of a tenant or namespace name. */
export function useIsAdminOf(name: string): boolean {
  const { isSuperuser, tenants } = useAccess();
  return isSuperuser || tenants.includes(name.split('/')[0] as string);
}
