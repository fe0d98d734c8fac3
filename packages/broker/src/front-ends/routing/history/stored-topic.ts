import type { TopicName } from '@daybook/proto';
import { forEachOf } from '@daybook/runtime';
import type { BrokerApi } from '../../../admin/broker-api.ts';
import type { BodyOf, ResultOf, TopicRef } from '../../../common/contract/calls.ts';
import { topicErrors } from '../../../common/contract/errors.ts';
import type { InboxCalls } from '../../../common/contract/history.ts';
import { type HistoryCalls, historyLimits } from '../../../common/contract/history.ts';
import type { Layout } from '../../../common/contract/scalable-topics.ts';
import type { Caller } from '../../../common/contract/topic.ts';
import { partitionRefs } from '../../../common/contract/topic-groups.ts';
import { completed } from '../../../common/rules/segment-layout.ts';
import { Refused } from '../../shared/error-mapping.ts';
import type { ClientMessageId } from '../../shared/message-id-text.ts';
import { findPartitioned } from '../../shared/scalable-for-client.ts';
import { hashOfTopic, topicIdentity } from '../topic-origin.ts';

const callsAtOnceMax = 16;
/** How long a call waits for a topic that is changing owners. Clients try again. */
const patienceMs = 3000;

type Calls = HistoryCalls & InboxCalls;

export interface RequestContext {
  readonly broker: BrokerApi;
  readonly caller: Caller;
  /** The client has left. */
  readonly isOver?: (() => boolean) | undefined;
}

/** -1 for a plain topic. */
export function numberOf({ name }: TopicRef): number {
  return name.partition ?? -1;
}

/** The logs of a topic as they are now, and the calls to their owners on behalf of one client. */
export class StoredTopic {
  /** Its partitions or segments in ascending order, or the topic itself. A non-persistent topic has none. */
  readonly parts: readonly TopicRef[];
  /** A pending change counts as complete, because its children may have messages by now. */
  readonly layout: Layout | undefined;
  /** The children of that change. Their parents may still get messages. */
  readonly pendingIds: readonly number[];
  readonly #context: RequestContext;

  static async of(context: RequestContext, name: TopicName): Promise<StoredTopic> {
    const found = name.partition === undefined ? await findPartitioned(context.broker, name) : undefined;
    return new StoredTopic(context, found === undefined ? [{ name }] : partitionRefs(name, found), found?.layout);
  }

  constructor(context: RequestContext, parts: readonly TopicRef[], layout?: Layout) {
    if (parts.length > historyLimits.partitions)
      throw new Refused(400, `This request covers at most ${historyLimits.partitions} partitions: name one, such as ${parts[0]?.name.full}`);
    this.#context = context;
    this.parts = parts.filter(({ name }) => name.domain === 'persistent');
    this.layout = layout && completed(layout, 0);
    this.pendingIds = layout?.pending?.children.map(({ segmentId }) => segmentId) ?? [];
  }

  /** Undefined if the topic or partition does not exist. */
  async call<N extends keyof Calls>(part: TopicRef, name: N, body: BodyOf<Calls[N]>): Promise<ResultOf<Calls[N]> | undefined> {
    const { broker, caller, isOver } = this.#context;
    if (isOver?.()) throw new Refused(503, 'the client has left');
    try {
      return (await broker.cluster.at(part, { caller }, { patienceMs }).call('topic', name, body as never)) as ResultOf<Calls[N]>;
    } catch (error) {
      if (topicErrors.NOT_FOUND.is(error)) return undefined;
      throw error;
    }
  }

  each<T>(items: readonly T[], visit: (item: T) => Promise<unknown>): Promise<void> {
    return forEachOf(items, Math.max(1, Math.min(items.length, callsAtOnceMax)), async (item) => void (await visit(item)));
  }

  /**
   * Gives ids their partitions and batch sizes. Ledger ids are unique, so one log at most has each. An id that none has stays as it is,
   * without `written`.
   */
  async completeIds(ids: readonly ClientMessageId[]): Promise<ClientMessageId[]> {
    const asked = ids.map(({ written, ...id }) => id);
    const located: ClientMessageId[] = [...asked];
    const mayHave = (part: TopicRef): boolean =>
      this.parts.length === 1 || asked.some(({ partition }) => (partition ?? numberOf(part)) === numberOf(part));
    await this.each(this.parts.filter(mayHave), async (part) => {
      const { partition } = part.name;
      for (const [at, id] of ((await this.call(part, 'locate', { ids: asked })) ?? []).entries())
        if (id !== null) located[at] = partition === undefined ? id : { ...id, partition };
    });
    return located;
  }

  /** Names its cluster and incarnation. Undefined if it does not exist. */
  async identity(): Promise<string | undefined> {
    const { broker } = this.#context;
    const [part] = this.parts;
    const unlessMissing = (error: unknown): undefined | Promise<never> => (topicErrors.NOT_FOUND.is(error) ? undefined : Promise.reject(error));
    const ref = part === undefined || part.incarnation !== undefined ? part : await broker.topics.refTo(part.name).catch(unlessMissing);
    return ref && topicIdentity(broker, ref.incarnation);
  }

  /** For the identity that a page's cursors have come with. */
  async checkIdentity(given: string | undefined): Promise<void> {
    if (given === undefined || given === ((await this.identity()) ?? given)) return;
    const { topics } = this.#context.broker;
    for (const { name } of this.parts) if ((await topics.sourcesOf(name)).some((source) => hashOfTopic(source) === given)) return;
    throw new Refused(409, 'the cursor is from another cluster, another topic or an earlier one of this name');
  }

  /** Whether retention has deleted the message with this completed id, or pruned its segment. */
  async hasDeleted(position: ClientMessageId): Promise<boolean> {
    const { partition = -1 } = position;
    const own = this.partOf(position);
    if (own === undefined) return partition >= 0 && partition < (this.layout?.nextSegmentId ?? 0);
    return (await this.call(own, 'startFor', { to: { position, isInclusive: true } }))?.hasMissed !== false;
  }

  /** The part that a completed id is from. */
  partOf({ partition }: ClientMessageId): TopicRef | undefined {
    return this.parts.find(({ name }) => name.partition === undefined || name.partition === partition);
  }
}
