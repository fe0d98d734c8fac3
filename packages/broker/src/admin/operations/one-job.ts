import { ledgerErrors } from '@daybook/ledger';
import { partitionedTopicOf, type TopicName, topicNameOfManagedLedger } from '@daybook/proto';
import { type AnyMessageId, anyMessageIdText, parseAnyMessageId } from '@daybook/proto/browser';
import type { Clock } from '@daybook/runtime';
import type { TopicCalls } from '../../common/contract/admin-calls.ts';
import { type BodyOf, type Requester, type ResultOf, resultsOf, type TopicRef } from '../../common/contract/calls.ts';
import { topicErrors } from '../../common/contract/errors.ts';
import type {
  CancelAnswer,
  JobAddress,
  JobAtPartition,
  JobDetails,
  JobLetter,
  JobRequest,
  JobState,
  LetterRequest,
} from '../../common/contract/jobs.ts';
import type { Layout } from '../../common/contract/scalable-topics.ts';
import { defaultDeadLetterTopic } from '../../common/payloads/letter-format.ts';
import { ownerOfLedger } from '../../storage/chain/next-ledger.ts';
import { positionText } from '../../storage/managed-ledger-api.ts';
import type { BrokerServices } from './admin-parts.ts';
import { letterTopicParts } from './letter-topic-parts.ts';

export interface OneJobParts {
  readonly broker: BrokerServices;
  readonly clock: Clock;
  readonly requester: Requester;
  readonly topic: TopicName;
  /** Its partitions or segments, or the topic itself. */
  readonly parts: readonly TopicRef[];
  /** Of a scalable topic. */
  readonly layout: Layout | undefined;
  readonly subscription: string;
  /** How long a call waits for a topic that is changing owners, and for a redrive. */
  readonly patienceMs: number;
}

interface Located {
  readonly job: JobDetails;
  readonly letterTopics: readonly string[];
  /** Set if the job was not open, and has a letter. */
  readonly letter?: (JobLetter & { readonly part: TopicRef }) | undefined;
}

/** A job can move between its topic and a dead-letter topic while they are searched. */
const searchesMax = 5;
const redriveCheckMs = 20;

/** Finds a job by its original id, in its topic and in the dead-letter topics: docs/internals/jobs.md#one-job. */
export class OneJob {
  readonly #parts: OneJobParts;
  readonly #given: string;
  #id: AnyMessageId;

  /** `given` is the text of `id`. */
  constructor(parts: OneJobParts, id: AnyMessageId, given: string) {
    this.#parts = parts;
    this.#given = given;
    this.#id = id;
  }

  async describe(): Promise<JobDetails> {
    return (await this.#locate('describe')).job;
  }

  /** Every step is durable, and a repeated call completes the rest. */
  async cancel(): Promise<CancelAnswer> {
    const { broker, layout, subscription } = this.#parts;
    if (!broker.features.supports('jobIds')) return this.#acknowledge();
    const { job, letterTopics, letter } = await this.#locate('cancel');
    const { id, state } = job;
    if (state === 'finished') {
      if (letter !== undefined) await this.#letters(letterTopics, 'withhold');
      return state;
    }
    // From here on, a redrive delivers nothing, whichever segment it chooses.
    const mayReturn = letter !== undefined || (layout !== undefined && state !== 'cancelled' && letterTopics.length > 0);
    const running = mayReturn ? await this.#ask(this.#queue, 'forbidJob', { subscription, id, isDead: letter?.job.state === 'dead' }) : [];
    await this.#letters(letterTopics, 'cancel');
    return running.includes(true) ? 'running' : (state as CancelAnswer);
  }

  /** `checkRedrive` rejects unless the caller may redrive that topic. */
  async run(checkRedrive: (topic: TopicName) => Promise<void>): Promise<JobState> {
    const { clock, patienceMs } = this.#parts;
    let { job, letter } = await this.#locate('run');
    for (const untilMs = clock.monoMs() + patienceMs; job.state === 'dead' && letter === undefined; { job, letter } = await this.#locate('run')) {
      if (clock.monoMs() >= untilMs) throw topicErrors.NOT_REDRIVEN(job.id, 'its letter has not reached the dead-letter topic yet');
      await clock.sleep(redriveCheckMs);
    }
    if (job.state !== 'dead' || letter === undefined) return job.state;
    await checkRedrive(partitionedTopicOf(letter.part.name));
    await this.#redrive(letter.part, positionText(letter.position), job.id);
    return job.state;
  }

  get #address(): JobAddress {
    const { ledgerId, entryId, batchIndex } = this.#id;
    return { subscription: this.#parts.subscription, position: { ledgerId, entryId }, batchIndex };
  }

  /** Ledger ids are unique, so every partition can be asked for an id that does not name its own. */
  get #home(): readonly TopicRef[] {
    const named = this.#parts.parts.filter(({ name }) => name.partition === this.#id.partition);
    return named.length > 0 ? named : this.#parts.parts;
  }

  /** A redrive returns a job to its partition, but to any segment. */
  get #queue(): readonly TopicRef[] {
    return this.#parts.layout === undefined ? this.#home : this.#parts.parts;
  }

  async #locate(action: JobRequest['action']): Promise<Located> {
    const { broker, topic, subscription } = this.#parts;
    const refusal = broker.features.refusal('jobIds');
    if (refusal !== undefined) throw refusal;
    let before: number | undefined;
    for (let count = 0; count < searchesMax; count++) {
      const answers = await this.#inQueue(action);
      const jobs = answers.flatMap(({ job }) => job ?? []);
      const used = [...new Set(answers.flatMap(({ letterTopics }) => letterTopics))];
      const open = jobs.find(({ state }) => state === 'running') ?? jobs.find(isOpen);
      if (open !== undefined) return { job: open, letterTopics: used };
      // Earlier releases did not note the topics.
      const found = await this.#closed(answers, [...new Set([...used, defaultDeadLetterTopic(topic, subscription)])], action);
      // A redrive stores the job before it releases the letter, so a second search finds what the first has missed.
      if (found.job.state !== 'finished' || found.letter === undefined || copiesIn(answers) === before) return found;
      before = copiesIn(answers);
    }
    throw topicErrors.UNAVAILABLE(topic.full, 'the job keeps moving');
  }

  /** A job that is open in no partition. */
  async #closed(answers: readonly JobAtPartition[], letterTopics: readonly string[], action: JobRequest['action']): Promise<Located> {
    const letters = await this.#letters(letterTopics, action === 'describe' ? action : 'find');
    const letter = letters.find(({ job }) => job.state === 'cancelled') ?? letters.find(({ job }) => job.state === 'dead') ?? letters[0];
    const state = answers.some(({ isCancelled }) => isCancelled) ? 'cancelled' : (letter?.job.state ?? 'finished');
    const known = answers.find(({ job }) => job !== undefined)?.job ?? letter?.job;
    if (known === undefined && state === 'finished') await this.#checkOwn(answers);
    return { job: { ...(state === 'dead' && letter?.job), ...(known ?? { id: this.#given }), state }, letterTopics, letter };
  }

  async #inQueue(action: JobRequest['action'], { isRedirected = false } = {}): Promise<JobAtPartition[]> {
    const home = this.#home;
    const answers = await this.#ask(home, 'job', { ...this.#address, action });
    const redriven = isRedirected ? undefined : parseAnyMessageId(answers.find(({ redrivenId }) => redrivenId)?.redrivenId ?? '');
    if (redriven !== undefined) {
      this.#id = redriven;
      return this.#inQueue(action, { isRedirected: true });
    }
    const others = answers.some(({ job }) => isOpen(job)) ? [] : this.#queue.filter((part) => !home.includes(part));
    return [...answers, ...(await this.#ask(others, 'job', { ...this.#address, action, isAway: true }))];
  }

  async #letters(topics: readonly string[], action: LetterRequest['action']): Promise<NonNullable<Located['letter']>[]> {
    const { broker, requester, patienceMs, topic } = this.#parts;
    const request = { ...this.#address, queue: partitionedTopicOf(topic).full, action };
    const parts = (await Promise.all(topics.map((full) => letterTopicParts(broker, full)))).flat();
    const outcomes = await broker.cluster.atEach(parts, requester, { patienceMs }).call('jobLetter', () => request);
    const isGone = (error: unknown): boolean => topicErrors.NOT_FOUND.is(error) || topicErrors.NAMESPACE_NOT_FOUND.is(error);
    const letters = resultsOf(outcomes.map((outcome) => ('error' in outcome && isGone(outcome.error) ? { result: null } : outcome)));
    return letters.flatMap((letter, at) => (letter === null ? [] : { ...letter, part: parts[at] as TopicRef }));
  }

  /** Waits for another redrive of that topic, and then for this one. */
  async #redrive(part: TopicRef, letter: string, id: string): Promise<void> {
    const { broker, clock, requester, patienceMs } = this.#parts;
    const owner = broker.cluster.at(part, requester, { patienceMs });
    const untilMs = clock.monoMs() + patienceMs;
    const isOver = async (): Promise<boolean> => {
      while ((await owner.call('topic', 'redrive', { change: undefined })).status === 'RUNNING') {
        if (clock.monoMs() >= untilMs) return false;
        await clock.sleep(redriveCheckMs);
      }
      return true;
    };
    for (;;) {
      try {
        await owner.call('topic', 'redrive', { change: { messageIds: [letter], mayLeaveTenant: false } });
        break;
      } catch (error) {
        if (!topicErrors.REDRIVE_RUNNING.is(error) || !(await isOver())) throw error;
      }
    }
    // A redrive that takes longer continues by itself.
    if (!(await isOver())) return;
    const { skipped, lastError } = await owner.call('topic', 'redrive', { change: undefined });
    if (skipped > 0) throw topicErrors.NOT_REDRIVEN(id, lastError);
  }

  async #acknowledge(): Promise<CancelAnswer> {
    const states = await this.#ask(this.#home, 'cancelJob', this.#address);
    const state = states.find((one) => one === 'waiting' || one === 'running');
    if (state === undefined && !states.includes('finished') && !this.#isOfPrunedSegment) throw this.#foreign();
    return state ?? 'finished';
  }

  /** Nothing of the job is stored. Rejects unless the topic may have issued its id. */
  async #checkOwn(answers: readonly JobAtPartition[]): Promise<void> {
    const { broker, topic, layout } = this.#parts;
    if (answers.some(({ place }) => place === 'stored')) return;
    if (!answers.some(({ place }) => place === 'trimmed') && !this.#isOfPrunedSegment) throw this.#foreign();
    if (answers.some(({ isRestored }) => isRestored)) return;
    const metadata = await broker
      .ledgerMetadata(this.#id.ledgerId)
      .catch((error: unknown) => (ledgerErrors.NOT_FOUND.is(error) ? undefined : Promise.reject(error)));
    if (metadata === undefined) return;
    const { name = '', cursor } = ownerOfLedger(metadata) ?? {};
    const owner = cursor === undefined ? topicNameOfManagedLedger(name) : undefined;
    const isOwn = owner !== undefined && partitionedTopicOf(owner).full === partitionedTopicOf(topic).full;
    if (!isOwn || (layout === undefined && (this.#id.partition ?? owner.partition) !== owner.partition)) throw this.#foreign();
  }

  /** Only a segment without messages is pruned. The id of a REST publish has its segment in place of a batch index. */
  get #isOfPrunedSegment(): boolean {
    const { layout } = this.#parts;
    const { batchIndex, partition = batchIndex } = this.#id;
    const present = [...(layout?.segments ?? []), ...(layout?.pending?.children ?? [])];
    return partition >= 0 && partition < (layout?.nextSegmentId ?? 0) && !present.some(({ segmentId }) => segmentId === partition);
  }

  #foreign(): Error {
    return topicErrors.FOREIGN_MESSAGE_ID(anyMessageIdText(this.#id), this.#parts.topic.full);
  }

  /** A partition that lacks the subscription is left out, unless all of them do. */
  async #ask<N extends keyof TopicCalls>(parts: readonly TopicRef[], name: N, body: BodyOf<TopicCalls[N]>): Promise<ResultOf<TopicCalls[N]>[]> {
    const { broker, requester, patienceMs } = this.#parts;
    const outcomes = await broker.cluster.atEach(parts, requester, { patienceMs }).call(name, () => body);
    const concerned = outcomes.filter((outcome) => !('error' in outcome && topicErrors.SUBSCRIPTION_NOT_FOUND.is(outcome.error)));
    return resultsOf(concerned.length > 0 ? concerned : outcomes);
  }
}

function isOpen(job: JobDetails | undefined): boolean {
  return job !== undefined && job.state !== 'finished' && job.state !== 'cancelled';
}

function copiesIn(answers: readonly JobAtPartition[]): number {
  return answers.reduce((sum, { copiesCount }) => sum + copiesCount, 0);
}
