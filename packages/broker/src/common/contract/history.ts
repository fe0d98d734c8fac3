import type { Position } from '@daybook/proto';
import type { ScanCursor } from './scan.ts';
import type { MessageIds, SeekTarget } from './topic.ts';

/* History and inboxes: docs/internals/history.md. */

/** The limits of one request, for all partitions together. docs/reference/websocket-extensions.md states them. */
export const historyLimits = {
  messages: 1000,
  /** A page ends with the message that reaches this. */
  pageBytes: 2 * 1024 * 1024,
  partitions: 1024,
  scannedMessages: 200_000,
  /** Each match raises that limit by the size of a large batch. */
  scannedPerMatch: 5000,
} as const;

/** Chooses among the messages that the caller's token allows. */
export interface Selection {
  readonly filter?: string | undefined;
}

/** One step backward through a topic or partition. */
export interface HistoryRequest extends Selection {
  readonly cursor: ScanCursor;
  readonly count: number;
  /** Without it, the matches have no `message`. Neither has one that is larger than this. */
  readonly bytesMax?: number | undefined;
  /** How many partitions share the limits of a step. */
  readonly partitions: number;
}

export interface HistoryMatch {
  readonly id: MessageIds;
  readonly firstChunk?: Position | undefined;
  readonly storedAtMs: number;
  /** It is encrypted, corrupt or too large. */
  readonly isUnreadable: boolean;
  readonly bytes: number;
  /** As in a reader's text frame. */
  readonly message?: { readonly payload: string; readonly size: number; readonly delayMs?: number | undefined } | undefined;
}

export interface HistoryStep {
  /** The newest is the first. */
  readonly matches: readonly HistoryMatch[];
  /** Where to continue; undefined if nothing older is stored. */
  readonly cursor: ScanCursor | undefined;
  /** After the last message that was readable when the step began. */
  readonly end: ScanCursor;
  /** When the entry after `end` was stored, if an open transaction hides it. */
  readonly heldAtMs?: number | undefined;
  readonly scannedCount: number;
}

export interface PartitionStart {
  /** The id after which a reader starts. */
  readonly after: MessageIds;
  /** Entries follow it. */
  readonly hasLater: boolean;
  /** Messages from the requested start on have been deleted. */
  readonly hasMissed?: boolean;
}

/** The calls for history at a topic's owner. */
export interface HistoryCalls {
  history(body: HistoryRequest): Promise<HistoryStep>;
  /** Completes the ids from this log's ledgers, and returns null for all others. */
  locate(body: { readonly ids: readonly MessageIds[] }): Promise<(MessageIds | null)[]>;
  /** Null if the entry is not stored. */
  storedAtMs(body: Position): Promise<number | null>;
  /** The gap before the first entry that was stored then or later. It waits briefly for earlier entries that are still being written. */
  gapAt(body: { readonly storedAtMs: number }): Promise<ScanCursor>;
  startFor(body: { readonly to: Exclude<SeekTarget, 'latest'> }): Promise<PartitionStart>;
}

export const inboxLimits = {
  /** A count stops here, and a partition lists no more messages that are due. */
  unread: 1000,
  /** A partition lists no more messages that wait for their time. */
  delayed: 10_000,
} as const;

export interface InboxSelection {
  readonly subscription: string;
  readonly filter?: string | undefined;
}

/** How the unread messages of one partition have changed. Between `from` and `to`, all other messages are read. */
export interface UnreadChanges {
  /** `unread` is the whole list. */
  readonly isReset: boolean;
  /** Undefined: the beginning of the log. */
  readonly from?: ScanCursor | undefined;
  readonly to: ScanCursor;
  /** Those that are new or have become due, each with the time until it is due, or 0. */
  readonly unread: readonly (readonly [id: string, dueInMs: number])[];
  readonly removed: readonly string[];
  /** Of those that are due. Null if too many delayed messages hide it. */
  readonly count: number | null;
}

/** The calls for an open inbox, named by `inboxId`, at a topic's owner. */
export interface InboxCalls {
  /** `version` counts the results that the caller has got. Null after a bounded step of reading that has not reached the end. */
  unreadChanges(body: InboxSelection & { readonly inboxId: string; readonly version: number }): Promise<UnreadChanges | null>;
  /** True as soon as there may be changes, and false after some seconds without. An inbox that stops calling is forgotten. */
  awaitUnreadChanges(body: InboxSelection & { readonly inboxId: string }): Promise<boolean>;
  closeInbox(body: { readonly inboxId: string }): Promise<void>;
  /** Acknowledges one message, or else all that match and were stored and due `ageMs` ago. Durable when it resolves. */
  markRead(body: InboxSelection & { readonly id?: MessageIds | undefined; readonly inboxId?: string; readonly ageMs?: number }): Promise<void>;
}

export function gapBefore({ ledgerId, entryId, batchIndexes: [index = 0] = [] }: MessageIds): ScanCursor {
  return { ledgerId, entryId, index };
}

export function gapAfter({ ledgerId, entryId, batchIndexes: [index] = [] }: MessageIds): ScanCursor {
  return (index === undefined ? { ledgerId, entryId: entryId + 1, index: 0 } : { ledgerId, entryId, index: index + 1 }) as ScanCursor;
}

/** The id that directly precedes a gap, whether or not a message has it. */
export function idBefore({ ledgerId, entryId, index }: ScanCursor, batchSize = 0): MessageIds {
  return index > 0 ? { ledgerId, entryId, batchIndexes: [index - 1], batchSize } : ({ ledgerId, entryId: entryId - 1 } as Position);
}
