/** Where a kind of state is stored. All of these names are persisted. */
export interface StatePlaces {
  /** The name of one of the broker's own cursors. No subscription can have it. */
  readonly cursor?: string;
  /** The same for the beginning of a name. */
  readonly cursorPrefix?: string;
  /** Its cursor's properties are a snapshot of the log up to the cursor's mark: see `snapshot-cursor.ts`. */
  readonly isSnapshot?: true;
  /** Properties of any cursor. A name also covers those that continue it after `.` or `:`. */
  readonly cursorProperties?: readonly string[];
  /** Properties of the topic's log. Users can neither see nor set them. */
  readonly logProperties?: readonly string[];
  /** The log `TENANT/NAMESPACE/SIDE_LOG/TOPIC`, which is deleted with the topic's own. */
  readonly sideLog?: string;
  /** The endings of that log's name, if it has several instances. */
  readonly sideLogSlots?: readonly string[];
  /** The keys of the metadata below which its records are. */
  readonly records?: readonly string[];
}

/** What each operation on a whole topic does with a kind of state. */
export interface StateAnswers {
  /** `copies` takes cursors, properties and records as they are. `converts` has code of its own in `admin/backup`. */
  readonly backup: 'copies' | 'converts' | 'omits';
  /**
   * `replaces` removes what the target has, and stores what the backup has. `replays` then also rebuilds the state from the restored
   * messages. `merges` adds the backup's to the target's, and `keeps` leaves the target's alone.
   */
  readonly restore: 'replaces' | 'replays' | 'merges' | 'keeps';
  /** `rewrites` is for state that repeats the contents of messages, and needs a step in `admin/operations/erasure-sweep.ts`. */
  readonly erasure: 'rewrites' | 'skips';
  /**
   * What a trim does about the entries after its cursor's mark. It `waits` until they are consumed, or `ignores` the state. For a
   * snapshot, it first asks for a new one. If that cannot be stored, it `passes` the cursor, or does so only once the disks are full.
   */
  readonly fullDisk: 'waits' | 'passes' | 'passes when full' | 'ignores';
  /** A new partition or segment `inherits` it from its topic. The pruning of a sealed segment `waits` while the state is in use. */
  readonly split: 'inherits' | 'waits' | 'leaves';
  /** Whether the topic's other clusters get it. */
  readonly replication: 'crosses' | 'stays';
  /**
   * If older metadata lacks it, a reconciliation `recreates` its cursor at the earliest message, `replays` the returned messages into
   * it, or `attaches` what the bookies or the object store have. Otherwise the state `reverts` to that of the older metadata.
   */
  readonly reconciliation: 'recreates' | 'replays' | 'attaches' | 'reverts';
  /** The deletion of an inactive topic `waits` while the state is in use. State that `keeps` a topic does so until it is terminated. */
  readonly inactivity: 'waits' | 'keeps' | 'deletes';
}

export type StateDeclaration = StatePlaces & StateAnswers;
