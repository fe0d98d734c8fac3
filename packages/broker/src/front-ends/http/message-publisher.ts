import type { TopicName } from '@daybook/proto';
import { partitionOf } from '@daybook/proto';
import type { Random } from '@daybook/runtime';
import { DaybookError } from '@daybook/runtime';
import { OneAtATime } from '@daybook/runtime/internal';
import type { PartitionedTopic } from '../../common/contract/broker.ts';
import { topicErrors } from '../../common/contract/errors.ts';
import { routingKeyOf } from '../../common/contract/idempotency.ts';
import type { Layout } from '../../common/contract/scalable-topics.ts';
import type { Caller } from '../../common/contract/topic.ts';
import { ownProducerName } from '../../common/contract/users.ts';
import type { RoutingParameters } from '../routing/partition-router.ts';
import { PartitionRouter } from '../routing/partition-router.ts';
import { RoutedProducer } from '../routing/routed-producer.ts';
import type { RoutesOptions } from '../routing/routes.ts';
import { SegmentedProducer } from '../routing/segmented-producer.ts';
import { findPartitioned, layoutForClient, refuseOnScalable } from '../shared/scalable-for-client.ts';
import type { GivenMessage, GivenMessages } from './given-messages.ts';
import { readMessages, routedFormOf, schemaFor } from './given-messages.ts';
import { type Outcome, Publication } from './publication.ts';

export interface PublishAnswer {
  readonly messagePublishResults: readonly object[];
  readonly schemaVersion: number;
}

type PublisherParts = Omit<RoutesOptions, 'topic'> & { readonly random: Random };

export interface Sender {
  readonly caller: Caller;
  /** Fires, with a text as its reason, when the caller may no longer publish. */
  readonly dismissal: AbortSignal;
}

interface Published {
  readonly outcomes: readonly Outcome[];
  readonly schemaVersion: number;
}

/** How long a request waits for a topic that is changing owners. */
const patienceMs = 5000;

/** Publishes the messages of REST requests, each request with producers of its own. A message that fails concerns no other. */
export class MessagePublisher {
  readonly #parts: PublisherParts;
  /** The requests with one producer name wait here, and not at the owner, which would time them out. */
  readonly #named = new OneAtATime();
  /** For messages without a key: each request begins with another partition. */
  #next = 0;

  constructor(parts: PublisherParts) {
    this.#parts = parts;
  }

  async publish(name: TopicName, body: GivenMessages, sender: Sender): Promise<PublishAnswer> {
    const { caller } = sender;
    const { broker } = this.#parts;
    if (name.partition !== undefined) await refuseOnScalable(broker, name, 'Publishing to one segment');
    const stored = name.partition === undefined ? await findPartitioned(broker, name) : undefined;
    const layout = name.isScalable || stored?.layout !== undefined ? await layoutForClient(broker, name, caller) : undefined;
    const found = layout === undefined ? stored : undefined;
    if (found !== undefined && !found.isDeleting) return answerOf(await this.#spread(name, found, body, sender));
    try {
      return answerOf(await this.#publishTo(name, body, sender, layout));
    } catch (error) {
      // It was made in this very moment, as its namespace wants new topics to be so.
      if (topicErrors.IS_PARTITIONED.is(error) && found === undefined) return this.publish(name, body, sender);
      throw error;
    }
  }

  /** A request attaches only to the partitions that get one of its messages. Those without a key or sequence id go to each in turn. */
  async #spread(name: TopicName, topic: PartitionedTopic, body: GivenMessages, sender: Sender): Promise<Published> {
    const { caller } = sender;
    const router = new PartitionRouter(routingOf(body, caller), { u32: () => 0 }, topic);
    const shares = new Map<number, number[]>();
    for (const [place, message] of body.messages.entries()) {
      const routed = routedFormOf(message, caller);
      const isFree = (routingKeyOf(routed) ?? routed.ownSequenceId) === undefined;
      const index = isFree ? this.#next++ % topic.partitions : (router.routeList([routed], topic.partitions)[0] as number);
      shares.getOrInsertComputed(index, () => []).push(place);
    }
    const all = { outcomes: [] as Outcome[], schemaVersion: -1 };
    const publishing = Array.from(shares, async ([index, places]) => {
      const messages = places.map((place) => body.messages[place] as GivenMessage);
      const { outcomes, schemaVersion } = await this.#publishTo(partitionOf(name, index), { ...body, messages }, sender);
      all.schemaVersion = schemaVersion;
      for (const [at, place] of places.entries()) all.outcomes[place] = outcomes[at] as Outcome;
    });
    await Promise.all(publishing);
    return all;
  }

  /** For a plain topic, a partition, or with its `layout` a scalable topic. */
  #publishTo(topic: TopicName, body: GivenMessages, { caller, dismissal }: Sender, layout?: Layout): Promise<Published> {
    const { broker, clock } = this.#parts;
    const routing = routingOf(body, caller);
    const { producerName } = routing;
    const publish = async (): Promise<Published> => {
      const request = {
        producerName,
        sharesName: producerName !== undefined,
        initialSequenceId: undefined,
        sendTimeoutMs: 0,
        hasSchema: true,
        caller,
      };
      const options = { topic, ...this.#parts };
      const publication = new Publication(options, caller);
      const producer =
        layout === undefined ? new RoutedProducer(options, request, publication) : new SegmentedProducer(options, request, publication, routing);
      const dismiss = (): void => publication.ended({ reason: String(dismissal.reason) });
      dismissal.addEventListener('abort', dismiss);
      if (dismissal.aborted) dismiss();
      try {
        // Only an admitted producer may give the topic a schema.
        await producer.open({ create: true, patienceMs });
        const schema = await schemaFor(broker, topic, body, caller);
        const messages = await readMessages({ clock, owner: topic.tenant }, schema, body.messages);
        return { outcomes: await publication.send(producer, messages), schemaVersion: schema?.version ?? -1 };
      } finally {
        dismissal.removeEventListener('abort', dismiss);
        producer.close(!dismissal.aborted);
      }
    };
    return producerName === undefined ? publish() : this.#named.run(`${topic.full} ${producerName}`, publish);
  }
}

function routingOf({ producerName }: GivenMessages, caller: Caller): RoutingParameters {
  return { producerName: ownProducerName(caller, producerName || undefined), hashingScheme: 'JavaStringHash', isRoundRobin: true };
}

function answerOf({ outcomes, schemaVersion }: Published): PublishAnswer {
  const resultOf = (outcome: Outcome): object => {
    if (!(outcome instanceof Error))
      return { messageId: outcome.messageId, duplicate: outcome.isDuplicate || undefined, errorCode: 0, schemaVersion };
    const isLater = !(outcome instanceof DaybookError) || outcome.retry === 'later';
    return { errorCode: isLater ? 1 : 2, errorMsg: outcome.message, schemaVersion };
  };
  return { messagePublishResults: outcomes.map(resultOf), schemaVersion };
}
