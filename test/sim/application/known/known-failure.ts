import type { Program } from '../program.ts';

/** A fault that is still in the product. A test fails once its program no longer shows it. */
export interface KnownFailure {
  /** What a user sees. */
  readonly title: string;
  /** The id of the check that fails. */
  readonly check: string;
  /** Other checks that the same fault fails in other programs. */
  readonly alsoFails?: readonly string[];
  /** The failure's detail matches this. With `kinds`, it keeps the entry from hiding other faults. */
  readonly detail?: RegExp;
  /** A program must have a step of one kind from each of these lists. */
  readonly kinds?: readonly (readonly string[])[];
  /** A shrunk program that shows it. */
  readonly program: Program;
}
