import { eachInSteps } from '@daybook/runtime/internal';

type Stats = Record<string, unknown>;

/** Among the numbers that are no sums: the latest time, the longest wait, the limit that holds for each. */
const largest = /^(last|oldest|backlogQuotaLimit|producerId|replicationDelay)/;
/** Averages: of those partitions that have one. */
const averages: ReadonlySet<string> = new Set(['averageMsgSize', 'avgMessagesPerEntry']);
/** What only one partition can say. */
const ofOne: ReadonlySet<string> = new Set(['ownerBroker', 'deduplicationStatus']);
/** A list of publishers or consumers: the same client has the same name in each partition. */
const nameIn: Readonly<Record<string, string>> = { publishers: 'producerName', consumers: 'consumerName' };

/** The statistics of a partitioned topic: counters and rates of its partitions together, and those of each subscription, publisher and consumer by name. A job for `inSlices`. */
export function* togetherOf(partitions: readonly object[]): Generator<void, Stats> {
  return Object.fromEntries(Object.entries(yield* merged(partitions)).filter(([field]) => !ofOne.has(field)));
}

function* merged(all: readonly object[]): Generator<void, Stats> {
  const fields = new Map<string, unknown[]>();
  yield* eachInSteps(all, 100, (one) => {
    for (const [field, value] of Object.entries(one)) {
      if (value === undefined) continue;
      fields.getOrInsertComputed(field, () => []).push(value);
    }
  });
  const together: [string, unknown][] = [];
  for (const [field, values] of fields) {
    together.push([field, yield* mergedField(field, values)]);
    yield;
  }
  return Object.fromEntries(together);
}

function* mergedField(field: string, values: readonly unknown[]): Generator<void, unknown> {
  const [first] = values;
  if (typeof first === 'number') return mergedNumber(field, values as number[]);
  // A remote cluster is connected only if every partition's replicator is.
  if (field === 'connected') return values.every((value) => value === true);
  if (typeof first === 'boolean') return values.some((value) => value === true);
  if (Array.isArray(first)) return yield* mergedList(values.flat() as Stats[], nameIn[field]);
  // Nobody has used it in some partitions.
  if (field === 'type') return values.find((value) => value !== 'None') ?? first;
  return typeof first === 'object' && first !== null ? yield* merged(values as Stats[]) : first;
}

function mergedNumber(field: string, values: readonly number[]): number {
  const known = values.filter((value) => value !== 0);
  if (/^(earliest|topicCreation)/.test(field)) return known.length === 0 ? 0 : Math.min(...known);
  if (largest.test(field)) return Math.max(...values);
  const sum = values.reduce((total, value) => total + value, 0);
  return averages.has(field) ? sum / Math.max(1, known.length) : sum;
}

function* mergedList(items: readonly Stats[], key: string | undefined): Generator<void, unknown[]> {
  if (key === undefined) return [...items];
  const byName = new Map<unknown, Stats[]>();
  yield* eachInSteps(items, 2000, (item) => byName.get(item[key])?.push(item) ?? byName.set(item[key], [item]));
  const together: Stats[] = [];
  for (const same of byName.values()) together.push(yield* merged(same));
  return together;
}
