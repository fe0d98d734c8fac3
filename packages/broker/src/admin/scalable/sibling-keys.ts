import { partitionedTopicOf, partitionOf, type TopicName } from '@daybook/proto';
import type { Clock } from '@daybook/runtime';
import type { ClusterCalls } from '../../cluster/calls/cluster-calls.ts';
import type { PartitionedTopic } from '../../common/contract/broker.ts';
import { topicErrors } from '../../common/contract/errors.ts';
import type { FoundKeys, KeySiblings, SiblingAnswer, StoredId } from '../../common/contract/idempotency.ts';
import { partitionIndexes } from '../../common/contract/topic-groups.ts';
import type { StoredPartitions } from '../../topics/partitions/partitioned-topics.ts';

interface Source {
  readonly partitionedTopics: StoredPartitions;
  readonly cluster: ClusterCalls;
}

interface Question {
  readonly partition: number;
  readonly digests: readonly string[];
}

/** The questions of this broker's partitions of one topic that travel together. */
interface Round {
  readonly questions: Question[];
  digestsCount: number;
  readonly answers: Promise<Answers>;
}

interface Answers {
  readonly stored: Map<string, StoredId>;
  /** The partitions that claim each key, ascending. */
  readonly claims: Map<string, number[]>;
}

const digestsPerRoundMax = 10_000;

/**
 * Asks the other partitions or segments of a topic for idempotency keys, because a repeat may be routed to any of them. Partitions that
 * ask in the same turn share one call to each.
 */
export class SiblingKeys {
  readonly #broker: Source;
  readonly #clock: Clock;
  readonly #rounds = new Map<string, Round>();
  readonly #lookups = new Map<string, Set<Promise<void>>>();

  constructor(broker: Source, clock: Clock) {
    this.#broker = broker;
    this.#clock = clock;
  }

  of(partition: TopicName): KeySiblings {
    const name = partitionedTopicOf(partition);
    return {
      ask: (digests) => this.#ask(name, { partition: partition.partition as number, digests }),
      lookingUp: (done) => this.#track(name.full, done),
      lookups: () => (this.#lookups.has(name.full) ? Promise.allSettled([...(this.#lookups.get(name.full) ?? [])]) : undefined),
    };
  }

  #track(topic: string, done: Promise<void>): void {
    const lookups = this.#lookups.get(topic) ?? new Set();
    this.#lookups.set(topic, lookups.add(done));
    const forget = (): void => {
      lookups.delete(done);
      if (lookups.size === 0) this.#lookups.delete(topic);
    };
    done.then(forget, forget);
  }

  async #ask(name: TopicName, question: Question): Promise<SiblingAnswer> {
    const round = this.#roundOf(name);
    round.questions.push(question);
    round.digestsCount += question.digests.length;
    const answers = await round.answers;
    const stored: [string, StoredId][] = [];
    let rival: number | undefined;
    for (const digest of question.digests) {
      const id = answers.stored.get(digest);
      const other = answers.claims.get(digest)?.find((partition) => partition !== question.partition);
      if (id !== undefined) stored.push([digest, id]);
      else if (other !== undefined) rival = Math.min(other, rival ?? other);
    }
    return { stored, rival };
  }

  #roundOf(name: TopicName): Round {
    const open = this.#rounds.get(name.full);
    if (open !== undefined && open.digestsCount < digestsPerRoundMax) return open;
    const questions: Question[] = [];
    const answers = new Promise<void>((resolve) => this.#clock.endOfTurn(resolve)).then(() => {
      if (this.#rounds.get(name.full) === round) this.#rounds.delete(name.full);
      return this.#askAll(name, questions);
    });
    const round: Round = { questions, digestsCount: 0, answers };
    this.#rounds.set(name.full, round);
    return round;
  }

  async #askAll(name: TopicName, questions: readonly Question[]): Promise<Answers> {
    const topic = await this.#topicWith(name, Math.max(...questions.map(({ partition }) => partition)));
    const askersOf = (index: number | undefined): Question[] => questions.filter(({ partition }) => partition !== index);
    const indexes = partitionIndexes(topic).filter((index) => askersOf(index).length > 0);
    const outcomes = await this.#broker.cluster
      .atEach(indexes.map((index) => ({ name: partitionOf(name, index) })))
      .call('findKeys', ({ partition }) => ({ digests: askersOf(partition).flatMap(({ digests }) => digests), partitions: topic.partitions }));
    const answers: Answers = { stored: new Map(), claims: new Map() };
    for (const [at, outcome] of outcomes.entries()) {
      if ('result' in outcome) addAnswer(answers, indexes[at] as number, outcome.result);
      // A segment may have just been pruned.
      else if (!topicErrors.NOT_FOUND.is(outcome.error)) throw outcome.error;
    }
    return answers;
  }

  /** The record that this broker follows may lack a new partition. That is safe, because the first question of that one refreshes it. */
  async #topicWith(name: TopicName, partition: number): Promise<PartitionedTopic> {
    const { partitionedTopics } = this.#broker;
    const recent = await partitionedTopics.recent(name);
    const topic = recent !== undefined && partition < recent.partitions ? recent : await partitionedTopics.find(name);
    if (topic === undefined) throw topicErrors.NOT_FOUND(name.full);
    return topic;
  }
}

function addAnswer({ stored, claims }: Answers, partition: number, found: FoundKeys): void {
  // Release 0.6.0 has copied keys without their ids to the children of a segment.
  for (const [digest, id] of found.stored) if ((stored.get(digest)?.[0] ?? -1) < 0) stored.set(digest, id);
  for (const digest of found.claimed) claims.set(digest, [...(claims.get(digest) ?? []), partition]);
}
