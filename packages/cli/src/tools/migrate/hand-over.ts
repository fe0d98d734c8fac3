import { setTimeout as sleep } from 'node:timers/promises';
import { topicPath } from '@daybook/client';
import { forEachOf } from '@daybook/runtime';
import { cliErrors } from '../../common/errors.ts';
import { ignoring } from '../backup/broker-calls.ts';
import { unprovenBacklogs } from './backlogs.ts';
import type { LogCopy } from './log-copy.ts';
import { ProducerHold } from './producer-hold.ts';
import { isLockedOut, type Redirect } from './redirect.ts';
import type { Sides } from './sides.ts';
import { consumedIn, cutOverAtOnceMax, inspectLog, statsOf, unloadLog } from './source-log.ts';

export interface HandOverParts {
  readonly sides: Sides;
  readonly redirect: Redirect;
}

const pollMs = 200;
/** Pulsar's check of its topics runs a little late. */
const checkSlackMs = 200;
/** A later check is not waited for. */
const checkWaitMaxMs = 2000;
/** Clients retry for the first time after 100 ms, and the command notices a termination late. */
const retrySlackMs = 500;
const leaveWaitMaxMs = 10_000;

/**
 * Moves the clients off the source's terminated topics. Pulsar redirects a client that asks for an unloaded topic on a thread of
 * its executor, which then waits for the same executor. As many such clients as there are threads stop the broker for 30 s.
 * So a topic is unloaded only without the mark, or after its clients have left.
 */
export class HandOver {
  readonly #parts: HandOverParts;
  /** Since when each topic has refused producers. */
  readonly #refusingMs = new Map<string, number>();
  /** Since when each topic has redirected them. After a reload, that takes Pulsar's next check. */
  readonly #redirectingMs = new Map<string, number>();
  readonly #reloaded = new Set<LogCopy>();
  readonly #released = new Set<LogCopy>();

  constructor(parts: HandOverParts) {
    this.#parts = parts;
  }

  /** Runs `cutOver` while the producers of these topics are kept off the source, unless they would wait long for its check. */
  async holding(topics: readonly string[], cutOver: () => Promise<void>): Promise<void> {
    const { sides, redirect } = this.#parts;
    if (redirect.checkSeconds * 1000 > checkWaitMaxMs) return cutOver();
    for (const topic of topics) this.#refusingMs.set(topic, performance.now());
    const hold = new ProducerHold(sides);
    await hold.begin(topics);
    await cutOver().finally(() => hold.end());
  }

  noteTerminated({ topic }: LogCopy): void {
    for (const times of [this.#refusingMs, this.#redirectingMs]) if (!times.has(topic)) times.set(topic, performance.now());
  }

  /** The first check of a reloaded topic runs on the executor too, so it should find no consumer to redirect. */
  mayOpen({ topic }: LogCopy): boolean {
    return performance.now() >= (this.#redirectingMs.get(topic) ?? 0);
  }

  /** Has the source load topics again that it has unloaded, or left fenced by a write that was in flight at the termination. */
  async reload(namespace: string, topics: readonly LogCopy[]): Promise<void> {
    const { sides, redirect } = this.#parts;
    const { calls } = sides.source;
    const reload = async (one: LogCopy): Promise<void> => {
      await unloadLog(calls, one.topic);
      // The mark also closes a reader that has no backlog.
      if (!this.#reloaded.has(one)) await inspectLog(calls, one.topic);
      else await (one.isOpen ? one.checkSource(true) : one.follow(true));
      this.#reloaded.add(one);
    };
    for (const one of topics) this.noteTerminated(one);
    // The next round meets a failure again, and reports it.
    await redirect.lifted(namespace, () => forEachOf(topics, cutOverAtOnceMax, (one) => reload(one).catch(() => {})));
    const checkMs = redirect.checkSeconds * 1000;
    for (const { topic } of topics) this.#redirectingMs.set(topic, performance.now() + (checkMs > checkWaitMaxMs ? 0 : checkMs + checkSlackMs));
    // Clients may have reloaded released topics while the mark was lifted.
    for (const one of this.#released) if (one.namespace === namespace) this.#released.delete(one);
  }

  /**
   * Pulsar redirects consumers that have no backlog, so this clears the backlogs that the target provably holds. It throws if others
   * remain: their consumers drain them on the source. False if no consumer is connected.
   */
  async redirectConsumers({ topic }: LogCopy): Promise<boolean> {
    const { sides } = this.#parts;
    const stats = await statsOf(sides.source.calls, topic);
    const unproven = await unprovenBacklogs(sides, topic, stats);
    const names = consumedIn(stats).filter((name) => !unproven.includes(name));
    await forEachOf(names, cutOverAtOnceMax, (name) =>
      sides.source.calls.json('POST', `${topicPath(topic)}/subscription/${encodeURIComponent(name)}/skip_all`).catch(ignoring(404)),
    );
    if (unproven.length > 0)
      throw cliErrors.NOT_DONE(
        `subscription ${unproven[0]} of ${topic} has a backlog on Pulsar that it lacks on Daybook. Consume it on Pulsar, and run the command again`,
      );
    return names.length > 0;
  }

  isReleased(copy: LogCopy): boolean {
    return this.#released.has(copy);
  }

  /** Unloads a final topic once its clients have left, or the time for that has passed. Pulsar then redirects every later client. */
  async release(copy: LogCopy, sinceMs: number): Promise<void> {
    try {
      this.noteTerminated(copy);
      while (((await this.redirectConsumers(copy)) || performance.now() < this.#retriedMs(copy)) && performance.now() < sinceMs + leaveWaitMaxMs)
        await sleep(pollMs);
      await unloadLog(this.#parts.sides.source.calls, copy.topic);
    } catch (error) {
      if (!isLockedOut(error)) throw error;
    }
    this.#released.add(copy);
  }

  /** Pulsar does not list the producers that it has refused. They double their delays, so all of them have asked again by then. */
  #retriedMs({ topic }: LogCopy): number {
    return 2 * (this.#redirectingMs.get(topic) as number) - (this.#refusingMs.get(topic) as number) + retrySlackMs;
  }
}
