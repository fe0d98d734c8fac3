import type { Position } from '@daybook/proto';
import type { StoredEntry } from '../../storage/managed-ledger-api.ts';
import type { Account } from './accounts.ts';

export interface Search {
  /** Every matching message has a value from each list. A field is `key`, or a dot and the name of a property. */
  readonly filter: { readonly required: readonly (readonly (readonly [field: 'key' | `.${string}`, value: string])[])[] };
  /** It walks through (after, upTo], by default to the end of the log. */
  readonly after: Position;
  readonly upTo?: Position | undefined;
  readonly isBackward?: boolean | undefined;
  /** Who is charged for it, instead of the tenant. */
  readonly user?: Account | undefined;
  /** Such entries are passed without a read. */
  readonly isSkipped?: ((position: Position) => boolean) | undefined;
}

export interface Found {
  /** Those that may match, in the order of the walk. */
  readonly entries: StoredEntry[];
  /** The new `after` of a search that goes on, or its new `upTo` if it walks backward. No other entry on the way there matches. */
  readonly edge: Position;
  /** How many entries had to be indexed first. */
  readonly indexedCount: number;
}
