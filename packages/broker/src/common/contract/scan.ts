import type { Position } from '@daybook/proto';

/** The limits of one request, for all partitions together. docs/reference/rest-api.md states them. */
export const scanLimits = {
  scannedMessages: 20_000,
  /** After decompression. */
  scannedBytes: 64 * 1024 * 1024,
  /** For the index, on the first search by key or property. */
  indexedEntries: 200_000,
  returnedMessages: 1000,
  returnedBytes: 2 * 1024 * 1024,
  partitions: 256,
  chunkedBytes: 16 * 1024 * 1024,
} as const;

/** The gap before a message, which need not exist. `index` is its place in a batch. A scan in either direction can start here. */
export interface ScanCursor extends Position {
  readonly index: number;
}

export type ScanDirection = 'forward' | 'backward';

/** A message must pass every condition that is given. */
export interface ScanConditions {
  readonly key?: string;
  /** Null accepts any value. */
  readonly properties?: Readonly<Record<string, string | null>>;
  /** Publish times; both are inclusive. */
  readonly sinceMs?: number;
  readonly untilMs?: number;
  /** In the key, a property or the value, in any case. */
  readonly text?: string;
  /** A member of a JSON value. Without `value`, it only has to exist. */
  readonly field?: { readonly path: string; readonly value?: string };
}

/** The scan of one topic or partition. It travels between brokers as JSON. */
export interface ScanRequest {
  readonly direction: ScanDirection;
  /** Undefined: the end at which the direction begins. */
  readonly cursor?: ScanCursor | undefined;
  readonly count: number;
  readonly filter: ScanConditions;
  readonly format: 'view' | 'export';
  /** How many partitions share the limits; 0 if the client has named this topic itself. */
  readonly partitions: number;
}

export interface ScanMatch {
  /** A scan from here meets this message first. */
  readonly cursor: ScanCursor;
  readonly publishTimeMs: number;
  /** Roughly the length of `message` as JSON. */
  readonly bytes: number;
  readonly message: object;
}

export interface ScanResult {
  readonly matches: readonly ScanMatch[];
  readonly stoppedBy: 'count' | 'scan-limit' | 'end';
  /** Where to continue. */
  readonly cursor: ScanCursor;
  /** After the last message that was readable when the scan began. */
  readonly end: ScanCursor;
  readonly scannedCount: number;
  /** Messages left out because their value is needed and cannot be read. */
  readonly unreadableCount: number;
  /** A forward scan has begun where earlier messages are deleted. */
  readonly startsAfterDeleted?: true | undefined;
  /** The open transaction that hides everything from its first message on. */
  readonly heldBy?: { readonly transaction: string | undefined; readonly position: string; readonly entriesCount: number } | undefined;
}
