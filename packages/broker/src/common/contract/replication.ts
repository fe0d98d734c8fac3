import type { Position } from '@daybook/proto';
import type { Reason } from './explanation.ts';

/*
 * Geo-replication: docs/internals/geo-replication.md. Markers, the control messages of replicated subscriptions, exist only on
 * the wire. No topic stores one, so no read path or count has to hide them.
 */

/** Starts the name of a replicator's cursor (`pulsar.repl.REMOTE`) and of its producer (`pulsar.repl.LOCAL-->REMOTE@INCARNATION`). */
export const replicatorPrefix = 'pulsar.repl.';

/** A key in the metadata of a replicator's PRODUCER command: it will send only markers, so no quota needs to refuse it. */
export const markersOnlyKey = 'daybook.markersOnly';

/** Pulsar's marker types 10 to 13, with their protobuf payload. */
export interface Marker {
  readonly type: number;
  readonly payload: Uint8Array;
}

/** Copies one topic to one remote cluster. */
export interface Replicator {
  readonly remoteCluster: string;
  readonly isConnected: boolean;
  /** Ends the producer's name. It changes when the remote's positions of this log are void, as after a restore. */
  readonly incarnation: string;
  /** The remote cluster has confirmed every entry up to here that it will ever get. */
  readonly confirmedUpTo: Position;
  /** No entry up to `startedAfter` was sent, and no entry after `withheldUpTo` was kept from the remote by its `replicateTo`. */
  readonly unsent: { readonly startedAfter: Position; readonly withheldUpTo: Position };
  /**
   * Sends a marker once {@link confirmedUpTo} has reached `after`. Resolves with true on its receipt, and with false if the replicator
   * is or becomes disconnected first. Never rejects. The caller limits how many markers wait.
   */
  sendMarker(marker: Marker, after: Position): Promise<boolean>;
}

/** Receives the markers of authorised remote replicators. */
export interface MarkerListener {
  /** Called once everything that this replicator sent before the marker is stored. Never throws. */
  markerReceived(remoteCluster: string, marker: Marker): void;
  /** That cluster may have dropped the markers that it got before. */
  replicatorConnected(remoteCluster: string): void;
}

/** How far one replicator lags, and why. */
export interface ReplicatorStatus {
  readonly remoteCluster: string;
  /** `waiting`: for a rate limit or a transaction. `paused`: at an entry that does not get through. */
  readonly state: 'caught-up' | 'replicating' | 'waiting' | 'connecting' | 'disconnected' | 'paused';
  readonly cause: Reason;
  /** Wall time: since when it has been paused or disconnected, or else connected. */
  readonly sinceMs: number | undefined;
  /** In entries. */
  readonly backlog: number;
  /** The age of the oldest waiting entry; undefined without a backlog, or before that entry has been read. */
  readonly oldestAgeMs: number | undefined;
}
