import type { TopicName } from '@daybook/proto';
import { parseTopicName, topicNameOfManagedLedger } from '@daybook/proto';
import type { Logger } from '@daybook/runtime';
import type { Ownership } from '../cluster/ownership/ownership.js';
import type { NamedRecords } from '../common/contract/broker.js';
import type { ManagedLedgerOptions, ManagedLedgers } from '../storage/managed-ledger-api.js';
import type { ServedTopics } from './topics.js';

export interface IdleTopicsParts {
  readonly topics: ServedTopics;
  readonly ledgers: ManagedLedgers;
  readonly ledgerOptions: ManagedLedgerOptions;
  readonly ownership: Pick<Ownership, 'isOwn'>;
  readonly logger: Pick<Logger, 'info'>;
  /** The dead-letter topics on which a redrive may be running. */
  readonly redrives: NamedRecords;
}

/** A topic that full-disk cleanup has checked is not loaded again for so many rounds. */
const recheckRounds = 10;

/** Loads topics that no client asks for when they have background work to do. */
export class IdleTopics {
  readonly #parts: IdleTopicsParts;
  readonly #checked = new Set<string>();
  #round = 0;

  constructor(parts: IdleTopicsParts) {
    this.#parts = parts;
  }

  /** While the bookies' disks are full, trims consumed topics. Each is loaded as for a client, so its deletion rules apply. */
  async trim(stop: AbortSignal): Promise<void> {
    const { topics, ledgers, ledgerOptions } = this.#parts;
    if (this.#round++ % recheckRounds === 0) this.#checked.clear();
    for await (const log of ledgers.consumed(ledgerOptions, stop)) {
      const name = topicNameOfManagedLedger(log);
      if (name === undefined || this.#checked.has(log)) continue;
      await this.#ifOwn(name, async () => {
        const topic = await topics.load(name, { create: false });
        await topic.storage.trim();
        if (topic.bytesFrom('earliest') > 0) this.#checked.add(log);
        if (topic.connectionsCount === 0) await topics.unload(name);
      });
    }
  }

  /** A redrive continues as soon as its topic is loaded. */
  async resumeRedrives(): Promise<void> {
    const { topics, redrives } = this.#parts;
    for (const full of Object.keys(await redrives.all())) {
      const name = parseTopicName(full);
      await this.#ifOwn(name, async () => {
        const topic = (await topics.exists(name)) ? await topics.load(name, { create: false }) : undefined;
        if (topic?.storage.deadLetters.status.status !== 'RUNNING') await redrives.delete(full);
      });
    }
  }

  /** Topics with offloaded ledgers stay loaded, so that interrupted uploads, the deletion lag and retention are handled. */
  async loadOffloaded(stop: AbortSignal): Promise<void> {
    const { topics, ledgers } = this.#parts;
    for (const log of await ledgers.offloadedLogs()) {
      const name = topicNameOfManagedLedger(log);
      if (stop.aborted || name === undefined || topics.isLoaded(name)) continue;
      await this.#ifOwn(name, async () => {
        if (await topics.exists(name)) await topics.load(name, { create: false });
      });
    }
  }

  async #ifOwn(name: TopicName, work: () => Promise<void>): Promise<void> {
    try {
      if (await this.#parts.ownership.isOwn(name)) await work();
    } catch (error) {
      this.#parts.logger.info({ topic: name.full, error }, 'cannot load an idle topic: retrying in a minute');
    }
  }
}
