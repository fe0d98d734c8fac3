import type { Caller } from './topic.js';

/** What an action concerns, such as a topic and a subscription. The values may come from the caller. */
export type AuditTarget = Readonly<Record<string, string | number | undefined>>;

/** Something that a client asks for. Over REST, the action is the method. */
export interface Attempt {
  readonly caller: Caller;
  readonly action: string;
  readonly target?: AuditTarget;
}

/** Records who changed what, and who was refused. See "Audit log" in docs/security.md. */
export interface Audit {
  /** Never suppressed. */
  changed(attempt: Attempt): void;
  /** A change that a request caused without asking for it, such as a producer's new topic. Never suppressed. */
  created(attempt: Attempt): void;
  /** Records the error if it is a refusal: of credentials, of a permission, or by a limit or policy. */
  refused(attempt: Attempt, error: unknown): void;
  /** Records any error of a change, which may have taken effect in part. */
  failed(attempt: Attempt, error: unknown): void;
  /** Records the outcome of a change, and passes it on. */
  change<T>(attempt: Attempt, work: Promise<T>): Promise<T>;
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
