import type { Command, TopicName } from '@daybook/proto';
import { isValidFreeName, partitionOf } from '@daybook/proto';
import { segmentText } from '@daybook/proto/internal';
import { checkSubscriptionName } from '../../cluster/policies/names.ts';
import type { Assignment, MemberState, Registration } from '../../common/contract/consumer-groups.ts';
import { refuseUser } from '../../common/contract/users.ts';
import { bucketRanges, clientLayout } from '../../common/rules/segment-layout.ts';
import { topicWithLayout } from './layout-session.ts';
import { authorized, evictDeadHolders, holdPlace } from './peer.ts';
import { PushedSession } from './pushed-session.ts';
import { Rejection } from './server-errors.ts';

type WireAssignment = Command<'SCALABLE_TOPIC_ASSIGNMENT_UPDATE'>['assignment'];

/** A client does not wait for its 82, so a successor with the same name can arrive first. */
const busyRetryMs = 250;

/** Commands 73 to 75 and 82: a stream or checkpoint consumer of this connection, registered with the topic's controller on any broker. */
export class GroupMember extends PushedSession<Command<'SCALABLE_TOPIC_SUBSCRIBE'>> {
  readonly #registration: Registration = {
    subscription: this.command.subscription,
    consumerName: this.command.consumerName,
    token: `${this.peer.parts.random.u32()}-${this.peer.parts.random.u32()}`,
  };
  /** Set while the controller may know this consumer. */
  #topic: TopicName | undefined;
  #isFinal = false;
  #isPlain = false;
  /** The layout epoch of the latest assignment. */
  #epoch = 0;

  async open(): Promise<void> {
    const { peer } = this;
    const { requestId, topic: text, subscription, consumerName } = this.command;
    checkSubscriptionName(subscription);
    if (!isValidFreeName(consumerName)) throw new Rejection('NotAllowedError', 'A consumer name must not be blank, or longer than 1024 bytes');
    const target = await authorized(peer, 'consumer', text, subscription);
    refuseUser(peer.caller, 'a consumer group');
    const name = target.topic;
    // An ordinary topic is created when the consumer attaches to it.
    this.#isPlain = (await topicWithLayout(peer, name, !name.isScalable)) === undefined;
    const place = JSON.stringify(['group', name.full, subscription, consumerName]);
    await evictDeadHolders(peer, [place]);
    const { version, assignment } = await this.#join(name);
    peer.send('SCALABLE_TOPIC_SUBSCRIBE_RESPONSE', { requestId, assignment: wireAssignment(name, assignment, this.#isPlain) });
    this.keep(holdPlace(peer, place));
    this.#epoch = assignment.epoch;
    this.requires('consumer', target, () => {
      this.#sendUpdate(name, { epoch: this.#epoch, segments: [] });
      this.#isFinal = true;
    });
    void this.#poll(name, version);
  }

  /** Gives its segments to the others at once. */
  unsubscribe(): Promise<void> {
    this.#isFinal = true;
    return this.shutDown();
  }

  /** Closes the session and asks the controller to free the consumer name. Resolves even if that request fails. */
  async shutDown(): Promise<void> {
    const left = this.#leave();
    this.close();
    await left;
  }

  override close(): void {
    super.close();
    void this.#leave();
  }

  /** If the controller cannot be reached, the registration expires. */
  async #leave(): Promise<void> {
    const topic = this.#topic;
    this.#topic = undefined;
    const { groups } = this.peer.parts.broker.scalableTopics;
    if (topic !== undefined) await groups.call(topic, 'leave', { ...this.#registration, isFinal: this.#isFinal }).catch(() => {});
  }

  async #join(name: TopicName): Promise<MemberState & { is: 'assigned' }> {
    const { broker, clock } = this.peer.parts;
    const join = () => broker.scalableTopics.groups.call(name, 'join', { ...this.#registration, kind: this.command.consumerType });
    try {
      let state = await join();
      if (state.is === 'busy') state = await clock.sleep(busyRetryMs).then(join);
      if (state.is === 'busy') throw new Rejection('ConsumerBusy', state.why);
      if (state.is !== 'assigned' || this.closed.aborted) throw new Rejection('ServiceNotReady', 'The consumer was closed while it was registering');
      return state;
    } finally {
      this.#topic = name;
    }
  }

  #sendUpdate(name: TopicName, assignment: Assignment): void {
    const { consumerId } = this.command;
    this.peer.send('SCALABLE_TOPIC_ASSIGNMENT_UPDATE', { consumerId, assignment: wireAssignment(name, assignment, this.#isPlain) });
  }

  /** Registers again if the controller has moved, because a disconnection would interrupt all producers and consumers of the connection. */
  async #nextState(name: TopicName, version: number): Promise<MemberState> {
    const state = await this.peer.parts.broker.scalableTopics.groups.call(name, 'poll', { ...this.#registration, version });
    if (state.is !== 'lost' || this.closed.aborted) return state;
    const topic = await topicWithLayout(this.peer, name, false);
    const isReplaced = (topic === undefined) !== this.#isPlain || clientLayout(topic).epoch < this.#epoch;
    return isReplaced || this.closed.aborted ? state : this.#join(name);
  }

  async #poll(name: TopicName, firstVersion: number): Promise<void> {
    for (let version = firstVersion; !this.closed.aborted;) {
      const state = await this.#nextState(name, version).catch((): MemberState => ({ is: 'lost' }));
      if (state.is === 'assigned') {
        version = state.version;
        this.#epoch = state.assignment.epoch;
        this.push(() => this.#sendUpdate(name, state.assignment));
      } else if (state.is !== 'unchanged') {
        // The client registers again only after its connection has closed.
        if (state.is === 'lost' && !this.closed.aborted) this.peer.disconnect();
        this.close();
      }
    }
  }
}

function wireAssignment(name: TopicName, { epoch, segments }: Assignment, isPlain: boolean): WireAssignment {
  return {
    layoutEpoch: epoch,
    segments: segments.map((segment) => ({
      segmentId: segment.segmentId,
      hashStart: segment.hashRange.start,
      hashEnd: segment.hashRange.end,
      segmentTopic: segment.isLegacy ? (isPlain ? name : partitionOf(name, segment.segmentId)).full : segmentText(name, segment),
      bucketRanges: segment.bucketsCount === undefined ? undefined : bucketRanges(segment.bucketsCount),
    })),
  };
}
