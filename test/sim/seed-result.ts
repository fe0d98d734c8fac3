import type { Program } from './application/program.ts';
import type { Violation } from './history.ts';
import type { Mutation } from './mutation.ts';

export interface SeedResult {
  readonly seed: number;
  readonly violation: Violation | undefined;
  readonly hash: string;
  readonly eventsCount: number;
  readonly virtualMs: number;
  readonly traceLines: readonly string[];
  /** The titles of the known failures that it has met. This and the next field are for the world `application`. */
  readonly known?: readonly string[];
  readonly combinations?: readonly string[];
}

export interface SeedOptions {
  world: string;
  seed: number;
  mutation?: Mutation;
  print?: (line: string) => void;
  /** The kinds of steps among which the seed chooses its features. This and the next fields are for the world `application`. */
  only?: readonly string[] | undefined;
  /** It replaces the program of the seed. */
  program?: Program | undefined;
  /** A failing program is shrunk before it is reported. */
  shrinks?: boolean | undefined;
}
