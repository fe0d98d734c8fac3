import type { Watch } from '@daybook/metadata';
import { type EntryId, type LedgerId, MessageEncoder, noEntry, partitionOf } from '@daybook/proto';
import { DaybookError, forEachOf, type Random, type Timer } from '@daybook/runtime';
import { topicErrors } from '../../common/contract/errors.ts';
import { routingKeyOf } from '../../common/contract/idempotency.ts';
import type { MessageFacts } from '../../common/contract/topic.ts';
import { factsIn } from '../../common/payloads/message-facts.ts';
import { activeSegments, isConverting } from '../../common/rules/segment-layout.ts';
import { LocalProducer } from './local-producer.ts';
import type { RoutingParameters } from './partition-router.ts';
import { type Partition, type ProducerClient, RoutedProducer } from './routed-producer.ts';
import type { Opening, RoutesOptions } from './routes.ts';
import { SegmentRouter, sequenceBlockSize } from './segment-router.ts';
import { type Ending, type ProducerRequest, topicDeleted } from './topic-owner.ts';

interface Publish<Tag> {
  readonly tag: Tag;
  /** The order of publishing. */
  readonly serial: number;
  readonly bytes: number;
  /** Our own copy, except during a call that refuses at once. */
  entry: Uint8Array | undefined;
}

/** The producer on one active segment. */
interface Member<Tag> {
  readonly producer: RoutedProducer<Publish<Tag>>;
  inFlightCount: number;
  /** It could not attach again, which is in order if its segment turns out to be sealed. */
  ending: Ending | undefined;
}

/** How long a producer waits for the layout after its segment has been sealed. */
const patienceMs = 30_000;
const retryMs = 100;
const attachingAtOnceMax = 32;

/**
 * A producer on a scalable topic. It looks like one on a plain topic, and routes each entry, whose messages share a key.
 * Entries that a sealed segment refuses are published again to its children, in their order and before anything newer.
 */
export class SegmentedProducer<Tag> implements Partition<Tag> {
  readonly partitionsCount = 1;
  encoder!: MessageEncoder;
  producerName = '';
  readonly #options: RoutesOptions;
  readonly #client: ProducerClient<Tag>;
  readonly #router: SegmentRouter;
  readonly #members = new Map<number, Member<Tag>>();
  #request: ProducerRequest;
  #refused: Publish<Tag>[] = [];
  #watch: Watch | undefined;
  #deadline: Timer | undefined;
  readonly #waiters: (() => void)[] = [];
  #changesCount = 0;
  #nextSerial = 0;
  /** Undefined until the first message. */
  #lastSequenceId: bigint | undefined;
  /** Of an exclusive producer, once it has access. */
  #epoch: number | undefined;
  #isAdmitted = false;
  #isTerminated = false;
  /** An entry may wait for its idempotency key or transaction, and later ones then wait behind it. */
  #mayWaitForAdmission = false;
  /** Higher sequence ids are new in every segment. */
  #knownSequenceIdMax = -1n;
  #isRefreshing = true;
  #isChanged = false;
  #isSwitching = false;
  #isClosed = false;

  constructor(
    options: RoutesOptions & { readonly random: Pick<Random, 'u32'> },
    request: ProducerRequest,
    client: ProducerClient<Tag>,
    routing: RoutingParameters,
  ) {
    this.#options = options;
    this.#request = request;
    this.#client = client;
    this.#router = new SegmentRouter(options.broker, options.topic, routing, options.random.u32());
  }

  async open(how: Opening): Promise<undefined> {
    const { broker, topic, clock } = this.#options;
    this.#watch = broker.partitionedTopics.watch(topic, () => this.#changed());
    try {
      // Such a client waits with an open socket.
      if (this.#request.accessMode === 'WaitForExclusive') {
        this.#isSwitching = true;
        this.#isChanged = true;
      } else
        for (const deadlineMs = clock.monoMs() + how.patienceMs; !(await this.#follow(how)); await clock.sleep(retryMs))
          if (clock.monoMs() > deadlineMs || how.isOver?.()) throw topicErrors.UNAVAILABLE(topic.full, 'a split or merge has not finished');
    } catch (error) {
      this.close();
      throw error;
    }
    void this.#refresh();
    return undefined;
  }

  get isReady(): boolean {
    if (this.#isSwitching || this.#refused.length > 0) return false;
    for (const { producer, ending } of this.#members.values()) if (ending !== undefined || !producer.isReady) return false;
    return true;
  }

  partition(): Partition<Tag> {
    return this;
  }

  get producer(): this {
    return this;
  }

  get batchBytesMax(): number {
    let bytes = Number.POSITIVE_INFINITY;
    for (const { producer } of this.#members.values()) bytes = Math.min(bytes, producer.partition(0).producer.batchBytesMax);
    return bytes;
  }

  nextSequenceId(own = (this.#lastSequenceId ?? this.#request.initialSequenceId ?? this.#knownSequenceIdMax) + 1n): bigint {
    this.#lastSequenceId = own;
    return own;
  }

  /** Also true at the start of a block of sequence ids: such a message travels alone, so that no entry spans two blocks. */
  isDuplicate(sequenceId: bigint): boolean {
    return sequenceId <= this.#knownSequenceIdMax || sequenceId % sequenceBlockSize === 0n;
  }

  mayShareEntry(first: bigint, count: number): boolean {
    return first / sequenceBlockSize === (first + BigInt(count - 1)) / sequenceBlockSize;
  }

  publish(entry: Uint8Array, facts: MessageFacts, tag: Tag, bytes: number): void {
    const highest = facts.highestSequenceId ?? facts.sequenceId;
    if (highest > this.#knownSequenceIdMax) this.#knownSequenceIdMax = highest;
    this.#route(entry, facts, { tag, serial: this.#nextSerial++, bytes, entry: undefined });
  }

  close(isClean = true): void {
    this.#isClosed = true;
    this.#watch?.stop();
    this.#deadline?.cancel();
    for (const { producer } of this.#members.values()) producer.close(isClean);
    this.#wake();
  }

  #route(entry: Uint8Array, facts: MessageFacts, publish: Publish<Tag>): void {
    if (this.#isClosed) return;
    const router = this.#router;
    const hash = router.hashOf(routingKeyOf(facts), facts.sequenceId);
    const segmentId = router.segmentIdOf(hash);
    const hasIdempotencyKey = facts.idempotencyDigest !== undefined;
    if (!hasIdempotencyKey && router.isInSealedSegment(hash, facts.partitionKey, facts.highestSequenceId ?? facts.sequenceId)) {
      this.#client.stored(publish.tag, -1 as LedgerId, noEntry, segmentId);
      return;
    }
    const member = this.#members.get(segmentId) as Member<Tag>;
    const { producer } = member.producer.partition(0);
    // A segment of this broker refuses during the call, so the common case needs no copy.
    this.#mayWaitForAdmission ||= hasIdempotencyKey || facts.transactionMostBits !== undefined;
    const isAnsweredLate = !(producer instanceof LocalProducer) || this.#mayWaitForAdmission;
    publish.entry = isAnsweredLate ? Buffer.from(entry) : entry;
    member.inFlightCount++;
    producer.publish(entry, facts, publish, publish.bytes);
    if (!isAnsweredLate) publish.entry = this.#refused.at(-1) === publish ? Buffer.from(entry) : undefined;
  }

  #changed(): void {
    this.#isChanged = true;
    this.#changesCount++;
    this.#wake();
    if (!this.#isRefreshing) void this.#refresh();
  }

  async #refresh(): Promise<void> {
    const { clock, topic } = this.#options;
    this.#isRefreshing = true;
    while (this.#isChanged && !this.#isClosed) {
      this.#isChanged = false;
      try {
        if (await this.#follow({ create: false, patienceMs })) continue;
      } catch (error) {
        if (topicErrors.NOT_FOUND.is(error)) {
          this.#end(topicDeleted(topic));
          return;
        }
        if (topicErrors.PRODUCER_FENCED.is(error)) {
          this.#end({ kind: 'fenced', reason: (error as Error).message });
          return;
        }
        // Without a change, the segments go on serving while the metadata cannot be read.
        if (this.#isSwitching || !(error instanceof DaybookError)) {
          this.#end({ kind: 'serviceRestart', reason: (error as Error).message });
          return;
        }
      }
      this.#isChanged = true;
      await clock.sleep(retryMs);
    }
    this.#isRefreshing = false;
  }

  /** Attaches to the active segments of the stored layout. False if one of them is already being sealed. */
  async #follow(how: Opening): Promise<boolean> {
    const layout = await this.#options.broker.scalableTopics.layoutOf(this.#options.topic);
    if (isConverting(layout)) return false;
    const wanted = activeSegments(layout).map(({ segmentId }) => segmentId);
    if (layout.isTerminated) return this.#terminated(wanted);
    const leaving = [...this.#members].filter(([id]) => !wanted.includes(id));
    const missing = wanted.filter((id) => !this.#members.has(id));
    this.#isSwitching ||= missing.length > 0;
    for (const [id, { ending }] of this.#members)
      if (ending !== undefined && wanted.includes(id) && !layout.pending?.parentIds.includes(id)) this.#end(ending);
    if (!this.#isSwitching || this.#isClosed) return true;
    if (this.#isAdmitted || this.#request.accessMode !== 'WaitForExclusive') this.#startDeadline();
    await this.#until(() => leaving.every(([, { inFlightCount }]) => inFlightCount === 0));
    for (const [id, { producer }] of leaving) if (this.#members.delete(id)) producer.close();
    const outcomes = await Promise.allSettled([this.#attachAll(missing, wanted[0], how), this.#router.follow(layout)]);
    const failure = outcomes.find((outcome) => outcome.status === 'rejected');
    if (failure !== undefined) return topicErrors.TERMINATED.is(failure.reason) ? false : Promise.reject(failure.reason);
    // A producer that has moved meanwhile cannot take the refused entries yet.
    if (this.#isClosed || [...this.#members.values()].some(({ producer }) => !producer.isAttached)) return false;
    if (this.#router.sealedSequenceIdMax > this.#knownSequenceIdMax) this.#knownSequenceIdMax = this.#router.sealedSequenceIdMax;
    this.#isSwitching = false;
    this.#isAdmitted = true;
    this.#deadline?.cancel();
    this.#deadline = undefined;
    for (const publish of this.#refused.splice(0).sort((a, b) => a.serial - b.serial))
      this.#route(publish.entry as Uint8Array, factsIn(publish.entry as Uint8Array), publish);
    this.#client.resume();
    return true;
  }

  /** The refused entries have nowhere to go. */
  #terminated(activeIds: readonly number[]): true {
    const error = topicErrors.TERMINATED(this.#options.topic.full);
    if (activeIds.some((id) => !this.#members.has(id))) throw error;
    this.#isTerminated = true;
    this.#deadline?.cancel();
    for (const { tag } of this.#refused.splice(0).sort((a, b) => a.serial - b.serial)) this.#client.failed(tag, error);
    for (const { ending } of this.#members.values()) if (ending !== undefined) this.#end(ending);
    this.#client.resume();
    return true;
  }

  async #until(isDone: () => boolean): Promise<void> {
    while (!this.#isClosed && !isDone()) await new Promise<void>((resolve) => this.#waiters.push(resolve));
  }

  #wake(): void {
    if (this.#waiters.length > 0) for (const resolve of this.#waiters.splice(0)) resolve();
  }

  /** The first active segment names a producer that has no name, and is the lock of exclusive producers. */
  async #attachAll(segmentIds: readonly number[], firstId: number | undefined, how: Opening): Promise<void> {
    const isFirstAlone = segmentIds[0] === firstId && (this.producerName === '' || (this.#request.accessMode ?? 'Shared') !== 'Shared');
    if (isFirstAlone) await this.#attach(firstId as number, how, { isLock: true });
    const rest = segmentIds.slice(Number(isFirstAlone));
    const failures: unknown[] = [];
    await forEachOf(rest, attachingAtOnceMax, (id) => this.#attach(id, how, { isLock: false }).catch((error: unknown) => void failures.push(error)));
    if (failures.length > 0) throw failures[0];
  }

  async #attach(segmentId: number, how: Opening, { isLock }: { isLock: boolean }): Promise<void> {
    const topic = partitionOf(this.#options.topic, segmentId);
    const request = {
      ...this.#request,
      initialSequenceId: undefined,
      isAdmitted: this.#isAdmitted,
      topicEpoch: isLock ? (this.#epoch ?? this.#client.previousEpoch?.(0)) : undefined,
    };
    const member: Member<Tag> = {
      producer: new RoutedProducer(
        { ...this.#options, topic, spread: undefined },
        request,
        this.#clientFor(() => member),
      ),
      inFlightCount: 0,
      ending: undefined,
    };
    await member.producer.open(how);
    await this.#untilGranted(segmentId, member);
    if (this.#isClosed) {
      member.producer.close();
      return;
    }
    this.#members.set(segmentId, member);
    const partition = member.producer.partition(0);
    if (isLock && partition.producer.topicEpoch !== this.#epoch) {
      this.#epoch = partition.producer.topicEpoch;
      this.#client.attached?.([this.#epoch]);
    }
    const known = partition.nextSequenceId() - 1n;
    if (known > this.#knownSequenceIdMax) this.#knownSequenceIdMax = known;
    if (this.producerName !== '') return;
    this.producerName = partition.producer.producerName;
    this.encoder = new MessageEncoder(this.producerName);
    this.#request = { ...this.#request, producerName: this.producerName };
  }

  /** A producer may wait for exclusive access for longer than its segment lives. It then rejects with `TOPIC_TERMINATED`. */
  async #untilGranted(segmentId: number, member: Member<Tag>): Promise<void> {
    const { broker, topic } = this.#options;
    try {
      for (let seenCount = -1; ;) {
        await this.#until(() => member.producer.isAttached || member.ending !== undefined || this.#changesCount !== seenCount);
        if (this.#isClosed || member.producer.isAttached) return;
        seenCount = this.#changesCount;
        const layout = await broker.scalableTopics.layoutOf(topic);
        const isActive = activeSegments(layout).some((one) => one.segmentId === segmentId) && !layout.pending?.parentIds.includes(segmentId);
        if (!isActive || layout.isTerminated) throw topicErrors.TERMINATED(topic.full);
        if (member.ending !== undefined) this.#end(member.ending);
      }
    } catch (error) {
      member.producer.close();
      throw error;
    }
  }

  #clientFor(memberOf: () => Member<Tag>): ProducerClient<Publish<Tag>> {
    const client = this.#client;
    const answered = (): void => void (--memberOf().inFlightCount === 0 && this.#wake());
    return {
      get needsOrder() {
        return client.needsOrder;
      },
      stored({ tag }, ledgerId, entryId: EntryId, segmentId, original) {
        client.stored(tag, ledgerId, entryId, segmentId, original);
        answered();
      },
      failed: (publish, error) => {
        const isSealed = topicErrors.TERMINATED.is(error) && !this.#isTerminated;
        if (isSealed && publish.entry !== undefined) {
          this.#refused.push(publish);
          this.#startDeadline();
        } else if (isSealed && client.needsOrder)
          this.#end({ kind: 'serviceRestart', reason: 'a segment was sealed: reconnect and resend unconfirmed messages' });
        else client.failed(publish.tag, error);
        answered();
      },
      resume: () => {
        this.#wake();
        client.resume();
      },
      ended: (ending) => {
        // The outcome of publishes in flight is unknown, so the client has to resend them.
        if (memberOf().inFlightCount > 0) {
          this.#end(ending);
          return;
        }
        memberOf().ending = ending;
        this.#startDeadline();
        this.#changed();
      },
    };
  }

  #startDeadline(): void {
    const ending: Ending = { kind: 'serviceRestart', reason: 'a split or merge has not finished: reconnect and resend unconfirmed messages' };
    if (!this.#isClosed) this.#deadline ??= this.#options.clock.after(patienceMs, () => this.#end(ending));
  }

  #end(ending: Ending): void {
    if (this.#isClosed) return;
    this.close();
    this.#client.ended(ending);
  }
}
