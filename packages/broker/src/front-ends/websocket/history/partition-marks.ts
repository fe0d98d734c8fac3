import type { Clock } from '@daybook/runtime';
import type { TopicRef } from '../../../common/contract/calls.ts';
import type { InboxSelection, UnreadChanges } from '../../../common/contract/history.ts';
import type { ScanCursor } from '../../../common/contract/scan.ts';
import { afterAll } from '../../routing/history/history-walk.ts';
import type { StoredTopic } from '../../routing/history/stored-topic.ts';

/** The pause after a failure. */
const pauseMs = 1000;

export interface PartitionMarksParts {
  readonly clock: Clock;
  readonly topic: StoredTopic;
  readonly ref: TopicRef;
  readonly inbox: InboxSelection & { readonly inboxId: string };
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
    const { topic, ref, inbox } = this.#parts;
    this.#isClosed = true;
    // Otherwise the owner forgets the inbox a minute later.
    topic.call(ref, 'closeInbox', inbox).catch(() => {});
  }

  /** The messages of a deleted partition count as read. */
  clear(): void {
    this.#apply({ isReset: true, to: this.to ?? afterAll, unread: [], removed: [], count: 0 });
  }

  async #follow(): Promise<void> {
    const { clock, topic, ref, inbox } = this.#parts;
    for (let hasFailed = false; !this.#isClosed;) {
      const hasChanges: boolean | undefined = hasFailed ? undefined : await topic.call(ref, 'awaitUnreadChanges', inbox).catch(() => undefined);
      if (hasChanges === undefined && !this.#isClosed) await clock.sleep(pauseMs);
      if (hasChanges !== false) hasFailed = (await Promise.allSettled([this.refresh()]))[0].status === 'rejected';
    }
  }

  async #fetch(): Promise<void> {
    const { topic, ref, inbox } = this.#parts;
    let changes: UnreadChanges | null | undefined = null;
    while (changes === null && !this.#isClosed) changes = await topic.call(ref, 'unreadChanges', { ...inbox, version: this.#version });
    if (changes === null || this.#isClosed) return;
    if (changes !== undefined) this.#apply(changes);
    else if (this.to !== undefined) this.clear();
    if (++this.#version === 1) void this.#follow();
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
    const isMoved = JSON.stringify([this.from, this.to]) !== JSON.stringify([changes.from, changes.to]);
    this.from = changes.from;
    this.to = changes.to;
    this.count = changes.count;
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
