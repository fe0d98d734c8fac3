import { comparePositions, type Position, type TopicName } from '@daybook/proto';
import { TaskSet } from '@daybook/runtime';
import type { Policies } from '../../cluster/policies/namespace-policies.ts';
import { type ClusterMigration, clusterMigrationKey, type MigrationTarget } from '../../common/contract/cluster-migration.ts';
import { topicErrors } from '../../common/contract/errors.ts';
import type { Reason } from '../../common/contract/explanation.ts';
import type { Replicator } from '../../common/contract/replication.ts';
import type { ConsumerSession, ProducerOptions } from '../../common/contract/topic.ts';
import type { Cursor, ManagedLedger } from '../../storage/managed-ledger-api.ts';
import type { TopicHost } from '../base/topic-host.ts';
import type { Migration, Producers } from '../publish/producers.ts';

interface MigratingSubscription {
  readonly name: string;
  readonly consumers: readonly { readonly session: ConsumerSession }[];
  /** Absent on a non-persistent topic. */
  readonly cursor?: Pick<Cursor, 'isDurable' | 'backlog'>;
}

export interface MigratingTopic {
  readonly name: TopicName;
  readonly log?: Pick<ManagedLedger, 'lastConfirmed' | 'countBetween'>;
  readonly replication?: { readonly replicators: ReadonlyMap<string, Replicator> } | undefined;
  readonly subscriptions: Iterable<MigratingSubscription>;
}

type ProducerKind = Pick<ProducerOptions, 'forwards' | 'replicatesFrom'>;

const checkMs = 250;
const retryMs = 2_000;

/** Starts, keeps or ends the migration of a topic, as the policies say. The broker's own topics stay. */
export function followMigration(host: TopicHost, topic: MigratingTopic, producers: Producers, namespace: Readonly<Policies>): void {
  const migration = host.brokerPolicies[clusterMigrationKey] as ClusterMigration | undefined;
  const isMigrated = (migration?.migrated || namespace.migrated === true) && topic.name.tenant !== 'pulsar';
  const target = isMigrated ? migration?.migratedClusterUrl : undefined;
  if (JSON.stringify(target) === JSON.stringify(producers.migration?.target)) return;
  producers.migration?.close();
  producers.migration = target && new TopicMigration(host, topic, producers, target);
}

/**
 * Sends the clients of one topic to another cluster (PIP-188). Producers are refused at once, and redirected when the target has
 * the subscriptions and all replicated messages. Consumers follow when their subscription has no backlog. Nothing is stored, so
 * clearing the mark undoes it.
 */
class TopicMigration implements Migration {
  readonly target: MigrationTarget;
  readonly #host: TopicHost;
  readonly #topic: MigratingTopic;
  readonly #producers: Producers;
  readonly #tasks: TaskSet;
  /** What producers still wait for. */
  #obstacle: string | undefined = 'its last messages are being stored';

  constructor(host: TopicHost, topic: MigratingTopic, producers: Producers, target: MigrationTarget) {
    this.target = target;
    this.#host = host;
    this.#topic = topic;
    this.#producers = producers;
    this.#tasks = new TaskSet((error) => host.logger.warn({ topic: topic.name.full, error }, 'the migration has stopped; unload the topic'));
    this.#tasks.run('topic migration', (stop) => this.#run(stop));
  }

  /** Dead letters and remote replicators still come in, or consumers could not finish. */
  refusal(producer: ProducerKind): Error | undefined {
    if (producer.forwards !== undefined || producer.replicatesFrom !== undefined) return undefined;
    const { full } = this.#topic.name;
    return this.#obstacle === undefined ? topicErrors.MIGRATED(full, this.#addresses) : topicErrors.MIGRATING(full, this.explain().text);
  }

  explain(): Reason {
    const isDone = this.#obstacle === undefined;
    return {
      code: isDone ? 'migrated' : 'migrating',
      text: isDone ? `the topic has moved to ${this.#addresses}` : `the topic is moving to ${this.#addresses}, but ${this.#obstacle}`,
      wayOut: isDone ? 'publish to the new cluster' : 'wait, remove the cause, or clear the migration mark',
    };
  }

  close(): void {
    void this.#tasks.close();
  }

  get #addresses(): string {
    return Object.values(this.target).join(', ');
  }

  async #run(stop: AbortSignal): Promise<void> {
    const { clock } = this.#host;
    const { log } = this.#topic;
    const clients = () => this.#producers.list().filter(({ claims }) => this.refusal(claims) !== undefined);
    const until = async (holds: () => boolean): Promise<void> => {
      do await clock.sleep(checkMs, stop);
      while (!stop.aborted && !holds());
    };
    await until(() => {
      for (const producer of clients()) producer.evict();
      return clients().length === 0;
    });
    if (log !== undefined) {
      const end = log.lastConfirmed;
      await this.#createSubscriptions(stop);
      await until(() => this.#isReplicated(end));
    }
    this.#obstacle = undefined;
    await until(() => {
      this.#redirectConsumers();
      return false;
    });
  }

  /** A subscription that its consumers created later would miss what the producers have published there by then. */
  async #createSubscriptions(stop: AbortSignal): Promise<void> {
    const { clock, replication } = this.#host;
    for (const { name, cursor } of [...this.#topic.subscriptions]) {
      while (cursor?.isDurable && !stop.aborted) {
        try {
          await replication?.createSubscriptionAt(this.target, this.#topic.name, name, stop);
          break;
        } catch (error) {
          this.#obstacle = `subscription ${name} cannot be created there: ${(error as Error).message}`;
          await clock.sleep(retryMs, stop);
        }
      }
    }
  }

  #isReplicated(end: Position): boolean {
    const behind = [...(this.#topic.replication?.replicators.values() ?? [])].filter(
      ({ confirmedUpTo }) => comparePositions(confirmedUpTo, end) < 0 && this.#topic.log?.countBetween(confirmedUpTo, end) !== 0,
    );
    if (behind.length > 0) this.#obstacle = `replication to ${behind.map(({ remoteCluster }) => remoteCluster).join(', ')} has not caught up`;
    return behind.length === 0;
  }

  /** Readers stay: their clients would resume from a message id, which means another message in the other cluster. */
  #redirectConsumers(): void {
    for (const { cursor, consumers } of [...this.#topic.subscriptions])
      if (cursor === undefined || (cursor.isDurable && cursor.backlog === 0))
        for (const { session } of [...consumers]) session.migrated?.(this.target);
  }
}
