import { paths, type Watch } from '@daybook/metadata';
import { partitionOf, type TopicName } from '@daybook/proto';
import { forEachOf } from '@daybook/runtime';
import { WakeUp, within } from '@daybook/runtime/internal';
import { encodeRecord, readRecord } from '../../cluster/policies/records.ts';
import type { BrokerContext } from '../../common/broker-context.ts';
import type { BrokerCore, PartitionedTopic } from '../../common/contract/broker.ts';
import type { Assignment, GroupCalls, GroupKind, MemberState, Registration } from '../../common/contract/consumer-groups.ts';
import { topicErrors } from '../../common/contract/errors.ts';
import { type Layout, type Segment, type SegmentReport, scalableErrors } from '../../common/contract/scalable-topics.ts';
import { clientLayout } from '../../common/rules/segment-layout.ts';
import type { StoredPartitions } from '../../topics/partitions/partitioned-topics.ts';
import { ConsumerGroup } from './consumer-group.ts';

export interface GroupControllerParts extends BrokerContext {
  readonly broker: Pick<BrokerCore, 'owner'> & { readonly partitionedTopics: StoredPartitions };
  readonly graceMs: number;
  inspect(segment: TopicName): Promise<SegmentReport>;
  /** A consumer has registered. */
  joined(topic: TopicName): void;
}

/** Persisted. */
interface StoredGroup {
  readonly subscription: string;
  readonly kind: GroupKind;
  readonly consumers: readonly string[];
}

/** What a member has been assigned, and the polls that wait for the next version. */
interface Offer {
  readonly version: number;
  readonly assignment: Assignment;
  readonly text: string;
  readonly replaced: AbortController;
}

const membersMax = 1000;
const recordBytesMax = 512 * 1024;
const pollMs = 5000;
const ownerCheckMs = 1000;
/** A seek gives a drained segment a backlog again, so all sealed segments are inspected this often. */
const fullInspectionMs = 5000;
const inspectionMs = { min: 20, max: 500 };

/** Runs the consumer groups of one topic. It ends with its last member, or when this broker no longer owns the topic's name. */
export class GroupController implements GroupCalls {
  readonly #parts: GroupControllerParts;
  readonly #name: TopicName;
  readonly #groups = new Map<string, ConsumerGroup>();
  /** By subscription, then by consumer name. */
  readonly #offers = new Map<string, Map<string, Offer>>();
  readonly #stop = new AbortController();
  readonly #inspector: WakeUp;
  readonly #opened: Promise<void>;
  #layout: Layout = clientLayout(undefined);
  #watch: Watch | undefined;
  #isDeleted = false;
  #offersCount = 0;
  #inspectionDelayMs = inspectionMs.min;
  #fullInspectionAtMs = 0;
  /** Each write expects this version of the record, which fences an earlier controller. */
  #stored: { version: number | undefined; text: string } = { version: undefined, text: '[]' };
  #storing: Promise<void> = Promise.resolve();

  constructor(parts: GroupControllerParts, name: TopicName) {
    this.#parts = parts;
    this.#name = name;
    this.#inspector = new WakeUp(parts.clock, this.#stop.signal);
    this.#opened = this.#open();
    this.#opened.catch(() => this.end());
  }

  get ended(): AbortSignal {
    return this.#stop.signal;
  }

  /** The size of the largest group of stream consumers. */
  get consumersCount(): number {
    return Math.max(0, ...Array.from(this.#groups.values(), ({ kind, names }) => (kind === 'STREAM' ? names.length : 0)));
  }

  async join(body: Registration & { readonly kind: GroupKind }): ReturnType<GroupCalls['join']> {
    const { subscription, consumerName, token, kind } = body;
    await this.#opened;
    this.#assertRunning();
    const nowMs = this.#parts.clock.monoMs();
    const group = this.#groups.get(subscription) ?? new ConsumerGroup(kind, [], nowMs);
    if (group.kind !== kind) return { is: 'busy', why: `The group ${subscription} has ${group.kind} consumers` };
    if (!group.names.includes(consumerName)) this.#checkRoom(body);
    if (!group.join(consumerName, token, nowMs))
      return { is: 'busy', why: `A consumer named ${consumerName} is already connected to ${subscription}` };
    this.#groups.set(subscription, group);
    // A group has offers only after its first inspection. Before it, its consumers would be sent back to drained segments.
    if (!this.#offers.has(subscription)) await this.#inspect(kind === 'STREAM' ? this.#layout.segments : []);
    await this.#store();
    this.#assertRunning();
    if (!this.#offers.has(subscription)) this.#offers.set(subscription, new Map());
    this.#deal();
    this.#inspectSoon();
    this.#parts.joined(this.#name);
    return this.#stateOf(body, -1);
  }

  async poll(body: Registration & { readonly version: number }): Promise<MemberState> {
    const offer = this.#offers.get(body.subscription)?.get(body.consumerName);
    if (this.#stateOf(body, body.version).is === 'unchanged') await this.#parts.clock.sleep(pollMs, offer?.replaced.signal);
    return this.#stateOf(body, body.version);
  }

  async leave({ subscription, consumerName, token, isFinal }: Registration & { readonly isFinal: boolean }): Promise<void> {
    await this.#opened;
    this.#groups.get(subscription)?.leave(consumerName, token, { isFinal, nowMs: this.#parts.clock.monoMs() });
    if (!isFinal) return;
    this.#deal();
    await this.#store();
  }

  end(): void {
    this.#stop.abort();
    this.#watch?.stop();
    for (const offers of this.#offers.values()) for (const { replaced } of offers.values()) replaced.abort();
  }

  #assertRunning(): void {
    if (this.ended.aborted) throw topicErrors.UNAVAILABLE(this.#name.full, 'its controller is moving');
  }

  #checkRoom(newcomer: Registration): void {
    const groups = this.#record();
    const isFull = groups.reduce((sum, { consumers }) => sum + consumers.length, 0) >= membersMax;
    if (isFull || Buffer.byteLength(JSON.stringify([groups, newcomer])) > recordBytesMax)
      throw scalableErrors.INVALID(`a topic has at most ${membersMax} stream and checkpoint consumers, with ${recordBytesMax} bytes of names`);
  }

  #stateOf({ subscription, consumerName, token }: Registration, knownVersion: number): MemberState {
    if (this.#isDeleted) return { is: 'topic-deleted' };
    const offer = this.#offers.get(subscription)?.get(consumerName);
    const isMember = !this.ended.aborted && this.#groups.get(subscription)?.renew(consumerName, token, this.#parts.clock.monoMs());
    if (!isMember || offer === undefined) return { is: 'lost' };
    return offer.version === knownVersion ? { is: 'unchanged' } : { is: 'assigned', version: offer.version, assignment: offer.assignment };
  }

  async #open(): Promise<void> {
    const { broker, store, clock } = this.#parts;
    const [topic, found] = await Promise.all([broker.partitionedTopics.find(this.#name), readRecord(store, paths.consumerGroups(this.#name))]);
    this.#assertRunning();
    const groups = (found?.record.groups ?? []) as StoredGroup[];
    this.#stored = { version: found?.version, text: JSON.stringify(groups) };
    for (const { subscription, kind, consumers } of groups) this.#groups.set(subscription, new ConsumerGroup(kind, consumers, clock.monoMs()));
    this.#layout = clientLayout(topic);
    let exists = false;
    const changed = (now: PartitionedTopic | undefined): void => {
      this.#isDeleted ||= exists && now === undefined;
      if (this.#isDeleted) this.end();
      if (now === undefined) return;
      exists = true;
      const layout = clientLayout(now);
      // The first record may be a cached one.
      if (layout.epoch < this.#layout.epoch) return;
      this.#layout = layout;
      // A seek changes the record when it begins and ends.
      this.#fullInspectionAtMs = 0;
      this.#deal();
      this.#inspectSoon();
    };
    this.#watch = broker.partitionedTopics.follow(this.#name, changed);
    void this.#supervise();
    void this.#watchBacklogs();
  }

  async #supervise(): Promise<void> {
    const { clock, store, broker, graceMs } = this.#parts;
    for (;;) {
      await clock.sleep(ownerCheckMs, this.ended);
      if (this.ended.aborted) return;
      const owner = store.session === 'connected' ? await within(clock, ownerCheckMs, broker.owner(this.#name)).catch(() => undefined) : undefined;
      if (store.session === 'lost' || owner?.isSelf === false) return this.end();
      if ([...this.#groups.values()].filter((group) => group.expire(clock.monoMs(), graceMs)).length > 0) {
        this.#deal();
        this.#store().catch(() => {});
      } else if (this.#groups.size === 0 && this.#stored.version === undefined) return this.end();
    }
  }

  #inspectSoon(): void {
    this.#inspectionDelayMs = inspectionMs.min;
    this.#inspector.call();
  }

  async #watchBacklogs(): Promise<void> {
    const { clock, logger } = this.#parts;
    for (; !this.ended.aborted; await this.#inspector.sleep(this.#inspectionDelayMs)) {
      this.#inspectionDelayMs = Math.min(inspectionMs.max, Math.ceil(1.5 * this.#inspectionDelayMs));
      const streams = [...this.#groups.values()].filter(({ kind }) => kind === 'STREAM');
      const isFull = streams.length > 0 && clock.monoMs() >= this.#fullInspectionAtMs;
      if (isFull) this.#fullInspectionAtMs = clock.monoMs() + fullInspectionMs;
      const segments = isFull ? this.#layout.segments : [...new Set(streams.flatMap((group) => group.assignable(this.#layout)))];
      await this.#inspect(segments).catch((error: unknown) => logger.info({ topic: this.#name.full, error }, 'cannot inspect a sealed segment'));
    }
  }

  /** Updates each group's progress in these segments. A segment without the group's subscription is not drained. */
  #inspect(segments: readonly Segment[]): Promise<void> {
    const sealed = segments.filter(({ state }) => state === 'SEALED');
    return forEachOf(sealed, 16, async ({ segmentId }) => {
      const report = await this.#parts.inspect(partitionOf(this.#name, segmentId)).catch((error: unknown) => {
        // It has been pruned, and is about to leave our layout.
        if (!topicErrors.NOT_FOUND.is(error)) throw error;
      });
      if (report === undefined) return;
      let isChanged = false;
      for (const [subscription, group] of this.#groups) {
        const progress = report.subscriptions.find(({ name }) => name === subscription);
        if (group.observe(segmentId, progress, this.#parts.clock.monoMs())) isChanged = true;
      }
      if (!isChanged) return;
      this.#deal();
      this.#inspectSoon();
    });
  }

  /** Replaces the offers whose assignment has changed, and forgets empty groups. */
  #deal(): void {
    for (const [subscription, offers] of this.#offers) {
      const assignments = this.#groups.get(subscription)?.assignments(this.#layout) ?? new Map<string, Assignment>();
      for (const name of new Set([...offers.keys(), ...assignments.keys()])) {
        const assignment = assignments.get(name);
        const text = JSON.stringify(assignment?.segments);
        if (offers.get(name)?.text === text) continue;
        offers.get(name)?.replaced.abort();
        if (assignment === undefined) offers.delete(name);
        else offers.set(name, { version: this.#offersCount++, assignment, text, replaced: new AbortController() });
      }
      if (offers.size === 0) this.#offers.delete(subscription);
    }
    for (const [subscription, { names }] of this.#groups) if (names.length === 0) this.#groups.delete(subscription);
  }

  #record(): StoredGroup[] {
    return Array.from(this.#groups, ([subscription, { kind, names }]) => ({ subscription, kind, consumers: names }));
  }

  /** A failed write ends the controller, because the record's version is unknown then. */
  #store(): Promise<void> {
    const { store } = this.#parts;
    const path = paths.consumerGroups(this.#name);
    const write = async (): Promise<void> => {
      const groups = this.#record();
      const text = JSON.stringify(groups);
      const { version } = this.#stored;
      if (text === this.#stored.text || this.ended.aborted) return;
      if (groups.length > 0) this.#stored = { text, version: (await store.put(path, encodeRecord({ groups }), version ?? 'absent')).version };
      else {
        await store.delete(path, version ?? 'any');
        this.#stored = { text, version: undefined };
      }
    };
    this.#storing = this.#storing.then(write).catch((cause: unknown) => {
      this.end();
      throw topicErrors.UNAVAILABLE(this.#name.full, 'its consumer groups could not be stored', { cause });
    });
    return this.#storing;
  }
}
