import type { Clock } from '@daybook/runtime';
import type { TopicRef } from '../../../common/contract/calls.ts';
import { type HistoryStep, type InboxSelection, inboxLimits, type UnreadChanges } from '../../../common/contract/history.ts';
import type { ScanCursor } from '../../../common/contract/scan.ts';
import { afterAll } from '../../routing/history/history-walk.ts';
import { numberOf, type StoredTopic } from '../../routing/history/stored-topic.ts';
import { idText } from '../../shared/message-id-text.ts';

/** The pause after a failure, and between two reads at an owner that cannot announce changes. */
const pauseMs = 1000;

export interface PartitionMarksParts {
  readonly clock: Clock;
  readonly topic: StoredTopic;
  readonly ref: TopicRef;
  readonly inbox: InboxSelection & { readonly inboxId: string };
  hasUnreadCounts(): boolean;
  changed(marks: PartitionMarks, unread: readonly string[], removed: readonly string[]): void;
}

/** An inbox's copy of the unread messages that the owner of one partition lists. */
export class PartitionMarks {
  readonly ref: TopicRef;
  /** By id, with the time on the monotonic clock at which a delayed one is due. */
  readonly unread = new Map<string, number | undefined>();
  /** See {@link UnreadChanges}. `to` is undefined until the owner has responded. */
  from: ScanCursor | undefined;
  to: ScanCursor | undefined;
  count: number | null = 0;
  ttlMs: number | undefined;
  /** Resolves when the copy is at least as new as the call. */
  readonly refresh: () => Promise<void> = coalesced(() => this.#fetch());
  readonly #parts: PartitionMarksParts;
  #version = 0;
  #isClosed = false;

  constructor(parts: PartitionMarksParts) {
    this.#parts = parts;
    this.ref = parts.ref;
  }

  close(): void {
    const { topic, ref, inbox, hasUnreadCounts } = this.#parts;
    this.#isClosed = true;
    // Otherwise the owner forgets the inbox a minute later.
    if (hasUnreadCounts()) topic.call(ref, 'closeInbox', inbox).catch(() => {});
  }

  /** The messages of a deleted partition count as read. */
  clear(): void {
    this.#apply({ isReset: true, to: this.to ?? afterAll, unread: [], removed: [], count: 0 });
  }

  async #follow(): Promise<void> {
    const { clock, topic, ref, inbox, hasUnreadCounts } = this.#parts;
    for (let hasFailed = false; !this.#isClosed;) {
      const hasChanges: boolean | undefined =
        hasUnreadCounts() && !hasFailed ? await topic.call(ref, 'awaitUnreadChanges', inbox).catch(() => undefined) : undefined;
      if (hasChanges === undefined && !this.#isClosed) await clock.sleep(pauseMs);
      if (hasChanges !== false) hasFailed = (await Promise.allSettled([this.refresh()]))[0].status === 'rejected';
    }
  }

  async #fetch(): Promise<void> {
    const { topic, ref, inbox, hasUnreadCounts } = this.#parts;
    let changes: UnreadChanges | null | undefined = null;
    while (changes === null && !this.#isClosed)
      changes = await (hasUnreadCounts() ? topic.call(ref, 'unreadChanges', { ...inbox, version: this.#version }) : this.#readAll());
    if (changes === null || this.#isClosed) return;
    if (changes !== undefined) this.#apply(changes);
    else if (this.to !== undefined) this.clear();
    if (++this.#version === 1) void this.#follow();
  }

  /** From an owner of the previous release. */
  async #readAll(): Promise<UnreadChanges | undefined> {
    const { topic, ref, inbox } = this.#parts;
    const unread: [string, number][] = [];
    const request = { filter: inbox.filter, unreadIn: inbox.subscription, partitions: 1 };
    let from: ScanCursor | undefined = afterAll;
    let to: ScanCursor | undefined;
    while (from !== undefined && unread.length < inboxLimits.unread && !this.#isClosed) {
      const step: HistoryStep | undefined = await topic.call(ref, 'history', { ...request, cursor: from, count: inboxLimits.unread - unread.length });
      for (const { id } of step?.matches ?? []) unread.push([idText(id, numberOf(ref)), 0]);
      from = step?.cursor;
      to ??= step?.end;
    }
    return to && { isReset: true, from, to, unread, removed: [], count: unread.length };
  }

  #apply(changes: UnreadChanges): void {
    const nowMs = this.#parts.clock.monoMs();
    const removed = new Set(changes.isReset ? this.unread.keys() : changes.removed);
    const unread: string[] = [];
    for (const [id, dueInMs] of changes.unread) {
      const isKnown = this.unread.has(id) && (this.unread.get(id) !== undefined) === dueInMs > 0;
      if (!isKnown) unread.push(id);
      removed.delete(id);
      this.unread.set(id, dueInMs > 0 ? nowMs + dueInMs : undefined);
    }
    for (const id of removed) this.unread.delete(id);
    const isMoved = JSON.stringify([this.from, this.to, this.ttlMs]) !== JSON.stringify([changes.from, changes.to, changes.ttlMs]);
    this.from = changes.from;
    this.to = changes.to;
    this.count = changes.count;
    this.ttlMs = changes.ttlMs;
    if (isMoved || unread.length + removed.size > 0) this.#parts.changed(this, unread, [...removed]);
  }
}

/** Each call gets the result of a run that begins after it. Calls share a run while another one is in progress. */
function coalesced<T>(run: () => Promise<T>): () => Promise<T> {
  let last: Promise<unknown> = Promise.resolve();
  let next: Promise<T> | undefined;
  return () => {
    next ??= last.then(() => {
      next = undefined;
      return run();
    });
    last = next.catch(() => {});
    return next;
  };
}
