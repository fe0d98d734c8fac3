import { paths } from '@daybook/metadata';
import { deleteEmptyKey } from '@daybook/metadata/internal';
import { managedLedgerName } from '@daybook/proto';
import { healthCheckTopic, heartbeatBroker } from '../../cluster/ownership/lookup.ts';
import type { ServedTopicsParts } from './served-topics-parts.ts';

type HealthCheckCleanupParts = Pick<ServedTopicsParts, 'store' | 'logger' | 'ledgers' | 'liveBrokers'>;

/**
 * Deletes the health-check topics of departed brokers, which no other broker can load or trim. If such a broker is only
 * cut off, or returns, it loses nothing but test messages and creates the topic again.
 */
export class HealthCheckCleanup {
  readonly #parts: HealthCheckCleanupParts;
  #absentBefore: ReadonlySet<string> = new Set();

  constructor(parts: HealthCheckCleanupParts) {
    this.#parts = parts;
  }

  /** A broker has departed if it was also absent at the previous run. */
  async run(stop: AbortSignal): Promise<void> {
    const { store, liveBrokers, logger } = this.#parts;
    const live = new Set(await liveBrokers());
    const absent = new Set<string>();
    for (const namespace of await store.children(`${paths.managedLedgers}/pulsar`)) {
      if (stop.aborted) return;
      const brokerId = heartbeatBroker({ tenant: 'pulsar', namespace });
      if (brokerId === undefined || live.has(brokerId)) continue;
      absent.add(brokerId);
      // The broker may have returned during the preceding deletions.
      if (!this.#absentBefore.has(brokerId) || (await liveBrokers()).includes(brokerId)) continue;
      // A rejection would repeat the run early, and so shorten the time that other brokers have to return.
      await this.#deleteTopic(brokerId).catch((error: unknown) => logger.info({ brokerId, error }, 'cannot delete a health-check topic yet'));
    }
    this.#absentBefore = absent;
  }

  /** The parent keys go last, so the next run finds an interrupted deletion. */
  async #deleteTopic(brokerId: string): Promise<void> {
    const { store, ledgers, logger } = this.#parts;
    const name = healthCheckTopic(brokerId);
    const log = managedLedgerName(name);
    if (await ledgers.exists(log)) {
      await ledgers.delete(log);
      logger.info({ topic: name.full }, 'deleted the health-check topic of a departed broker');
    } else await ledgers.finishDeletion(log);
    for (const parent of paths.parentsOfNamespace(name.namespaceName)) await deleteEmptyKey(store, parent);
  }
}
