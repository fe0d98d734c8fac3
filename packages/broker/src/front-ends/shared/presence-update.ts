// What brokers tell each other about presence: docs/internals/presence.md.

/** One of a user's connections to a topic's presence. */
export interface Tab {
  readonly user: string;
  /** Stays when the client reconnects, to any broker. */
  readonly id: string;
  /** Rises with each reconnect. */
  readonly number: number;
  /** A JSON text. Absent: the tab has left. */
  readonly state?: string | undefined;
  /** When the state was set. A user has the latest state of its tabs. */
  readonly atMs: number;
}

export interface RoomUpdate {
  readonly topic: string;
  /** Only tabs that are connected to the sender. */
  readonly tabs: readonly Tab[];
  /** The sender wants all tabs of the receiver, and their changes from now on. */
  readonly asks: boolean;
  /** The sender has now sent all of its tabs. */
  readonly completes: boolean;
}

export interface PresenceUpdate {
  readonly from: string;
  /** A sender begins a new run when an update may have been lost. */
  readonly run: number;
  /** Counts the updates of a run from 0. */
  readonly serial: number;
  readonly rooms: readonly RoomUpdate[];
}

/** Null: the update does not follow the last one, and was ignored. */
export type PresenceReceipt = { readonly unknownTopics: readonly string[] } | null;
