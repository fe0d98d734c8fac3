import { origin } from '@daybook/broker/backup';
import type { Position } from '@daybook/proto';
import { positionText } from '../backup/topic-source.ts';
import { wholeName } from './selection.ts';
import type { Sides } from './sides.ts';
import { inspectLog, later } from './source-log.ts';
import { readSource } from './source-reader.ts';

/** The revision of a topic that has never had policies. */
export const noPolicies = 'none';

/**
 * Tells which topics of a namespace have policies, and when these change, which spares some 50 requests for each other topic.
 * Pulsar keeps the policies in a system topic, keyed by the topic's name.
 */
export class PolicyRevisions {
  readonly #sides: Sides;
  readonly #topic: string;
  readonly #byTopic = new Map<string, string>();
  #reached: Position = origin;
  #isKnown = false;

  constructor(sides: Sides, namespace: string) {
    this.#sides = sides;
    this.#topic = `persistent://${namespace}/__change_events`;
  }

  /** Undefined if the system topic cannot tell. */
  of(topic: string): string | undefined {
    return this.#isKnown ? (this.#byTopic.get(topic) ?? noPolicies) : undefined;
  }

  /** Never rejects. */
  async refresh(): Promise<void> {
    this.#isKnown = this.#sides.source.config.topicLevelPoliciesEnabled === 'true' && (await this.#read().catch(() => false));
  }

  async #read(): Promise<boolean> {
    const sides = this.#sides;
    const topic = this.#topic;
    const log = await inspectLog(sides.source.calls, topic);
    if (log.isAbsent) return false;
    const upTo = later(log.start, log.last);
    for await (const page of readSource(sides, { topic, after: this.#reached, upTo, isCompacted: true }))
      for (const { metadata, position } of page) {
        const [name] = /persistent:\/\/.*/s.exec(metadata.partitionKey ?? '') ?? [];
        if (name === undefined || metadata.messagesInBatch !== undefined) return false;
        this.#byTopic.set(wholeName(name), positionText(position));
      }
    this.#reached = upTo;
    return true;
  }
}
