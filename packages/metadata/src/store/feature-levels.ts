/*
 * A cluster upgrades live from the latest release only, so its members have at most two feature levels. Levels are persisted.
 * After a release, raise both levels and empty `Feature`. The compiler then points at every check to delete.
 */

/** The level that brokers and bookies of this build advertise in their registrations. */
export const ownFeatureLevel: number = 8;

/** The latest release: the oldest that may run beside this build. */
export const previousRelease: { readonly version: string; readonly featureLevel: number } = { version: '0.7.0', featureLevel: 7 };

/** The formats and calls that the previous release does not know. List each new format in docs/internals/stored-formats.md. */
export type Feature =
  /** Every broker sets `isAutomatic` on the partitioned and scalable topics that clients create. */
  | 'automaticTopics'
  /** A cursor stores only its changes, in its ledger or in pages of the metadata. */
  | 'cursorChanges'
  /** The metadata field `jobId`, the log property `#redriven`, the records of cancelled jobs, and the calls `job`, `forbidJob` and `jobLetter`. */
  | 'jobIds'
  /** Copies of the rights of roles, among those of revocations. */
  | 'rightsCopies'
  /** The log property `#restoredFrom`, and `unrestoredIds` in a layout. */
  | 'restoreMarks'
  /** The call `tellPositions` to a broker. */
  | 'tellPositions'
  /** `search` and `from` in the call `jobs`, and the calls `deadJobs` and `openMessages`. */
  | 'jobPages'
  /** The call `keySlots` to a topic's owner. */
  | 'keySlots'
  /** A client of the binary protocol gets a batch without its acknowledged messages, which changes the indexes in its acknowledgements. */
  | 'thinnedBatches'
  /** The call `keptBy` to a topic's owner. */
  | 'keptBy';

/** Whether a rolling upgrade is complete. It is cheap enough to ask for each message. */
export interface Features {
  /** The lowest feature level among the registered brokers and bookies. */
  readonly level: number;
  supports(feature: Feature): boolean;
  /** `TOPIC_UPGRADE_PENDING`, naming a member to upgrade; undefined if the feature is supported. */
  refusal(feature: Feature): Error | undefined;
}
