/**
 * What the cluster agrees on: a tree of small values, each with a version that every write must name. Implementations (memory, embedded,
 * ZooKeeper) pass the one suite in `conformance.ts`.
 *
 * Paths are absolute, `/`-separated, without empty or dot parts, relative to the root the store was opened with. `paths.ts` is the only file that spells them.
 * Every method rejects with a `metadataErrors` error; `METADATA_UNAVAILABLE` leaves open whether a write happened: read again and compare before trying again.
 *
 * Read consistency:
 * - `get` and `children` reflect every write that completed, in any process, before the call. A lagging replica makes
 *   a read slow, not stale. The result may be outdated by the time it arrives, and two reads are not a snapshot.
 * - Watch notifications can be arbitrarily late. A cache that a watch refreshes may therefore be behind what another
 *   process has already acted on: read the store before deleting or refusing anything because of a cached value.
 * - One exception: a ZooKeeper leader that has lost its quorum serves reads until it notices (`syncLimit` ticks).
 *   It cannot complete a write. A destructive step must therefore be a versioned write, or follow `confirmQuorum`.
 */
export interface MetadataStore {
  /** The value and its version, or undefined when there is none. */
  get(path: string): Promise<Versioned | undefined>;
  /**
   * Writes a value; missing parents are made (with empty values). Rejects with `METADATA_EXISTS` (expected `absent`), `METADATA_BAD_VERSION`
   * (other version, or not there at all).
   */
  put(path: string, value: Uint8Array, expected: Expected, options?: PutOptions): Promise<PutResult>;
  /** Removes a value without children. Rejects with `METADATA_NOT_FOUND`, `METADATA_BAD_VERSION`, `METADATA_NOT_EMPTY`. */
  delete(path: string, expected: number | 'any', options?: WriteOptions): Promise<void>;
  /** Names (not paths) of the direct children, sorted; empty when the path has none or does not exist. Complete, or it rejects. */
  children(path: string): Promise<string[]>;
  /**
   * Resolves once a quorum has confirmed this store's server, so that later reads reflect every write completed before
   * this call, without the exception above. Costs as much as a write. Stores without replicas do not have it.
   */
  confirmQuorum?(): Promise<void>;
  /** Resolves once the store's files no longer have the values that were replaced or deleted before this call. ZooKeeper cannot do that. */
  dropHistory?(): Promise<void>;
  /**
   * Calls `listener` soon after each change of the value at `path`, of its existence, or of the set of its direct children; several changes may be
   * one call, and a call may come without a change: always read again. Lasts until `stop()`. A listener whose read fails with
   * `METADATA_UNAVAILABLE` is called again, after the reconnect or within a session timeout.
   */
  watch(path: string, listener: () => void): Watch;
  /** Whether ephemeral values of this store are held: `connected`; `suspended` (connection lost, may come back in time); `lost` (they are gone). */
  readonly session: SessionState;
  /** How long the store keeps ephemeral values of a process that it does not hear of: as the two agreed, which may be longer than what was asked for. */
  readonly sessionTimeoutMs: number;
  /**
   * How far this store's history has come, as a number that grows with every change and covers whatever was answered; a copy of the store from an earlier moment
   * has a lower one. Undefined where nobody can say (ZooKeeper).
   */
  readonly position?: number;
  /** Set if `/ledgers` is in another store, which other broker clusters may share. Identifies this one's ledgers there. */
  readonly ledgerOwnerId?: string;
  /** Called on each change of {@link session}. After `lost` a new session begins by itself (`connected` again), without the old ephemeral values. */
  onSession(listener: (state: SessionState) => void): Watch;
  /** Set if `/ledgers` is in another store. Reports the changes of that store's session. */
  onLedgerSession?(listener: (state: SessionState) => void): Watch;
  /** Ends the session: its ephemeral values are removed. */
  close(): Promise<void>;
}

export type SessionState = 'connected' | 'suspended' | 'lost' | 'closed';

export interface Versioned {
  value: Buffer;
  /** Starts at 0, +1 with each write. */
  version: number;
  /** True when the value belongs to this store's own session. */
  ownEphemeral: boolean;
  /** At least the number that the next sequential value below this one gets, when all of them are. Also tells how far a store's history has come. */
  nextSequence: number;
  /** Identifies the last write. Unlike `version`, it differs after the key is deleted and created again. ZooKeeper only. */
  writeId?: string;
}

/** `absent`: must not exist; a number: must have that version; `any`: replace whatever is there or create it. */
export type Expected = number | 'absent' | 'any';

export interface PutOptions extends WriteOptions {
  /** Removed when the session that made it ends. Only with `absent`. */
  ephemeral?: boolean;
  /** Appends a ten-digit number, higher than any before under that parent, to the path. Only with `absent`. */
  sequential?: boolean;
}

export interface WriteOptions {
  /**
   * A key that must exist, checked atomically with the write. Otherwise the write rejects with `METADATA_FENCED`, whatever
   * else is wrong with it. An earlier attempt whose response was lost may have been applied.
   */
  lease?: string;
  /** A deletion removes {@link lease} too, atomically. */
  endsLease?: boolean;
  /**
   * Called before each attempt on a connection, because a write that waits or is repeated may reach a store with another
   * history. It returns undefined to let the write go, a promise to be asked again afterwards, or throws.
   */
  beforeAttempt?(): Promise<void> | undefined;
}

export interface PutResult {
  /** The path written (with its number when sequential). */
  path: string;
  version: number;
}

export interface Watch {
  stop(): void;
}
