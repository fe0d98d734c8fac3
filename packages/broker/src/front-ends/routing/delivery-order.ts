import { comparePositions, partitionedTopicOf, type TopicName } from '@daybook/proto';
import type { Delivery, MessageIds } from '../../common/contract/topic.ts';

/** Consecutive deliveries from one partition. */
interface Run {
  readonly partition: string;
  /** The first one that is new on this connection. A redelivery says nothing about what preceded its first copy. */
  first: MessageIds | undefined;
  last: MessageIds;
}

interface History {
  runs: Run[];
  /** By partition: the last position in the runs that were dropped for room. */
  readonly older: Map<string, MessageIds>;
  /** By partition. */
  readonly highest: Map<string, MessageIds>;
}

const runsMax = 4096;

/** The order in which the partitions or segments of each topic have delivered on one connection. */
export class DeliveryOrder {
  readonly #byTopic = new Map<string, History>();
  readonly #byPartition = new WeakMap<TopicName, History>();

  delivered(topic: TopicName, deliveries: readonly Delivery[]): void {
    if (topic.partition === undefined) return;
    const { runs, older, highest } = this.#historyOf(topic);
    const partition = topic.full;
    const before = highest.get(partition);
    const fresh = deliveries.find((delivery) => before === undefined || compare(firstOf(delivery), before) > 0);
    const final = deliveries.at(-1);
    if (final === undefined) return;
    const first = fresh && firstOf(fresh);
    const last = lastOf(final);
    highest.set(partition, later(before, last));
    const previous = runs.at(-1);
    if (previous?.partition !== partition) runs.push({ partition, first, last });
    else {
      previous.first ??= first;
      previous.last = later(previous.last, last);
    }
    if (runs.length > runsMax) for (const run of runs.splice(0, runsMax / 2)) older.set(run.partition, later(older.get(run.partition), run.last));
  }

  /** The last position that each other partition had delivered before this message. */
  before(topic: TopicName, position: MessageIds): Map<string, MessageIds> {
    const { runs, older } = this.#historyOf(topic);
    const at = indexIn(runs, topic, position);
    if (at < 0) return new Map();
    const before = new Map(older);
    for (const { partition, last } of runs.slice(0, at)) before.set(partition, later(before.get(partition), last));
    before.delete(topic.full);
    return before;
  }

  /** As {@link before}, for a message that is acknowledged: the earlier runs are needed no more. */
  takeBefore(topic: TopicName, position: MessageIds): Map<string, MessageIds> {
    const before = this.before(topic, position);
    const { runs, older } = this.#historyOf(topic);
    if (before.size > 0) older.clear();
    runs.splice(0, indexIn(runs, topic, position));
    return before;
  }

  /** The partition delivers again, or has been left. `isAfresh`: the client acknowledges none of its earlier copies any more. */
  forget(topic: TopicName, { isAfresh }: { isAfresh: boolean }): void {
    const history = this.#historyOf(topic);
    history.runs = history.runs.filter(({ partition }) => partition !== topic.full);
    history.older.delete(topic.full);
    if (isAfresh) history.highest.delete(topic.full);
  }

  #historyOf(topic: TopicName): History {
    if (topic.partition === undefined) return { runs: [], older: new Map(), highest: new Map() };
    const known = this.#byPartition.get(topic);
    if (known !== undefined) return known;
    const { full } = partitionedTopicOf(topic);
    const history = this.#byTopic.getOrInsertComputed(full, () => ({ runs: [], older: new Map(), highest: new Map() }));
    this.#byPartition.set(topic, history);
    return history;
  }
}

function indexIn(runs: readonly Run[], { full }: TopicName, position: MessageIds): number {
  return runs.findIndex(
    ({ partition, first, last }) => partition === full && first !== undefined && compare(first, position) <= 0 && compare(position, last) <= 0,
  );
}

function later(one: MessageIds | undefined, other: MessageIds): MessageIds {
  return one !== undefined && compare(one, other) > 0 ? one : other;
}

/** Without an index, an id stands for the end of its entry. */
function compare(one: MessageIds, other: MessageIds): number {
  const indexOf = ({ batchIndexes }: MessageIds): number => batchIndexes?.at(-1) ?? Number.MAX_SAFE_INTEGER;
  return comparePositions(one, other) || indexOf(one) - indexOf(other);
}

function firstOf({ entry: { position }, acknowledgedIndexes }: Delivery): MessageIds {
  const absent = new Set(acknowledgedIndexes);
  let index = 0;
  while (absent.has(index)) index++;
  return { ledgerId: position.ledgerId, entryId: position.entryId, batchIndexes: [index] };
}

/** The rest of a batch may be delivered later. */
function lastOf({ entry: { position }, acknowledgedIndexes, messagesCount }: Delivery): MessageIds {
  if (acknowledgedIndexes.length === 0) return position;
  const absent = new Set(acknowledgedIndexes);
  const batchSize = messagesCount + absent.size;
  let index = batchSize - 1;
  while (absent.has(index)) index--;
  return index === batchSize - 1 ? position : { ledgerId: position.ledgerId, entryId: position.entryId, batchIndexes: [index], batchSize };
}
