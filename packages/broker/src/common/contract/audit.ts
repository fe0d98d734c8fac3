import type { Caller } from './topic.ts';

/** What an action concerns, such as a topic and a subscription. The values may come from the caller. */
export type AuditTarget = Readonly<Record<string, string | number | undefined>>;

/** Something that a client asks for. Over REST, the action is the method. */
export interface Attempt {
  readonly caller: Caller;
  readonly action: string;
  readonly target?: AuditTarget;
}

/** The refusal of a connection that holds memory for which others wait. */
export const evicted = { code: 'MEMORY_LIMIT' } as const;

/** Marks the refusal of credentials that prove a role but are no longer accepted, so that its entry names the role. */
export function refusalOfRole<E extends Error>(error: E, refusedRole: string | undefined): E {
  return Object.assign(error, { refusedRole });
}

export function refusedRoleOf(error: unknown): string | undefined {
  return (error as { refusedRole?: string } | undefined)?.refusedRole;
}
