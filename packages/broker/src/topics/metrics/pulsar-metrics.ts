import type { Labels, Metrics } from '@daybook/runtime';
import { eachInSteps, inOneSlice, inSlices } from '@daybook/runtime/internal';
import { noSubscriptionStats, noTopicStats, type SubscriptionStats } from '../../common/contract/topic-stats.ts';
import { noStorageCounts } from '../../storage/storage-meter.ts';
import type { ServedTopics } from '../registry/topics.ts';
import { NonPersistentTopic } from '../topic/non-persistent-topic.ts';
import { PersistentTopic } from '../topic/persistent-topic.ts';
import type { Topic } from '../topic/topic.ts';
import { isDue, type SubscriptionBacklog } from '../upkeep/idle-backlogs.ts';
import type { LabelledMetricsOptions, RankedTopic, Selection } from './metrics-selection.ts';
import {
  additiveSeries,
  brokerSeries,
  type RemoteReading,
  replicationSeries,
  type Series,
  subscriptionSeries,
  type TopicReading,
  topicOnlySeries,
} from './pulsar-series.ts';

/** Further namespaces are summed in series without a `namespace` label. */
const namespacesMax = 1000;

type Rows<From> = [labels: Labels<string>, from: From][];
type Candidate = Pick<RankedTopic, 'topic' | 'idle'> & { readonly loaded?: Topic };

interface NamespaceSums {
  readonly labels: Labels<string>;
  loadedCount: number;
  /** By index in `additiveSeries`, over the topics that have no series of their own. */
  readonly omitted: (number | undefined)[];
}

/** The values of one scrape. */
interface Page {
  readonly topics: Rows<TopicReading>;
  readonly subscriptions: Rows<SubscriptionStats>;
  /** By their labels as JSON. The values are by index in `replicationSeries`. */
  readonly remotes: Map<string, { readonly labels: Labels<string>; readonly values: number[] }>;
  readonly namespaces: Map<string | undefined, NamespaceSums>;
  /** By index in `brokerSeries`. */
  readonly broker: (number | undefined)[];
}

/**
 * The series of Pulsar's dashboards and alerts. Those queries sum over topics, so the topics beyond `topicsMax` are added up
 * by namespace in series without a `topic` label.
 */
export function addPulsarMetrics(metrics: Metrics, topics: ServedTopics, select: Selection, options: LabelledMetricsOptions): void {
  const { clock, clusterName: cluster } = options;
  const pages = new WeakMap<object, Promise<Page>>();
  const read = async (scrape: object): Promise<Page> => {
    const { ranked, backlogs } = select(scrape);
    await backlogs();
    const nonPersistent = topics.served().filter((topic) => topic instanceof NonPersistentTopic);
    const all = [...ranked, ...nonPersistent.map((loaded) => ({ topic: loaded.name.full, loaded, idle: [] }))];
    return inSlices(clock, '/metrics', pageOf(topics, all, options));
  };
  type SetValue = (value: number | undefined, labels: Labels<string>) => void;
  const add = (name: string, help: string, collect: (page: Page, set: SetValue) => void): void => {
    metrics.computedGauge({
      name: `pulsar_${name}`,
      help,
      labels: ['cluster'] as string[],
      collect: async (set, scrape) => {
        if (!pages.has(scrape)) pages.set(scrape, read(scrape));
        const page = (await pages.get(scrape)) as Page;
        await inOneSlice(clock, '/metrics', () => collect(page, (value, labels) => value !== undefined && set(value, labels)));
      },
    });
  };
  for (const [index, { name, help, of }] of [...additiveSeries, ...topicOnlySeries].entries()) {
    add(name, help, (page, set) => {
      for (const [labels, reading] of page.topics) set(of(reading), labels);
      for (const { labels, omitted } of page.namespaces.values()) set(omitted[index], labels);
    });
  }
  for (const { name, help, of } of subscriptionSeries) {
    add(name, help, (page, set) => {
      for (const [labels, stats] of page.subscriptions) set(of(stats), labels);
    });
  }
  for (const [index, { name, help }] of replicationSeries.entries()) {
    add(name, help, (page, set) => {
      for (const { labels, values } of page.remotes.values()) set(values[index], labels);
    });
  }
  for (const [index, { name, help }] of brokerSeries.entries())
    add(`broker_${name}`, help, ({ broker }, set) => set(broker[index] ?? 0, { cluster }));
  add('topics_count', 'Loaded topics.', ({ namespaces }, set) => {
    for (const { labels, loadedCount } of namespaces.values()) set(loadedCount, labels);
  });
  add('broker_topics_count', 'Loaded topics.', (_page, set) => set(topics.served().length, { cluster }));
}

function* pageOf(
  { figures }: ServedTopics,
  all: readonly Candidate[],
  { clock, topicsMax, clusterName: cluster }: LabelledMetricsOptions,
): Generator<void, Page> {
  const page: Page = { topics: [], subscriptions: [], remotes: new Map(), namespaces: new Map(), broker: [] };
  yield* eachInSteps(all, 10, ({ topic, loaded, idle }) => {
    const reading = loaded === undefined ? idleReading(idle, clock.wallMs()) : figures.attempt(loaded, () => readingOf(loaded));
    if (reading === undefined) return;
    const namespace = topic.split('/', 4).slice(2).join('/');
    const sums = sumsOf(page, cluster, namespace);
    if (loaded !== undefined) sums.loadedCount++;
    addTo(page.broker, brokerSeries, reading);
    const isOmitted = page.topics.length >= topicsMax;
    const labels = isOmitted ? sums.labels : { cluster, namespace, topic };
    for (const [remote, stats] of Object.entries(reading.stats.replication)) {
      const hasReplicator = loaded instanceof PersistentTopic && loaded.replication?.replicators.has(remote) === true;
      addRemote(page, { ...labels, remote_cluster: remote }, { ...stats, hasReplicator });
    }
    if (isOmitted) return addTo(sums.omitted, additiveSeries, reading);
    page.topics.push([labels, reading]);
    for (const [subscription, stats] of reading.subscriptions) page.subscriptions.push([{ ...labels, subscription }, stats]);
  });
  return page;
}

function addRemote({ remotes }: Page, labels: Labels<string>, reading: RemoteReading): void {
  const key = JSON.stringify(labels);
  const before = remotes.get(key)?.values;
  const values = replicationSeries.map(({ of, combine = (a, b) => a + b }, index) => combine(before?.[index] ?? 0, of(reading) ?? 0));
  remotes.set(key, { labels, values });
}

function sumsOf({ namespaces }: Page, cluster: string, namespace: string): NamespaceSums {
  const key = namespaces.has(namespace) || namespaces.size < namespacesMax ? namespace : undefined;
  return namespaces.getOrInsertComputed(key, () => ({
    labels: key === undefined ? { cluster } : { cluster, namespace },
    loadedCount: 0,
    omitted: [],
  }));
}

function addTo(sums: (number | undefined)[], all: readonly Series<TopicReading>[], reading: TopicReading): void {
  for (const [index, { of }] of all.entries()) {
    const value = of(reading);
    if (value !== undefined) sums[index] = (sums[index] ?? 0) + value;
  }
}

function readingOf(topic: Topic): TopicReading {
  const stats = topic.stats();
  const storage = topic instanceof NonPersistentTopic ? { counts: noStorageCounts, replicasCount: 0 } : topic.storageUse;
  return { stats, storage, subscriptions: Object.entries(stats.subscriptions) };
}

function idleReading(idle: readonly SubscriptionBacklog[], wallMs: number): TopicReading {
  const oldestMs = idle.filter(isDue).reduce((oldest, one) => Math.min(oldest, one.oldestMs ?? oldest), Number.POSITIVE_INFINITY);
  const oldestBacklogMessageAgeSeconds = Number.isFinite(oldestMs) ? Math.max(0, Math.floor((wallMs - oldestMs) / 1000)) : -1;
  return {
    stats: { ...noTopicStats, oldestBacklogMessageAgeSeconds },
    storage: undefined,
    subscriptions: idle.map(({ name, entriesCount, delayedCount = 0 }) => [
      name,
      { ...noSubscriptionStats, msgBacklog: entriesCount, msgBacklogNoDelayed: entriesCount - delayedCount, msgDelayed: delayedCount },
    ]),
  };
}
