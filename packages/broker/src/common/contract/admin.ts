import type { Position, TopicName } from '@daybook/proto';
import type { Action, NamespaceChange } from './admin-calls.js';
import type { Requester } from './calls.js';
import type { LayoutChange } from './scalable-topics.js';
import type { Topic } from './topic.js';

export interface NewPartitionedTopic {
  readonly partitions: number;
  readonly properties: ReadonlyMap<string, string>;
}

export interface Deletion {
  readonly force: boolean;
  /** Deletes only the incarnation with this tag. Any other rejects with `TOPIC_OTHER_INCARNATION`, or as not found. */
  readonly tag?: string | undefined;
  /** A topic with unconsumed messages rejects with `TOPIC_UNCONSUMED`. */
  readonly ifConsumed?: boolean;
}

/** A deletion at the topic's owner. */
export interface TopicDeletion {
  readonly force: boolean;
  readonly incarnation?: string | undefined;
  /** Runs in the turn that closes the topic, which must be loaded, and throws to keep it. */
  readonly check?: ((topic: Topic) => void) | undefined;
}

/** Operations on whole topics, namespaces and tenants: docs/internals/administration.md. */
export interface Admin {
  /**
   * Applies an action to a plain topic, a partition, or all partitions or segments of a topic. For `terminate`, it resolves
   * with the last position of each.
   */
  apply(name: TopicName, action: Action, requester?: Requester): Promise<(Position | null)[]>;
  /** `convert` makes a partitioned topic scalable. */
  changeLayout(name: TopicName, change: LayoutChange | 'convert', requester?: Requester): Promise<void>;
  /** Scalable if the name says so. Call it at the owner of the name, which may be refusing automatic creation. */
  createPartitioned(name: TopicName, topic: NewPartitionedTopic, requester?: Requester): Promise<void>;
  grow(name: TopicName, partitions: number, requester?: Requester): Promise<void>;
  /** A plain topic or one partition. */
  deleteTopic(name: TopicName, options: Deletion, requester?: Requester): Promise<void>;
  /** `TOPIC_IN_USE` unless forced. */
  deletePartitioned(name: TopicName, options: Deletion, requester?: Requester): Promise<void>;
  /** If forced, with all its topics. After a failure, the remaining topics are intact and the call can be repeated. */
  deleteNamespace(namespaceName: string, options: Deletion, requester?: Requester): Promise<void>;
  /** Every topic is checked first, so a refusal changes nothing. */
  changeNamespace(change: NamespaceChange, requester?: Requester): Promise<void>;
  /** With all its namespaces. */
  deleteTenant(tenant: string, requester?: Requester): Promise<void>;
  /** Identifies the present incarnation of a topic, or of one of its subscriptions. */
  topicTag(name: TopicName, subscription: string | undefined, requester?: Requester): Promise<string>;
  namespaceTag(namespaceName: string): Promise<string>;
  /** False only if the topic is missing, or none of its partitions has ever stored a message. */
  mayHaveMessages(name: TopicName): Promise<boolean>;
  /** The full names of a namespace's non-persistent topics, sorted. */
  liveTopics(namespaceName: string, requester?: Requester): Promise<string[]>;
}
