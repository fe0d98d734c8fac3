import { comparePositions } from '@daybook/proto';
import type { Timer } from '@daybook/runtime';
import { inOneSlice } from '@daybook/runtime/internal';
import type { BodyOf } from '../../common/contract/calls.ts';
import { type InboxCalls, type InboxSelection, inboxLimits, type UnreadChanges } from '../../common/contract/history.ts';
import type { Caller, MessageIds } from '../../common/contract/topic.ts';
import { cursorAfter } from '../../features/subscriptions/reading/scanned-messages.ts';
import { readingFilter } from '../../features/subscriptions/subscription-filter.ts';
import { lastStable } from '../../storage/visibility.ts';
import type { PersistentTopic } from '../../topics/topic/persistent-topic.ts';
import { inReadSlot, type ReadParts } from './history-calls.ts';
import { PartitionHistory, type UnreadMessage } from './partition-history.ts';
import { UnreadList, type UnreadListParts } from './unread-list.ts';

/** Well below the time limit of a call between brokers. */
const waitMaxMs = 40_000;
const unusedMaxMs = 60_000;
/** A younger request covers all that is stored, whatever the clocks of earlier owners have stamped. */
const promptMs = 20;

/** Keeps the unread messages of the open inboxes of this broker's topics, and sets their read marks. */
export class InboxService {
  readonly #parts: ReadParts;
  /** By topic and inbox. */
  readonly #lists = new Map<string, { readonly list: UnreadList; readonly expiry: Timer }>();

  constructor(parts: ReadParts, stop: AbortSignal) {
    this.#parts = parts;
    stop.addEventListener('abort', () => {
      for (const key of this.#lists.keys()) this.#close(key);
    });
  }

  calls(topic: PersistentTopic, caller: Caller): InboxCalls {
    const keyOf = (inboxId: string | undefined): string => `${inboxId} ${topic.name.full}`;
    return {
      unreadChanges: (request) => this.#changes(topic, caller, keyOf(request.inboxId), request),
      awaitUnreadChanges: (request) => this.#awaitChanges(topic, caller, keyOf(request.inboxId), request),
      closeInbox: async ({ inboxId }) => this.#close(keyOf(inboxId)),
      markRead: async (request) => {
        const { subscription, id } = request;
        if (id === undefined) return this.#markAll(topic, caller, keyOf(request.inboxId), request);
        return mark(topic, subscription, await this.#read(topic, caller, (history) => history.entriesOf(id)));
      },
    };
  }

  #read<T>(topic: PersistentTopic, caller: Caller, read: (history: PartitionHistory) => Promise<T>): Promise<T> {
    return inReadSlot(this.#parts, topic.name, caller, (work) => read(new PartitionHistory(topic, work, caller)));
  }

  #inSlice<T>(topic: PersistentTopic, caller: Caller, work: () => T | Promise<T>): Promise<T> {
    return inOneSlice(this.#parts.clock, this.#parts.accounts.of(caller, topic.name.tenant).owner, work) as Promise<T>;
  }

  #listParts(topic: PersistentTopic, caller: Caller, { subscription, filter }: InboxSelection): UnreadListParts {
    const marks = topic.subscriptions.find(subscription)?.cursor;
    return { clock: this.#parts.clock, topic, marks, filter: readingFilter(topic.name, { caller, filter }) };
  }

  async #changes(topic: PersistentTopic, caller: Caller, key: string, request: BodyOf<InboxCalls['unreadChanges']>): Promise<UnreadChanges | null> {
    const parts = this.#listParts(topic, caller, request);
    const known = this.#lists.get(key)?.list;
    const list = known?.isFor(parts) && known.version === request.version ? known : new UnreadList(parts);
    this.#keep(key, list);
    // A call that overtakes this one starts a new list.
    list.version = -1;
    const isComplete = await this.#fill(topic, caller, list, request);
    return this.#inSlice(topic, caller, () => {
      list.version = request.version;
      list.checkToken(caller);
      if (!isComplete || !list.isFor(parts)) return null;
      list.version++;
      return list.takeChanges();
    });
  }

  /** Reads at most one step in each direction. False if more is to be read. */
  async #fill(topic: PersistentTopic, caller: Caller, list: UnreadList, request: InboxSelection): Promise<boolean> {
    list.skipOthers();
    if (comparePositions(list.to, cursorAfter(lastStable(topic.log))) < 0) {
      const step = await this.#read(topic, caller, (history) => history.unread(request, 'forward', list.to, inboxLimits.unread));
      list.addNewer(step);
      if (step.cursor !== undefined) return false;
    }
    const { from, missingCount } = list;
    if (from !== undefined && missingCount > 0)
      list.addOlder(await this.#read(topic, caller, (history) => history.unread(request, 'backward', from, missingCount)));
    return list.missingCount === 0;
  }

  /** The search for older delayed messages goes on here, so that neither a count nor a mark waits for it. */
  async #awaitChanges(topic: PersistentTopic, caller: Caller, key: string, request: InboxSelection): Promise<boolean> {
    const list = this.#lists.get(key)?.list;
    if (!list?.isFor(this.#listParts(topic, caller, request))) return true;
    this.#keep(key, list);
    const { searchFrom: from } = list;
    if (from === undefined) return list.awaitChanges(waitMaxMs);
    const step = await this.#read(topic, caller, async (history) => {
      const entries = await history.unreadEntries(request.subscription, from);
      return entries.messages.some(list.isAwaited) ? history.unread(request, 'backward', from, inboxLimits.unread) : entries;
    });
    list.addAwaited(step);
    return true;
  }

  /** What the inbox has listed needs no reading. Each further step gives up its slot, and is stored. */
  async #markAll(topic: PersistentTopic, caller: Caller, key: string, request: BodyOf<InboxCalls['markRead']>): Promise<void> {
    const { subscription, filter, ageMs = 0 } = request;
    const calledMs = Math.ceil(this.#parts.clock.wallMs() - ageMs);
    const isOld = ({ dueMs, storedAtMs }: UnreadMessage): boolean => dueMs <= calledMs && (ageMs <= promptMs || storedAtMs <= calledMs);
    const markOld = (messages: readonly UnreadMessage[]): Promise<void> =>
      this.#inSlice(topic, caller, () => mark(topic, subscription, messages.filter(isOld).flatMap(idsOf)));
    const known = this.#lists.get(key)?.list;
    known?.skipOthers();
    const end = cursorAfter(lastStable(topic.log));
    const list = known?.isFor(this.#listParts(topic, caller, request)) && comparePositions(known.to, end) >= 0 ? known : undefined;
    let from = list === undefined ? end : list.from;
    const listed = [...(list?.messages ?? [])];
    while (from !== undefined) {
      const start = from;
      // The subscription acknowledges what the token's filter rejects in any case, so only an own filter has to look into batches.
      const step = await this.#read(topic, caller, (history) =>
        filter?.trim() ? history.unread(request, 'backward', start, inboxLimits.unread) : history.unreadEntries(subscription, start),
      );
      await markOld(step.messages);
      from = step.cursor;
    }
    // These go last, or the list would read the older ones too.
    await markOld(listed);
  }

  #keep(key: string, list: UnreadList): void {
    const earlier = this.#lists.get(key);
    earlier?.expiry.cancel();
    if (earlier?.list !== list) earlier?.list.close();
    this.#lists.set(key, { list, expiry: this.#parts.clock.after(unusedMaxMs, () => this.#close(key)) });
  }

  #close(key: string): void {
    const { list, expiry } = this.#lists.get(key) ?? {};
    expiry?.cancel();
    list?.close();
    this.#lists.delete(key);
  }
}

const idsOf = ({ id, chunks }: UnreadMessage): MessageIds[] => [...chunks, id];

function mark(topic: PersistentTopic, subscription: string, ids: readonly MessageIds[]): Promise<void> {
  topic.assertOpen();
  return topic.subscriptions.get(subscription).commit(ids.map((message) => ({ message, isCumulative: false })));
}
