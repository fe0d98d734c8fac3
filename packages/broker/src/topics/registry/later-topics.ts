import { paths } from '@daybook/metadata';
import { managedLedgerName, type TopicName } from '@daybook/proto';
import { forEachOf } from '@daybook/runtime';
import { partitionRefs } from '../../common/contract/topic-groups.ts';
import { creationOf } from '../../features/subscriptions/base/creation-time.ts';
import { createdKey } from '../base/log-properties.ts';
import type { ServedTopicsParts } from './served-topics-parts.ts';

const readsAtOnceMax = 64;
/** Ledger ids decide what is older. Clocks decide only for a log that has trimmed its older ledgers, and only beyond this difference. */
const clockSkewMaxMs = 24 * 3_600_000;

type Parts = Pick<ServedTopicsParts, 'store' | 'ledgers' | 'partitioned'>;

interface Log {
  /** The full name of its topic or partition, or of its scalable topic. */
  readonly of: string;
  readonly name: string;
  hasSubscription: boolean;
  /** Infinity while the log does not exist. */
  createdMs: number;
}

/** See `ServedTopics.laterThan`. It reads only the metadata, and the cursors of one log. */
export async function laterTopics(parts: Parts, subscription: string, names: readonly TopicName[]): Promise<Set<string>> {
  const { store, ledgers } = parts;
  const logs = await logsOf(parts, names);
  await forEachOf(logs, readsAtOnceMax, async (log) => {
    log.hasSubscription = (await store.get(paths.cursor(log.name, subscription))) !== undefined;
  });
  const subscribed = logs.filter(({ hasSubscription }) => hasSubscription);
  const later = new Set(logs.map(({ of }) => of));
  for (const { of } of subscribed) later.delete(of);
  if (subscribed.length === 0 || later.size === 0) return new Set();
  await forEachOf(logs, readsAtOnceMax, async (log) => {
    const properties = await ledgers.properties(log.name);
    if (properties !== undefined) log.createdMs = Number(properties.get(createdKey) ?? 0);
  });
  const oldest = subscribed.reduce((one, other) => (other.createdMs < one.createdMs ? other : one));
  const cursor = (await ledgers.inspect(oldest.name)).cursors.get(subscription);
  const { wallMs, nextLedgerId } = (cursor && creationOf(cursor)) ?? { wallMs: oldest.createdMs, nextLedgerId: 0 };
  await forEachOf(logs, readsAtOnceMax, async ({ of, name, createdMs }) => {
    if (later.has(of) && (createdMs < wallMs - clockSkewMaxMs || (await ledgers.firstLedgerId(name)) < nextLedgerId)) later.delete(of);
  });
  return later;
}

async function logsOf({ partitioned }: Parts, names: readonly TopicName[]): Promise<Log[]> {
  const logs: Log[] = [];
  for (const name of names) {
    const scalable = name.isScalable ? await partitioned.find(name) : undefined;
    for (const part of scalable === undefined ? [{ name }] : partitionRefs(name, scalable))
      logs.push({ of: name.full, name: managedLedgerName(part.name), hasSubscription: false, createdMs: Number.POSITIVE_INFINITY });
  }
  return logs;
}
