import type { BookieId } from '../ids.ts';

/** Which disks are meant or answer: a bookie's id, and what changes whenever its disks are formatted. Message Identity of bookie.proto. */
export interface BookieIdentity {
  readonly bookieId: BookieId;
  readonly incarnation: string;
}

/** A request with whom it is for: see Identity in bookie.proto. */
export interface Addressed<Request> {
  readonly expected: BookieIdentity;
  readonly request: Request;
}

export function isSameIdentity(a: BookieIdentity, b: BookieIdentity): boolean {
  return a.bookieId === b.bookieId && a.incarnation === b.incarnation;
}
