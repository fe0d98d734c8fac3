import type { TopicName } from '@daybook/proto';
import { partitionOf } from '@daybook/proto';
import { below } from '@daybook/runtime';
import type { SimRandom } from '@daybook/runtime/sim';
import { creepMaxMs } from '../cluster/ownership/testing/creeping-clock.ts';
import { pick } from './life-clients.ts';

const minuteMs = 60_000;

/** The policies that the model understands. Each is drawn by itself, for the namespace and for topics. */
export interface DrawnPolicies {
  retention_policies?: { retentionTimeInMinutes: number; retentionSizeInMB: number } | undefined;
  message_ttl_in_seconds?: number | undefined;
  compaction_threshold?: number | undefined;
}

export function drawPolicies(random: SimRandom): DrawnPolicies {
  return {
    retention_policies: random.chance(0.5) ? { retentionTimeInMinutes: pick(random, [-1, -1, 30, 300]) as number, retentionSizeInMB: -1 } : undefined,
    message_ttl_in_seconds: random.chance(0.25) ? pick(random, [600, 7200]) : undefined,
    compaction_threshold: random.chance(0.15) ? 100 : undefined,
  };
}

/** Namespace policies that must not change which messages are kept. */
export function drawHarmlessPolicies(random: SimRandom): Record<string, unknown> {
  const rate = (field: string): object => (random.chance(0.5) ? { standalone: { [field]: 3 + below(random, 10) } } : {});
  const inactiveTopicDeleteMode = pick(random, ['delete_when_no_subscriptions', 'delete_when_subscriptions_caught_up']);
  return {
    publishMaxMessageRate: rate('publishThrottlingRateInMsg'),
    topicDispatchRate: rate('dispatchThrottlingRateInMsg'),
    subscriptionDispatchRate: rate('dispatchThrottlingRateInMsg'),
    deduplicationEnabled: random.chance(0.3),
    inactive_topic_policies: { deleteWhileInactive: true, maxInactiveDurationSeconds: 60, inactiveTopicDeleteMode },
  };
}

/** A stored message, with the reasons from docs/retention.md for which it must still exist. A lost reason never returns. */
export interface KeptMessage {
  readonly text: string;
  readonly publishedMs: number;
  /** The subscription has to deliver it. */
  isOwed: boolean;
  isRetained: boolean;
  /** The subscription must not deliver it. */
  isAcknowledged: boolean;
}

/** A plain topic, or one partition. */
export interface LogModel {
  readonly name: TopicName;
  readonly messages: KeptMessage[];
}

/** What a topic has to keep. It shares no code with the broker's deletion rules. */
export class KeptTopic {
  readonly name: TopicName;
  readonly isPartitioned: boolean;
  readonly deadLetterTopic: TopicName;
  readonly logs: LogModel[] = [];
  /** The log that each pending dead letter comes from, by text. */
  readonly deadLetters = new Map<string, LogModel>();
  policies: DrawnPolicies = {};

  constructor(name: TopicName, isPartitioned: boolean, deadLetterTopic: TopicName) {
    this.name = name;
    this.isPartitioned = isPartitioned;
    this.deadLetterTopic = deadLetterTopic;
    this.addLog();
  }

  addLog(): void {
    this.logs.push({ name: this.isPartitioned ? partitionOf(this.name, this.logs.length) : this.name, messages: [] });
  }

  /** Drops the reasons that have run out by now. To be called before and after each policy change, and before each check. */
  age(namespace: DrawnPolicies, nowMs: number): void {
    const minutes = (this.policies.retention_policies ?? namespace.retention_policies)?.retentionTimeInMinutes ?? 0;
    const ttlS = this.policies.message_ttl_in_seconds ?? namespace.message_ttl_in_seconds;
    for (const message of this.logs.flatMap(({ messages }) => messages)) {
      const ageMs = nowMs + creepMaxMs - message.publishedMs;
      if (minutes >= 0 && ageMs >= minutes * minuteMs) message.isRetained = false;
      if (ttlS !== undefined && ageMs >= ttlS * 1000) message.isOwed = false;
    }
  }
}
