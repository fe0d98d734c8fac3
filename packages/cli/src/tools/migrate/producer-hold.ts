import { setTimeout as sleep } from 'node:timers/promises';
import { type PulsarConnection, remoteErrors } from '@daybook/broker/internal';
import { topicPath } from '@daybook/client';
import { parseTopicName } from '@daybook/proto';
import { forEachOf } from '@daybook/runtime';
import { within } from '@daybook/runtime/internal';
import { RealClock } from '@daybook/runtime/real';
import type { Sides } from './sides.ts';
import { consumedIn, cursorOf, cutOverAtOnceMax, inspectLog, statsOf, unloadLog } from './source-log.ts';

/** Its connections carry nothing else, so closing them ends the hold. */
const holdLane = 1;
const attemptsMax = 5;
const claimEveryMs = 25;
const claimsMax = 40;
/** The command pauses the producers of no further topic after this time. */
const beginWithinMs = 4000;
/** The time that consumers get to catch up, after Pulsar's failover delay. */
const catchUpMs = 500;
const idleWaitMaxMs = 3000;
const holdMaxMs = 10_000 + idleWaitMaxMs;
const pollMs = 50;

/**
 * Keeps producers off the source's topics until these redirect them. A send that meets the termination can fence the topic, or end
 * its producer for good. The hold is an exclusive producer: Pulsar closes it once the topic redirects, and it ends with the command.
 */
export class ProducerHold {
  readonly #sides: Sides;
  readonly #connections = new Set<PulsarConnection>();
  /** By unloaded topic, the subscriptions and readers that had consumers. */
  readonly #consumed = new Map<string, readonly string[]>();
  readonly #hasTransactions: boolean;
  #timer: NodeJS.Timeout | undefined;

  constructor(sides: Sides) {
    this.#sides = sides;
    this.#hasTransactions = sides.source.config.transactionCoordinatorEnabled === 'true';
  }

  /** Never rejects: a topic that cannot be held, such as one that enforces a schema, is cut over with its producers. */
  async begin(topics: readonly string[]): Promise<void> {
    const deadlineMs = performance.now() + beginWithinMs;
    const isEarly = (): boolean => performance.now() < deadlineMs;
    this.#timer = setTimeout(() => this.end(), holdMaxMs);
    // Transaction buffers that recover at once race for their namespace's snapshots, and the loser waits for 30 s. So one goes first.
    const firsts = new Set(this.#hasTransactions ? new Map(topics.map((topic) => [parseTopicName(topic).namespaceName, topic])).values() : []);
    for (const group of [[...firsts], topics.filter((topic) => !firsts.has(topic))])
      await forEachOf(group, cutOverAtOnceMax, async (topic) => (isEarly() ? this.#hold(topic, isEarly).catch(() => {}) : undefined));
    await this.#waitForIdleCursors();
  }

  end(): void {
    clearTimeout(this.#timer);
    for (const connection of this.#connections) connection.close();
  }

  async #hold(topic: string, isEarly: () => boolean): Promise<void> {
    const { source, client } = this.#sides;
    const before = await statsOf(source.calls, topic);
    // Another exclusive producer would be fenced for good.
    if (before.publishers?.some(({ accessMode }) => accessMode !== 'Shared')) return;
    const connection = await client.connectionFor(topic, holdLane);
    this.#connections.add(connection);
    const consumed = consumedIn(before);
    if (consumed.length > 0) this.#consumed.set(topic, consumed);
    for (let attempt = 1; attempt <= attemptsMax && isEarly(); attempt++) {
      await unloadLog(source.calls, topic);
      if (!(await isOvertaken(connection, topic))) break;
    }
    // Under the mark, Pulsar deletes a subscription without a backlog whose consumers are away.
    for (; isEarly(); await sleep(pollMs)) {
      const back = consumedIn(await statsOf(source.calls, topic));
      if (consumed.every((name) => back.includes(name)) && (await this.#hasRecovered(topic))) return;
    }
  }

  /**
   * Pulsar can deadlock if a subscription without a backlog starts a read during topic termination. A Failover subscription starts
   * its first read when the failover delay ends. A cursor that already waits for the next entry starts no further read.
   */
  async #waitForIdleCursors(): Promise<void> {
    const { calls, config } = this.#sides.source;
    const failoverDelayMs = Number(config.activeConsumerFailoverDelayTimeMillis ?? 0);
    const waitMs = Math.min(failoverDelayMs + catchUpMs, idleWaitMaxMs);
    const deadlineMs = performance.now() + waitMs;
    const polling = forEachOf([...this.#consumed], cutOverAtOnceMax, async ([topic, names]) => {
      for (; performance.now() < deadlineMs; await sleep(pollMs)) {
        const log = await inspectLog(calls, topic).catch(() => undefined);
        if (log !== undefined && names.every((name) => cursorOf(log, name)?.waitingReadOp)) return;
      }
    });
    // A slow response must not use up the hold.
    await within(new RealClock(), waitMs, polling);
  }

  async #hasRecovered(topic: string): Promise<boolean> {
    if (!this.#hasTransactions) return true;
    const path = topicPath(topic).replace('persistent', 'v3/transactions/transactionBufferStats');
    return ['Ready', 'NoSnapshot'].includes((await this.#sides.source.calls.json<{ state: string }>('GET', path)).state);
  }
}

/**
 * Asks for an exclusive producer. True if another producer has come back first. Of the requests that wait for a topic to load, Pulsar
 * serves the newest first, so this asks again until it gets a response.
 */
async function isOvertaken(connection: PulsarConnection, topic: string): Promise<boolean> {
  const claims: Promise<boolean>[] = [];
  do {
    const producerId = connection.attach({ frame: () => {}, closed: () => {} });
    claims.push(
      connection.request('PRODUCER', { topic, producerId, producerAccessMode: 'Exclusive' }).then(
        () => false,
        (error: unknown) => remoteErrors.REFUSED.is(error) && error.cause === 'ProducerFenced',
      ),
    );
  } while (claims.length < claimsMax && (await Promise.race([...claims, sleep(claimEveryMs)])) === undefined);
  return (await Promise.all(claims)).every((isLost) => isLost);
}
