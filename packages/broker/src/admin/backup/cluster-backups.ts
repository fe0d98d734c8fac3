import { deleteKey, LedgerIds, paths } from '@daybook/metadata';
import { managedLedgerName, type Position, type TopicName } from '@daybook/proto';
import { readRecord } from '../../cluster/policies/records.ts';
import type { BrokerContext } from '../../common/broker-context.ts';
import type {
  Definitions,
  EntryPage,
  EntryRange,
  KeysPage,
  LoadStatus,
  RestoredState,
  RestoredTopic,
  RestorePlan,
  RestoreRequest,
  TextPairs,
  TopicEnd,
  TopicStart,
  TransactionCut,
  TransactionMark,
} from '../../common/contract/backups.ts';
import { backupErrors, holdLeaseMs } from '../../common/contract/backups.ts';
import { topicErrors } from '../../common/contract/errors.ts';
import { isCoordinatorTopic } from '../../common/contract/transactions.ts';
import { graceMs, setHold } from '../../storage/backup-holds.ts';
import type { ManagedLedgers } from '../../storage/managed-ledgers.ts';
import { isReplicatorCursor } from '../../storage/stored-state.ts';
import { createdKey, loadedKey, loadingKey, sourcesKey } from '../../topics/base/log-properties.ts';
import type { TopicHost } from '../../topics/base/topic-host.ts';
import { withIdentity } from '../../topics/registry/topic-identities.ts';
import type { PersistentTopic } from '../../topics/topic/persistent-topic.ts';
import type { ReplicationService } from '../replication/replication-service.ts';
import { BackupHistory } from './backup-history.ts';
import { takeCut } from './backup-transactions.ts';
import { listTopics, readDefinitions } from './definitions.ts';
import { readPage } from './entry-pages.ts';
import { MigrationRecords } from './migration-records.ts';
import { withAllowedClusters } from './portable-policies.ts';
import type { TargetParts } from './restore-target.ts';
import { prepareTarget, skipSourceIds } from './restore-target.ts';
import { restoreEntries } from './restored-entries.ts';
import { noteBegun } from './restored-segments.ts';
import { clearState, restoreKeys, restoreState } from './restored-state.ts';
import { appendAt, earlierCountOf, hideFromDeduplication, type LoadMark, markOf, statusOf, unfinishedRestoreText } from './topic-load.ts';
import { endOfTopic, type SnapshotParts, startOfTopic } from './topic-snapshot.ts';

export interface BackupParts extends BrokerContext {
  readonly broker: TargetParts['broker'] & SnapshotParts['broker'] & { readonly replication: ReplicationService };
  readonly ledgers: ManagedLedgers;
  readonly ledgerOptions: TopicHost['ledgerOptions'];
}

/** The broker's part of backup, restore, export and import: docs/internals/backups.md. Every call can be repeated. */
export class ClusterBackups {
  readonly history: BackupHistory;
  /** The record of `daybook migrate` for each source cluster. It consists of texts by key, where a missing text is empty. */
  readonly migrations: MigrationRecords;
  readonly #parts: BackupParts;
  /** Topics with a step of a load in progress. */
  readonly #busy = new Set<string>();

  constructor(parts: BackupParts) {
    this.#parts = parts;
    this.history = new BackupHistory(parts);
    this.migrations = new MigrationRecords(parts);
  }

  /** Every topic that a transaction of the cut has used is listed. */
  async definitions(): Promise<Definitions & { readonly topics: readonly string[]; readonly cut: TransactionCut }> {
    const restoring = await readRecord(this.#parts.store, paths.restore);
    if (restoring !== undefined) throw backupErrors.RESTORE_UNFINISHED(String(restoring.record.id));
    const cut = await takeCut(this.#parts.broker);
    // In this order, every listed topic has its namespace and partition count among the records.
    const topics = await listTopics(this.#parts);
    const source = { clusterId: await this.history.clusterId(), nextLedgerId: await new LedgerIds(this.#parts.store).nextMin() };
    return { ...(await readDefinitions(this.#parts)), ...source, topics, cut };
  }

  /** `BACKUP_TARGET_NOT_EMPTY` or `BACKUP_TOPIC_NOT_EMPTY`, unless the messages are those of an interrupted restore of this backup. */
  async beginRestore(id: string, request: RestoreRequest): Promise<RestorePlan> {
    return prepareTarget(this.#parts, id, request, request.clusterId === (await this.history.clusterId()));
  }

  async finishRestore(): Promise<void> {
    await deleteKey(this.#parts.store, paths.restore);
  }

  /** Moves new ledger ids far beyond those of another cluster, so that its entries can keep their positions here. */
  async skipLedgerIds(sourceNextId: number): Promise<void> {
    await skipSourceIds(this.#parts, sourceNextId, false);
  }

  /** Takes or renews a hold, which stops trimming. */
  async hold(name: TopicName, id: string): Promise<void> {
    const { log } = await this.#setHold(name, id, holdLeaseMs);
    // Waits for a trim that began before the hold.
    await log.trim();
  }

  async release(name: TopicName, id: string): Promise<void> {
    await this.#setHold(name, id, 0);
  }

  async start(name: TopicName): Promise<TopicStart> {
    return startOfTopic(await this.#source(name));
  }

  async end(name: TopicName, since?: TransactionMark): Promise<TopicEnd> {
    return endOfTopic(this.#parts, await this.#source(name), since);
  }

  async readKeys(name: TopicName, upTo: Position, page: number | undefined): Promise<KeysPage> {
    return (await (await this.#topic(name)).publishing.repeats.keys?.listUpTo(upTo, page)) ?? { lines: '' };
  }

  async read(name: TopicName, range: EntryRange): Promise<EntryPage> {
    return readPage({ clock: this.#parts.clock, owner: name.tenant }, await this.#topic(name), range);
  }

  async loadStatus(name: TopicName): Promise<LoadStatus> {
    const topic = await this.#topic(name);
    return { ...statusOf(topic.log), hasMessages: await hasMessages(topic) };
  }

  /** Begins an import, which closes the topic to clients. */
  beginLoad(name: TopicName, id: string): Promise<LoadStatus> {
    return this.#exclusively(name, async () => statusOf((await this.#begin(name, { id }, undefined)).log));
  }

  /** Creates the topic, or requires it to be empty. It is closed to clients, and its policies are suspended. */
  beginTopicRestore(name: TopicName, id: string, { properties, lastTrimmed }: RestoredTopic): Promise<LoadStatus> {
    return this.#exclusively(name, async () => {
      const isKnown = ([key]: TextPairs[number]): boolean => key !== sourcesKey || this.#parts.broker.features.supports('restoreMarks');
      const { log, isLoading } = await this.#begin(name, { id, keepsIds: true }, properties.filter(isKnown));
      if (isLoading && !markOf(log)?.keepsIds)
        throw backupErrors.LOAD_CONFLICT(name.full, 'an older release began its restore: delete it and run the command again');
      if (isLoading) await log.restorer.begin(lastTrimmed);
      await noteBegun(this.#parts, name);
      return statusOf(log);
    });
  }

  /** `page.reached` is the entry before the page. Returns the last entry that the topic has, after which the caller continues. */
  restoreEntries(name: TopicName, id: string, page: EntryPage, isLast: boolean): Promise<Position> {
    return this.#exclusively(name, async () => {
      const topic = await this.#topic(name);
      earlierCountOf(topic, id);
      if (!markOf(topic.log)?.keepsIds) throw backupErrors.INVALID('this load does not keep message ids');
      return restoreEntries({ clock: this.#parts.clock, owner: name.tenant }, topic, page, isLast);
    });
  }

  restoreKeys(name: TopicName, id: string, lines: string): Promise<void> {
    return this.#exclusively(name, async () => {
      const topic = await this.#topic(name);
      earlierCountOf(topic, id);
      await restoreKeys(topic, lines);
    });
  }

  /** Deletes the topic, unless this load has finished. */
  deleteUnfinished(name: TopicName, id: string): Promise<void> {
    return this.#exclusively(name, async () => {
      earlierCountOf(await this.#topic(name), id);
      await this.#parts.broker.topics.delete(name, { force: true });
    });
  }

  /** `BACKUP_TOPIC_NOT_EMPTY`. */
  deleteEmpty(name: TopicName): Promise<void> {
    return this.#exclusively(name, async () => {
      // Its clients are disconnected as by an unload, so they reconnect. A deletion would end them for good.
      await this.#begin(name, { id: 'displaced' }, []);
      await this.#parts.broker.topics.delete(name, { force: true });
    });
  }

  /** `offset` counts the load's earlier entries. Those that are already stored are only compared. */
  append(name: TopicName, id: string, offset: number, entries: readonly Buffer[]): Promise<void> {
    return this.#exclusively(name, async () => {
      const topic = await this.#topic(name);
      await appendAt(this.#parts.clock, topic, earlierCountOf(topic, id) + offset, entries);
    });
  }

  finishLoad(name: TopicName, id: string, restored?: RestoredState): Promise<void> {
    return this.#exclusively(name, async () => {
      const topic = await this.#topic(name);
      if (!topic.isLoading && statusOf(topic.log).id === id) return;
      const earlierCount = earlierCountOf(topic, id);
      await (restored === undefined ? hideFromDeduplication(topic.log, earlierCount) : restoreState(topic, restored));
      await this.#reopen(topic, id);
    });
  }

  /** Reopens the topic with what has been stored so far. */
  cancelLoad(name: TopicName): Promise<void> {
    return this.#exclusively(name, async () => {
      const topic = await this.#topic(name);
      const mark = markOf(topic.log);
      if (mark === undefined) return;
      if (mark.keepsIds) throw backupErrors.LOAD_CONFLICT(name.full, unfinishedRestoreText(mark.id));
      await hideFromDeduplication(topic.log, mark.earlierCount ?? topic.log.entriesCount);
      await this.#reopen(topic, undefined);
    });
  }

  /** Closes the topic to clients, unless this load has begun already. */
  async #begin(name: TopicName, given: Pick<LoadMark, 'id' | 'keepsIds'>, saved: TextPairs | undefined): Promise<PersistentTopic> {
    const { directory, clusterName } = this.#parts.broker;
    const restored = saved && withAllowedClusters(saved, clusterName, (await directory.tenant(name.tenant))?.allowedClusters ?? []);
    const fresh: LoadMark = { ...given, startedMs: this.#parts.clock.wallMs(), isImport: restored === undefined };
    if (restored !== undefined) await this.#create(name, fresh, restored);
    let topic = await this.#topic(name);
    const status = statusOf(topic.log);
    // A topic that was emptied after its restore can be restored again.
    if (status.id !== fresh.id || (fresh.keepsIds && !status.isLoading && !(await hasMessages(topic)))) {
      if (status.isLoading) throw backupErrors.LOAD_CONFLICT(name.full, 'another restore or import is unfinished');
      if (topic.log.terminatedAt !== undefined) {
        if (status.id === fresh.id) return topic;
        if (restored === undefined) throw backupErrors.LOAD_CONFLICT(name.full, 'it is terminated');
      }
      if (restored !== undefined && (await hasMessages(topic))) throw backupErrors.TOPIC_NOT_EMPTY(name.full);
      await topic.log.setProperties((all) => all.set(loadingKey, JSON.stringify(fresh)));
    }
    const mark = markOf(topic.log);
    if (mark === undefined || mark.earlierCount !== undefined) return topic;
    await this.#parts.broker.topics.unload(name);
    topic = await this.#topic(name);
    if (restored !== undefined) {
      if (await hasMessages(topic)) {
        await this.#reopen(topic, undefined);
        throw backupErrors.TOPIC_NOT_EMPTY(name.full);
      }
      await clearState(topic).catch((error: Error) => {
        topic.lose(error);
        throw topicErrors.UNAVAILABLE(name.full, error.message, { cause: error });
      });
    }
    const { log } = topic;
    await log.setProperties((all) => {
      for (const [key, value] of restored ?? []) all.set(key, value);
      if (restored !== undefined) all.set(createdKey, String(mark.startedMs));
      all.set(loadingKey, JSON.stringify({ ...mark, earlierCount: log.entriesCount }));
    });
    if (restored === undefined) return topic;
    // The restored placement and offload policies take effect.
    await this.#parts.broker.topics.unload(name);
    return this.#topic(name);
  }

  /** Creates the log directly: a restore is not subject to the namespace's limits on new topics. */
  async #create(name: TopicName, mark: LoadMark, restored: TextPairs): Promise<void> {
    const { broker, ledgers, ledgerOptions } = this.#parts;
    if (await ledgers.exists(managedLedgerName(name))) return;
    const policies = await broker.directory.namespace(name.namespaceName);
    if (policies === undefined) throw topicErrors.NAMESPACE_NOT_FOUND();
    const properties = withIdentity(this.#parts, name, new Map(restored).set(loadingKey, JSON.stringify({ ...mark, earlierCount: 0 })));
    await (await ledgers.open(managedLedgerName(name), ledgerOptions(policies), properties)).close();
    // A request that loaded the topic at the same moment shares the closed log.
    await broker.topics.unload(name);
  }

  async #reopen({ log, name }: PersistentTopic, finishedId: string | undefined): Promise<void> {
    try {
      if ([...log.cursors.values()].some(isReplicatorCursor)) await this.#parts.broker.replication.register(name);
      await log.setProperties((all) => {
        all.delete(loadingKey);
        if (finishedId !== undefined) all.set(loadedKey, finishedId);
        setHold(all, 'loaded', { nowMs: this.#parts.clock.wallMs(), durationMs: graceMs });
      });
    } finally {
      await this.#parts.broker.topics.unload(name);
    }
  }

  async #setHold(name: TopicName, id: string, durationMs: number): Promise<PersistentTopic> {
    const topic = await this.#source(name);
    await topic.log.setProperties((all) => setHold(all, id, { nowMs: this.#parts.clock.wallMs(), durationMs }));
    topic.applyHolds();
    return topic;
  }

  async #source(name: TopicName): Promise<PersistentTopic> {
    const topic = await this.#topic(name);
    // An unfinished import must not block the backup of the whole cluster.
    if (!topic.isLoading) await topic.policiesApplied();
    return topic;
  }

  async #topic(name: TopicName): Promise<PersistentTopic> {
    if (isCoordinatorTopic(name)) throw backupErrors.INVALID('the topic of the transaction coordinators cannot be copied');
    return (await this.#parts.broker.topics.load(name, { create: false })) as PersistentTopic;
  }

  /** A repeated request can arrive while the first is still running. */
  async #exclusively<T>({ full }: TopicName, step: () => Promise<T>): Promise<T> {
    if (this.#busy.has(full)) throw topicErrors.UNAVAILABLE(full, 'an earlier request is still writing to it');
    this.#busy.add(full);
    return step().finally(() => this.#busy.delete(full));
  }
}

/** Includes publishes in flight. */
async function hasMessages({ log, compaction }: PersistentTopic): Promise<boolean> {
  const inViewCount = await compaction.withView(async (view) => (await view.log()).entriesCount);
  return (inViewCount ?? 0) + log.entriesCount + log.pendingBytes > 0;
}
