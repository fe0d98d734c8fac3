import type { LedgerClient } from '@daybook/ledger';
import { type BookieRegistry, LeaderElection, type MetadataStore, ownFeatureLevel, paths } from '@daybook/metadata';
import type { Features } from '@daybook/metadata/internal';
import type { LedgerId, LedgerMetadata, TopicName } from '@daybook/proto';
import { topicNameOfManagedLedger } from '@daybook/proto';
import type { Clock, DaybookError, Logger, Metrics, Random } from '@daybook/runtime';
import { within } from '@daybook/runtime/internal';
import type { CertificateFiles } from '@daybook/runtime/real';
import { ClusterBackups } from './admin/backup/cluster-backups.ts';
import { ClusterBookies } from './admin/bookies/bookie-operations.ts';
import type { BrokerApi } from './admin/broker-api.ts';
import { BrokerDiagnosis } from './admin/diagnosis/broker-diagnosis.ts';
import { ClusterAdmin } from './admin/operations/cluster-admin.ts';
import { ClusterErasure } from './admin/operations/erasure.ts';
import { deleteInactiveTopics } from './admin/operations/inactive-deletion.ts';
import { reconcileObjects } from './admin/reconcile/reconcile-objects.ts';
import { type ReplicationParts, ReplicationService } from './admin/replication/replication-service.ts';
import { ClusterScalableTopics } from './admin/scalable/cluster-scalable-topics.ts';
import { olderValuesAmong } from './admin/scalable/older-values.ts';
import { SiblingKeys } from './admin/scalable/sibling-keys.ts';
import { addBrokerMetrics } from './broker-metrics.ts';
import { AuditLog } from './cluster/audit/audit-log.ts';
import { BrokerGate } from './cluster/auth/gate.ts';
import { RevocationCopies } from './cluster/auth/revocation-copies.ts';
import type { ClusterCalls } from './cluster/calls/cluster-calls.ts';
import { watchClockSkew } from './cluster/ownership/clock-skew.ts';
import { ClusterFeatures } from './cluster/ownership/cluster-features.ts';
import { Isolation } from './cluster/ownership/isolation.ts';
import { LiveBrokers } from './cluster/ownership/live-brokers.ts';
import { heartbeatBroker } from './cluster/ownership/lookup.ts';
import { Membership } from './cluster/ownership/membership.ts';
import { checkMinimumLevel } from './cluster/ownership/minimum-level.ts';
import { Ownership } from './cluster/ownership/ownership.ts';
import { PartitionMonitor } from './cluster/ownership/partition-monitor.ts';
import { bootstrap } from './cluster/policies/bootstrap.ts';
import { StoredDirectory } from './cluster/policies/directory.ts';
import { newIncarnation } from './cluster/policies/incarnation.ts';
import { ledgerOptionsBy } from './cluster/policies/ledger-place.ts';
import type { Policies } from './cluster/policies/namespace-policies.ts';
import { encodeRecord, readRecord } from './cluster/policies/records.ts';
import { StoredSettings } from './cluster/policies/shared-settings.ts';
import { CountLimits } from './cluster/quotas/count-limits.ts';
import { StoredCounts } from './cluster/quotas/stored-counts.ts';
import { TenantQuotas } from './cluster/quotas/tenant-quotas.ts';
import { StoredSchemas } from './cluster/schemas/stored-schemas.ts';
import type { BrokerContext } from './common/broker-context.ts';
import type { BrokerConfig } from './common/config/config.ts';
import { Accounts } from './common/contract/accounts.ts';
import type { BrokerProbes, Owner, PeerServices, ToBrokers } from './common/contract/broker.ts';
import { MessageMemory } from './common/memory/message-memory.ts';
import { connectCluster } from './connect-cluster.ts';
import { ClusterTransactions } from './features/transactions/cluster-transactions.ts';
import { encryptedToBrokers } from './front-ends/shared/broker-connections.ts';
import { Housekeeping } from './housekeeping.ts';
import { brokerLimits } from './limits.ts';
import { newLoadBalance } from './new-load-balance.ts';
import { openTier } from './open-tier.ts';
import { isOutOfSpace } from './storage/chain/space.ts';
import type { ManagedLedgers } from './storage/managed-ledgers.ts';
import { createManagedLedgers } from './storage/managed-ledgers.ts';
import { readInstanceId } from './storage/offload/ledger-description.ts';
import type { ObjectStore } from './storage/offload/objects/object-store.ts';
import type { Tier } from './storage/offload/tier.ts';
import { readOwnPolicies } from './topics/base/own-policies.ts';
import { Tombstones } from './topics/base/tombstones.ts';
import { StoredPartitions } from './topics/partitions/partitioned-topics.ts';
import { producerNames } from './topics/publish/producer-names.ts';
import { HealthCheck } from './topics/registry/health-check.ts';
import { IdleTopics } from './topics/registry/idle-topics.ts';
import { ServedTopics } from './topics/registry/topics.ts';

export interface BrokerParts extends Pick<ReplicationParts, 'remoteLink'> {
  config: BrokerConfig;
  /** `host:port` under which clients and the other brokers reach this one's HTTP service. */
  brokerId: string;
  version: string;
  clock: Clock;
  /** By which the tokens of clients expire. Default: `clock`. */
  tokenClock?: Clock;
  random: Random;
  /** All parts below are the caller's: they are closed after the broker. */
  store: MetadataStore;
  ledgers: LedgerClient;
  registry: BookieRegistry;
  logger: Logger;
  metrics?: Metrics;
  /** Replaces the configured offload driver. The broker closes it. */
  objectStore?: ObjectStore | undefined;
  /** There is no other bookie, and never will be: policies that want more copies have no effect. */
  hasOneBookie?: boolean;
  /** What the process may use at most; unknown: enough. */
  usableMemoryBytes?: number;
  /** Where the metadata is, as tools are told. */
  metadataStoreUrl?: string;
  /** With it brokers talk to each other encrypted: this one's port for that, and what it shows and trusts. */
  brokerTls?: { readonly port: number; readonly certificates: CertificateFiles } | undefined;
}

type SharedWithTopics = Pick<ConstructorParameters<typeof ServedTopics>[0], 'tombstones' | 'counts' | 'forget' | 'ledgerOptions' | 'policies'>;

/** A broker without its front ends: hand it to `startFrontEnd`. */
export interface Broker extends BrokerApi {
  /**
   * It is about to be closed: not ready any more, so that new clients are sent elsewhere, while it goes on serving. Resolves when the other brokers may know: from then
   * on its front end may be closed, and they still leave it its topics.
   */
  announceEnd(): Promise<void>;
  /** Announces the shutdown, and hands the bundles to other brokers while the front end still serves. Never rejects. */
  drain(): Promise<void>;
  /** Topics are unloaded (their sessions are told), claims given up. Idempotent. */
  close(): Promise<void>;
}

/** Makes the cluster's first records if they are missing and joins the live brokers. Topics are loaded when somebody asks for them. */
export async function openBroker(parts: BrokerParts): Promise<Broker> {
  const broker = new RunningBroker({ ...parts, tier: await openTier(parts) });
  try {
    await broker.start();
  } catch (error) {
    await broker.close().catch(() => undefined);
    throw error;
  }
  return broker;
}

/** The remaining topics are then closed all at once. */
const drainMaxMs = 10_000;
const noticesMaxMs = 1000;

type OpeningParts = BrokerParts & { readonly tier: Tier | undefined };

class RunningBroker implements Broker {
  readonly brokerId: string;
  readonly clusterName: string;
  readonly version: string;
  readonly features: ClusterFeatures & Features;
  readonly settings: StoredSettings;
  readonly cluster: ClusterCalls;
  readonly admin: ClusterAdmin;
  readonly topics: ServedTopics;
  readonly partitionedTopics: StoredPartitions;
  readonly scalableTopics: ClusterScalableTopics;
  readonly directory: StoredDirectory;
  readonly quotas: TenantQuotas;
  readonly schemas: StoredSchemas;
  readonly transactions: ClusterTransactions;
  readonly replication: ReplicationService;
  readonly backups: ClusterBackups;
  readonly diagnosis: BrokerDiagnosis;
  readonly gate: BrokerGate;
  readonly revocationCopies: RevocationCopies;
  readonly metadataStoreUrl: string;
  readonly toBrokers: ToBrokers;
  readonly bookies: BookieRegistry;
  readonly bookieOperations: ClusterBookies;
  readonly erasure: ClusterErasure;
  readonly memory: MessageMemory;
  readonly accounts: Accounts;
  readonly #parts: OpeningParts & BrokerContext;
  readonly #audit: AuditLog;
  readonly logs: ManagedLedgers;
  readonly #ownership: Ownership;
  #instanceId: string | undefined;
  readonly brokers: LiveBrokers;
  readonly #isolation: Isolation;
  readonly #health: HealthCheck;
  readonly #countLimits: CountLimits;
  readonly #stop = new AbortController();
  readonly #membership: Membership;
  #isEnding = false;
  #election: LeaderElection | undefined;
  #housekeeping: Housekeeping | undefined;
  #deletingInactive: Promise<void> | undefined;
  #peers: PeerServices | undefined;
  #closing: Promise<void> | undefined;

  constructor(parts: OpeningParts) {
    const { config, brokerId, clock, random, store, registry } = parts;
    const limits = brokerLimits(config, parts.usableMemoryBytes);
    const logger = parts.logger.child({ component: 'broker' });
    this.#parts = { ...parts, logger, stop: this.#stop.signal, liveBrokers: () => this.liveBrokers() };
    this.#audit = new AuditLog(parts);
    this.brokerId = brokerId;
    this.clusterName = config.clusterName;
    this.version = parts.version;
    this.settings = new StoredSettings({ ...this.#parts, changed: () => this.topics.settingsChanged() });
    this.metadataStoreUrl = parts.metadataStoreUrl ?? 'embedded';
    this.revocationCopies = new RevocationCopies({ ...this.#parts, place: limits.ledgers });
    this.bookies = registry;
    this.memory = new MessageMemory(this.#parts, limits.memory);
    this.accounts = new Accounts(clock);
    this.bookieOperations = new ClusterBookies(this.#parts);
    this.schemas = new StoredSchemas(store, clock, (tenant, write) => this.quotas.admitSchemaVersion(tenant, write));
    this.directory = this.#newDirectory();
    this.features = new ClusterFeatures(this.#parts);
    this.gate = new BrokerGate({ ...this.#parts, audit: this.#audit, directory: this.directory });
    const policies = (namespaceName: string) => this.directory.storedPolicies(namespaceName);
    this.brokers = new LiveBrokers(store, brokerId, clock);
    const tlsPortOf = (otherId: string) => this.brokers.tlsPortOf(otherId);
    this.toBrokers = parts.brokerTls === undefined ? {} : encryptedToBrokers({ ...parts.brokerTls, logger, tlsPortOf });
    this.#isolation = new Isolation(this.directory.isolationRules(config.clusterName), clock);
    this.#ownership = this.#newOwnership();
    this.#membership = this.#newMembership();
    this.logs = this.#newManagedLedgers(limits);
    const counts = new StoredCounts({ store, clock, ledgers: this.logs });
    this.#countLimits = new CountLimits(this.#parts);
    this.quotas = this.#newQuotas(counts);
    const tombstones = new Tombstones(clock);
    const forget = this.#forget.bind(this);
    const ledgerOptions = parts.hasOneBookie ? () => limits.ledgers : ledgerOptionsBy(limits.ledgers);
    this.partitionedTopics = new StoredPartitions({
      store,
      clock,
      random,
      forget,
      ledgers: this.logs,
      ledgerOptions,
      policies,
      tombstones,
      logger,
      admit: (...creation) => this.topics.creation.admit(...creation),
      accountOf: (tenant) => this.quotas.account(tenant),
      siblingKeys: new SiblingKeys(this, clock),
      olderValuesAmong: (partition, keys, everywhere) => olderValuesAmong(this, partition, keys, everywhere),
      saw: (name, topic) => this.admin.notice(name, topic),
    });
    this.replication = new ReplicationService(this.#parts, this, { ownership: this.#ownership, ledgers: this.logs });
    const shared = { ...this.#parts, broker: this };
    this.admin = new ClusterAdmin(shared);
    this.erasure = new ClusterErasure({ ...shared, logs: this.logs, bookies: this.bookieOperations });
    this.cluster = connectCluster(shared, () => this.#peers);
    this.transactions = new ClusterTransactions(shared);
    this.topics = this.#newTopics(limits, { tombstones, counts, forget, ledgerOptions, policies });
    this.scalableTopics = new ClusterScalableTopics({ ...shared, cluster: this.cluster });
    this.backups = new ClusterBackups({ ...shared, ledgers: this.logs, ledgerOptions });
    this.diagnosis = this.#newDiagnosis();
    this.#health = new HealthCheck({ brokerId, clock, random, topics: this.topics });
    if (parts.metrics !== undefined) addBrokerMetrics(parts.metrics, this, this.#parts);
  }

  #newTopics(limits: ReturnType<typeof brokerLimits>, shared: SharedWithTopics): ServedTopics {
    const { config, brokerId, clock, random, logger, store, liveBrokers } = this.#parts;
    return new ServedTopics({
      transactions: this.transactions,
      replication: this.replication,
      partitioned: this.partitionedTopics,
      schemas: this.schemas,
      cluster: this.cluster,
      features: this.features,
      countLimits: this.#countLimits,
      quotas: this.quotas,
      audit: this.#audit,
      accounts: this.accounts,
      consumesIn: (namespaceName, role) => this.gate.consumesIn(namespaceName, role),
      brokerId,
      clock,
      random,
      logger,
      store,
      liveBrokers,
      ...shared,
      redrives: this.directory.redrives,
      ledgers: this.logs,
      ownership: this.#ownership,
      resourceGroup: (name: string) => this.directory.resourceGroups.get(name),
      brokerPolicies: () => this.settings.policies,
      limits: limits.dispatch,
      ...limits.rates,
      ...limits.deduplication,
      memory: this.memory.delivering,
      makeProducerName: producerNames(config.clusterName, random),
      isAuthorizing: config.authenticationEnabled && config.authorizationEnabled,
    });
  }

  #newManagedLedgers({ tailCacheBytesMax, backlogYieldMaxMs, memory }: ReturnType<typeof brokerLimits>): ManagedLedgers {
    const settings = { tailCacheBytesMax, backlogYieldMaxMs, totalAppendBytesMax: memory.appendBytesMax };
    return createManagedLedgers({
      ...this.#parts,
      settings,
      features: this.features,
      isSessionBound: true,
      onDeleting: (log, store) => this.#logDeleted(log, store),
    });
  }

  #newDirectory(): StoredDirectory {
    const { config, store } = this.#parts;
    const bundlesCount = config.defaultNumberOfNamespaceBundles;
    const topics = {
      list: async (namespaceName: string) => [
        ...(await this.topics.list(namespaceName)),
        ...(await this.partitionedTopics.list(namespaceName, 'non-persistent')),
      ],
      policiesOf: (name: TopicName) => readOwnPolicies(this.logs, this.partitionedTopics, name),
      finishDeletionsIn: async (namespaceName: string, view: MetadataStore) => {
        await this.topics.deletions.finishIn(namespaceName, view);
        await this.schemas.forgetAllIn(namespaceName, view);
      },
    };
    return new StoredDirectory(store, {
      clusterName: config.clusterName,
      bundlesCount,
      topics,
      revoking: async (scope) => (this.features.supports('rightsCopies') ? this.revocationCopies.announce(scope) : undefined),
      revoked: async (scope) => (this.features.supports('rightsCopies') ? this.revocationCopies.update(scope) : undefined),
      newIncarnation: () => newIncarnation(this.#parts),
      newShardsId: () => Buffer.from(this.#parts.random.bytes(8)).toString('hex'),
      admit: (tenant, create) => this.quotas.admitToDirectory(tenant, create),
    });
  }

  #newQuotas(counts: StoredCounts): TenantQuotas {
    return new TenantQuotas({
      ...this.#parts,
      broker: this,
      counts,
      limits: this.#countLimits,
      ledgers: this.logs,
      ownership: this.#ownership,
      topics: () => this.topics,
      changed: (tenant) => this.topics.quotasChanged(tenant),
    });
  }

  #newDiagnosis(): BrokerDiagnosis {
    return new BrokerDiagnosis({
      ...this.#parts,
      broker: this,
      topics: this.topics,
      quotas: this.quotas,
      isolation: this.#isolation,
      backups: this.backups.history,
    });
  }

  #newMembership(): Membership {
    const { brokerTls } = this.#parts;
    const webServiceUrlTls = brokerTls && `https://${this.brokerId.replace(/\d+$/, String(brokerTls.port))}`;
    return new Membership({
      ...this.#parts,
      brokers: this.brokers,
      record: { webServiceUrl: this.#webServiceUrl, webServiceUrlTls, brokerVersionString: this.version, featureLevel: ownFeatureLevel },
      abandonTopics: (error) => {
        this.#ownership.forgetAll();
        this.topics.abandonAll(error);
      },
      disconnectClients: (reason) => this.#peers?.disconnectClients?.(reason),
    });
  }

  #newOwnership(): Ownership {
    return new Ownership({
      ...this.#parts,
      bundlesCountDefault: this.#parts.config.defaultNumberOfNamespaceBundles,
      policies: (namespaceName) => this.directory.storedPolicies(namespaceName),
      isEnding: (brokerId) => this.brokers.isEnding(brokerId),
      allowed: (namespaceName, brokerIds) => this.#isolation.allowed(namespaceName, brokerIds),
      placeOf: async (bundle) => (await this.directory.bundlePlaces.get(bundle))?.brokerId as string | undefined,
      refusal: () => this.cutOff,
      taken: (bundle) => this.topics.abandon(bundle),
    });
  }

  async #logDeleted(log: string, store: MetadataStore): Promise<void> {
    const name = topicNameOfManagedLedger(log);
    if (name !== undefined) this.quotas.account(name.tenant)?.storage?.deleted(name);
    // A log that lost the race for its name must leave the partitioned topic's state alone.
    if (name !== undefined && (await this.partitionedTopics.find(name)) === undefined) await this.#forget(name, store);
  }

  /** Removes the grants and the schema of a deleted topic. Those of a partition last as long as its topic. */
  async #forget(name: TopicName, store = this.#parts.store): Promise<void> {
    if (name.partition !== undefined || heartbeatBroker(name) !== undefined) return;
    await this.directory.revokeTopicGrants(name, store);
    // A non-persistent topic shares the schema of the persistent topic with its name.
    if (name.domain === 'persistent') await Promise.all([this.schemas.forget(name, store), this.scalableTopics.forget(name, store)]);
  }

  usePeers(peers: PeerServices): void {
    const { probes } = peers;
    if (probes !== undefined && this.#peers?.probes === undefined) this.#monitor(probes);
    this.#peers = peers;
  }

  #monitor(probes: BrokerProbes): void {
    const { store, ledgers, config } = this.#parts;
    const parts = { ...this.#parts, probes, peers: () => this.brokers.others() };
    void watchClockSkew({ ...parts, measured: (skewed) => this.diagnosis.skewMeasured(skewed) });
    // The embedded store has no sessions.
    if (store.sessionTimeoutMs === 0) return;
    void new PartitionMonitor({
      ...parts,
      ackQuorumSize: config.managedLedgerDefaultAckQuorum,
      pingBookie: async (bookieId) => (await ledgers.diskSpace(bookieId)) !== undefined,
      partitioned: (partition, witness) => this.#membership.withdraw(partition, witness),
      bookiesReachable: () => this.#membership.endBookiePartition(),
    }).run();
  }

  get cutOff(): DaybookError | undefined {
    return this.#membership.cutOff;
  }

  async instanceId(): Promise<string> {
    this.#instanceId ??= await readInstanceId(this.#parts.store);
    return this.#instanceId ?? '';
  }

  ledgerMetadata(ledgerId: LedgerId): Promise<LedgerMetadata> {
    return this.#parts.ledgers.metadata(ledgerId);
  }

  get policies(): Readonly<Policies> {
    return this.settings.policies;
  }

  get isReady(): boolean {
    return this.#membership.isJoined && !this.#isEnding;
  }

  get isOutOfSpace(): boolean {
    return isOutOfSpace({ ackQuorumSize: this.#parts.config.managedLedgerDefaultAckQuorum }, this.bookies);
  }

  async announceEnd(): Promise<void> {
    this.#isEnding = true;
    try {
      await this.brokers.announceEnd();
    } catch (error) {
      // Its topics may change hands while they are being closed: then some messages come twice, and none is lost.
      this.#parts.logger.debug({ error }, 'could not notify the other brokers of the shutdown');
    }
  }

  async drain(): Promise<void> {
    const { store, clock, logger } = this.#parts;
    await this.announceEnd();
    if (store.session !== 'connected') return;
    const handOver = async (): Promise<void> => ((await this.brokers.hasSuccessor()) ? this.topics.handover.drain(this.#stop.signal) : undefined);
    await within(clock, drainMaxMs, handOver()).catch((error: unknown) => logger.info({ error }, 'could not hand over every bundle'));
    if (!this.features.supports('tellPositions')) return;
    // The readers of this front end may stay away until their topics have forgotten which trimmed messages matched.
    await within(clock, noticesMaxMs, this.cluster.everywhere().call('tellPositions', {})).catch((error: unknown) =>
      logger.debug({ error }, 'could not tell the readers their positions'),
    );
  }

  async start(): Promise<void> {
    const { store, config, logger } = this.#parts;
    await checkMinimumLevel(store);
    await bootstrap(store, {
      random: this.#parts.random,
      clusterName: config.clusterName,
      bundlesCount: config.defaultNumberOfNamespaceBundles,
      webServiceUrl: this.#webServiceUrl,
      brokerServiceUrl: undefined,
    });
    await reconcileObjects(this.#parts);
    await Promise.all([this.gate.start(), this.settings.load()]);
    await this.#membership.start();
    // Again, because a broker that raises the minimum can see this one only now.
    await Promise.all([checkMinimumLevel(store), this.features.start(), this.quotas.start()]);
    // In the background: nothing that clients do waits for a leader.
    this.#election = new LeaderElection({
      store,
      clock: this.#parts.clock,
      path: paths.brokerElection,
      candidate: encodeRecord({ brokerId: this.brokerId, serviceUrl: this.#webServiceUrl }),
      onChange: (state) => logger.info({ state: state.at }, 'broker election'),
    });
    const isLeader = () => this.#election?.state.at === 'leading';
    const shared = { ...this.#parts, broker: this, ledgers: this.logs };
    this.#housekeeping = new Housekeeping({
      ...shared,
      balance: newLoadBalance(this.#parts, this, this.#isolation),
      idle: new IdleTopics({ ...shared, ledgerOptions: brokerLimits(config, this.#parts.usableMemoryBytes).ledgers, ownership: this.#ownership }),
      isLeader,
    });
    this.#deletingInactive = deleteInactiveTopics(shared);
    void this.diagnosis.run();
    void this.replication.run(this.#stop.signal);
    logger.info({ broker: this.brokerId }, 'broker open');
  }

  liveBrokers(): Promise<readonly string[]> {
    return this.brokers.list();
  }

  async leaderBroker(): Promise<string | undefined> {
    const found = await readRecord(this.#parts.store, paths.brokerElection.leader);
    return typeof found?.record.brokerId === 'string' ? found.record.brokerId : undefined;
  }

  async owner(name: TopicName): Promise<Owner> {
    return this.topics.isLoaded(name) ? { brokerId: this.brokerId, isSelf: true } : this.#ownership.owner(name);
  }

  checkHealth(): Promise<void> {
    return this.#health.run();
  }

  close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  get #webServiceUrl(): string {
    return `http://${this.brokerId}`;
  }

  async #close(): Promise<void> {
    this.#stop.abort();
    this.gate.close();
    this.#audit.close();
    this.features.close();
    this.settings.close();
    this.quotas.close();
    await this.#membership.close();
    await this.#election?.close();
    // It may wait for bookies or metadata, as long as logs are not closed.
    const housekeeping = Promise.all([this.#housekeeping?.ended, this.#deletingInactive]);
    this.#parts.tier?.cancel();
    await this.topics.close();
    this.replication.link.close();
    await this.logs.close();
    await housekeeping;
    this.#parts.tier?.store.close();
    await this.#ownership.releaseAll();
    await this.brokers.leave().catch((error: unknown) => {
      // The key goes with the session anyway.
      this.#parts.logger.debug({ error }, 'could not deregister the broker');
    });
    this.#parts.logger.info({ broker: this.brokerId }, 'broker closed');
  }
}
