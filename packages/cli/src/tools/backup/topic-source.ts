import { randomUUID } from 'node:crypto';
import type { KeysPage, TransactionMark } from '@daybook/broker/backup';
import { decodePage, type EntryPage, type EntryRange, holdLeaseMs, origin, type TopicEnd, type TopicStart } from '@daybook/broker/backup';
import { topicPath } from '@daybook/client';
import { comparePositions, type Position } from '@daybook/proto';
import { forEachOf, type Timer } from '@daybook/runtime';
import { type BrokerCalls, ignoring, topicsAtOnceMax } from './broker-calls.ts';
import type { Progress } from './progress.ts';

export function positionText({ ledgerId, entryId }: Position): string {
  return `${ledgerId}:${entryId}`;
}

/** The part of the compacted view that the log no longer has. */
export function compactedRange({ created, start, isCompacted }: TopicStart): EntryRange {
  return { created, after: origin, upTo: isCompacted ? start : origin, isCompacted: true };
}

/** Reads topics for one backup or export, and keeps them from being trimmed meanwhile. */
export class TopicSource {
  readonly #calls: BrokerCalls;
  readonly #progress: Pick<Progress, 'warn'>;
  readonly #hold = `holds/${randomUUID()}`;
  readonly #held = new Set<string>();
  #renewal: Timer;

  constructor(calls: BrokerCalls, progress: Pick<Progress, 'warn'>) {
    this.#progress = progress;
    this.#calls = calls;
    // If a hold lapses and entries are trimmed, reading them fails.
    const renew = (topic: string): Promise<void> => calls.onTopic('PUT', topic, this.#hold).catch(() => {});
    const renewAll = (): void => {
      this.#renewal = calls.clock.after(holdLeaseMs / 3, renewAll);
      void forEachOf(this.#held, topicsAtOnceMax, renew);
    };
    this.#renewal = calls.clock.after(holdLeaseMs / 3, renewAll);
  }

  async start(topic: string): Promise<TopicStart> {
    await this.#calls.onTopic('PUT', topic, this.#hold);
    this.#held.add(topic);
    const { isLoading, ...start } = await this.#calls.onTopic<TopicStart>('GET', topic, 'start');
    const [load, loaded] = start.restoreId === undefined ? ['an import', 'imported'] : ['a restore', 'restored'];
    if (isLoading) this.#progress.warn(`${load} into ${topic} is unfinished: the copy has only the messages ${loaded} so far`);
    return start;
  }

  /** Read the compacted view first: a later compaction may drop a key's value in favour of one beyond this end. */
  end(topic: string, since?: TransactionMark): Promise<TopicEnd> {
    const query = since === undefined ? '' : `?replayAfter=${positionText(since.replayAfter)}&end=${positionText(since.end)}`;
    return this.#calls.onTopic('GET', topic, `end${query}`);
  }

  /** The idempotency keys of the entries up to a position, in texts of whole lines. */
  async *keys(topic: string, upTo: Position): AsyncGenerator<string> {
    for (let page = ''; ;) {
      const { lines, next } = await this.#calls.onTopic<KeysPage>('GET', topic, `keys?upTo=${positionText(upTo)}${page}`);
      yield* lines.match(/(?:.*\n){1,10000}/g) ?? [];
      if (next === undefined) return;
      page = `&page=${next}`;
    }
  }

  async *pages(topic: string, range: EntryRange, uncommitted: readonly Position[] = []): AsyncGenerator<EntryPage> {
    const { created, upTo, isCompacted } = range;
    const hidden = new Set(uncommitted.map(positionText));
    for (let { after } = range; comparePositions(after, upTo) < 0;) {
      const query = new URLSearchParams({ created, after: positionText(after), upTo: positionText(upTo), isCompacted: String(isCompacted) });
      const page = await this.#calls.bytes('GET', `backup/${topicPath(topic)}/entries?${query}`).catch((error: Error) => {
        if (!error.message.includes(topic)) error.message = `cannot read ${topic}: ${error.message}`;
        throw error;
      });
      const { entries, reached } = decodePage(page);
      yield { reached, entries: hidden.size === 0 ? entries : entries.filter(({ position }) => !hidden.has(positionText(position))) };
      after = reached;
    }
  }

  async release(topic: string): Promise<void> {
    if (this.#held.delete(topic)) await this.#calls.onTopic('DELETE', topic, this.#hold).catch(ignoring(404));
  }

  /** Holds that cannot be released lapse by themselves. */
  async close(): Promise<void> {
    this.#renewal.cancel();
    await forEachOf(this.#held, topicsAtOnceMax, (topic) => this.release(topic)).catch(() => {});
  }
}
