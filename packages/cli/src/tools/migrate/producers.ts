import { setTimeout as sleep } from 'node:timers/promises';
import { forEachOf } from '@daybook/runtime';
import type { BrokerCalls } from '../backup/broker-calls.ts';
import { requestsAtOnceMax } from './selection.ts';
import { statsOf } from './source-log.ts';

/** The number of producers by topic or partition. */
export type ProducerCounts = ReadonlyMap<string, number>;

const pollMs = 250;

/** Leaves out the topics without a producer. */
export async function producerCounts(calls: BrokerCalls, topics: readonly string[]): Promise<ProducerCounts> {
  const counts = new Map<string, number>();
  await forEachOf(topics, requestsAtOnceMax, async (topic) => {
    const { publishers = [] } = await statsOf(calls, topic);
    if (publishers.length > 0) counts.set(topic, publishers.length);
  });
  return counts;
}

/** Waits until the target has as many producers as the source had. Returns a warning for each topic that stays short of them. */
export async function missingProducers(target: BrokerCalls, expected: ProducerCounts, waitMs: number): Promise<string[]> {
  const deadlineMs = performance.now() + waitMs;
  for (let waiting = [...expected.keys()].sort(); ; await sleep(pollMs)) {
    const arrived = await producerCounts(target, waiting);
    waiting = waiting.filter((topic) => (arrived.get(topic) ?? 0) < (expected.get(topic) ?? 0));
    if (waiting.length === 0 || performance.now() >= deadlineMs)
      return waiting.map(
        (topic) => `${topic}: ${arrived.get(topic) ?? 0} of Pulsar's ${expected.get(topic)} producers are on Daybook. Restart any that hang`,
      );
  }
}
