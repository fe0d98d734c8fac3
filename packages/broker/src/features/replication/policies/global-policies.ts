import { deleteKey, paths } from '@daybook/metadata';
import { formDecode, parseTopicName, stringifyJson, type TopicName } from '@daybook/proto';
import { backoffMs, WakeUp } from '@daybook/runtime/internal';
import type { Ownership } from '../../../cluster/ownership/ownership.ts';
import type { StoredDirectory } from '../../../cluster/policies/directory.ts';
import { incarnationOf, incarnationStore, newIncarnation, unlessFenced } from '../../../cluster/policies/incarnation.ts';
import { changeRecord, createRecord, readRecord } from '../../../cluster/policies/records.ts';
import { globalKey } from '../../../cluster/policies/topic-policies.ts';
import type { BrokerContext } from '../../../common/broker-context.ts';
import type { BrokerCore } from '../../../common/contract/broker.ts';
import { topicErrors } from '../../../common/contract/errors.ts';
import { remoteErrors } from '../remote/errors.ts';
import { callRemoteAdmin, refusalIn } from '../remote/remote-admin.ts';
import type { RemoteTopics } from '../remote-topics.ts';
import { checkedValue, crossingChanges, requestFor } from './crossing-policies.ts';

const retryMinMs = 250;
const retryMaxMs = 10_000;
/** Without changes, a watch announces the first one. */
const emptyRoundMs = 600_000;
const refusedMaxMs = 24 * 60 * 60 * 1000;

export interface GlobalPoliciesParts extends BrokerContext {
  readonly broker: Pick<BrokerCore, 'clusterName' | 'partitionedTopics' | 'topics'> & { readonly directory: StoredDirectory };
  readonly ownership: Pick<Ownership, 'isOwn'>;
  readonly remoteTopics: RemoteTopics;
}

/** A stored change that a cluster has yet to get. Its record holds `value`, unless it is a removal, and `refusedSinceMs`. */
interface Change {
  readonly path: string;
  readonly cluster: string;
  readonly name: TopicName;
  readonly key: string;
}

/**
 * Carries changes of global topic policies to their clusters. Each waits in the metadata, where a later change of the same policy
 * replaces it, until the topic's broker has delivered it. Changes from Pulsar wait there for this cluster, which may lack the topic yet.
 */
export class GlobalPolicies {
  readonly #parts: GlobalPoliciesParts;
  readonly #wakeUp: WakeUp;
  /** Those whose failure has been logged. */
  #failedPaths = new Set<string>();

  constructor(parts: GlobalPoliciesParts) {
    this.#parts = parts;
    this.#wakeUp = new WakeUp(parts.clock, parts.stop);
  }

  /** A global policy of a topic was set here, or removed if `value` is undefined. */
  async changed(name: TopicName, key: string, value: unknown): Promise<void> {
    for (const cluster of await this.#parts.broker.directory.remoteClustersOf(name))
      for (const change of crossingChanges(key, value)) await this.#queue(cluster, name, ...change);
  }

  /** Only differences from the last event count: Pulsar also echoes this cluster's changes, in events that lack the later ones. */
  async received(source: string, name: TopicName, policies: ReadonlyMap<string, unknown> | undefined): Promise<void> {
    const { store, broker } = this.#parts;
    const path = paths.record(paths.receivedPolicies, `${source} ${name.full}`);
    const before = new Map(Object.entries((await readRecord(store, path))?.record ?? {}));
    const textOf = (value: unknown): string => stringifyJson(value ?? null);
    for (const key of policies === undefined ? [] : new Set([...before.keys(), ...policies.keys()])) {
      const isSuperseded = async (): Promise<boolean> => (await store.get(pathOf(source, name, key))) !== undefined;
      if (textOf(before.get(key)) !== textOf(policies?.get(key)) && !(await isSuperseded()))
        await this.#queue(broker.clusterName, name, key, policies?.get(key));
    }
    await (policies?.size ? changeRecord(store, path, () => Object.fromEntries(policies), {}) : deleteKey(store, path));
  }

  /** Delivers the changes of this broker's topics until it stops. */
  async run(): Promise<void> {
    const { store, logger, stop } = this.#parts;
    let roundsCount = 0;
    const watch = store.watch(paths.policyChanges, () => {
      roundsCount = 0;
      this.#wakeUp.call();
    });
    while (!stop.aborted) {
      const isEmpty = await this.#deliverAll().catch((error: unknown) => logger.debug({ error }, 'cannot read the changes of global policies'));
      await this.#wakeUp.sleep(isEmpty ? emptyRoundMs : backoffMs(roundsCount++, retryMinMs, retryMaxMs));
    }
    watch.stop();
  }

  async #queue(cluster: string, name: TopicName, key: string, value: unknown): Promise<void> {
    const { store, random } = this.#parts;
    const path = pathOf(cluster, name, key);
    const record = value === undefined ? {} : { value };
    while (!(await changeRecord(store, path, () => record))) if (await createRecord(store, path, { ...record, ...newIncarnation({ random }) })) break;
    this.#wakeUp.call();
  }

  /** Returns true if no change was waiting. */
  async #deliverAll(): Promise<boolean> {
    const { store, ownership } = this.#parts;
    const changes = (await store.children(paths.policyChanges)).map(changeAt);
    this.#failedPaths = new Set(changes.flatMap(({ path }) => (this.#failedPaths.has(path) ? path : [])));
    await Promise.allSettled(
      [...new Set(changes.map(({ cluster }) => cluster))].map(async (cluster) => {
        for (const change of changes.filter((one) => one.cluster === cluster))
          if ((await ownership.isOwn(change.name).catch(() => false)) && !(await this.#attempt(change))) return;
      }),
    );
    return changes.length === 0;
  }

  /** Returns false if the cluster cannot be reached. */
  async #attempt(change: Change): Promise<boolean> {
    const { store, clock, logger, stop } = this.#parts;
    const { path, cluster, name, key } = change;
    const found = await readRecord(store, path);
    if (found === undefined || stop.aborted) return !stop.aborted;
    try {
      await this.#deliver(change, found.record.value);
    } catch (error) {
      const fields = { topic: name.full, cluster, policy: key, error };
      if (!this.#failedPaths.has(path) && !stop.aborted) logger.warn(fields, 'cannot deliver the change of a global policy yet: retrying');
      this.#failedPaths.add(path);
      if (remoteErrors.UNREACHABLE.is(error) || remoteErrors.CLUSTER_INVALID.is(error)) return false;
      const { refusedSinceMs } = found.record;
      if (refusedSinceMs === undefined) await changeRecord(store, path, (record) => ({ ...record, refusedSinceMs: clock.wallMs() }));
      if (refusedSinceMs === undefined || clock.wallMs() - Number(refusedSinceMs) < refusedMaxMs) return true;
      logger.warn(fields, 'dropping the change of a global policy, which was refused for a day');
    }
    // A later change stays.
    await deleteKey(incarnationStore(store, path, incarnationOf(found.record)), path, found.version).catch(unlessFenced);
    return true;
  }

  async #deliver({ cluster, name, key }: Change, value: unknown): Promise<void> {
    const { clock, broker, remoteTopics, stop } = this.#parts;
    const { directory, partitionedTopics, topics } = broker;
    const isPartitioned = name.partition === undefined && (await partitionedTopics.find(name))?.isDeleting === false;
    const exists = isPartitioned || (await topics.exists(name));
    if (cluster === broker.clusterName) {
      if (!exists) throw topicErrors.NOT_FOUND(name.full);
      const change = [globalKey(key), checkedValue(key, value)] as const;
      return isPartitioned ? partitionedTopics.setPolicy(name, ...change) : (await topics.load(name, { create: false })).setPolicy(...change);
    }
    const record = await directory.cluster(cluster);
    if (!exists || record === undefined || !(await directory.remoteClustersOf(name)).includes(cluster)) return;
    await remoteTopics.prepare(cluster, name);
    const response = await callRemoteAdmin(clock, cluster, record, { ...requestFor(name, key, value), stop });
    if (response.status >= 300) throw refusalIn(response, 'change the policy');
  }
}

/** Persisted. */
function pathOf(cluster: string, name: TopicName, key: string): string {
  return paths.record(paths.policyChanges, JSON.stringify([cluster, name.full, key]));
}

function changeAt(part: string): Change {
  const [cluster, full, key] = JSON.parse(formDecode(part) as string) as [string, string, string];
  return { path: `${paths.policyChanges}/${part}`, cluster, name: parseTopicName(full), key };
}
