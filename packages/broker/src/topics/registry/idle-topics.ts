import type { TopicName } from '@daybook/proto';
import { parseTopicName, topicNameOfManagedLedger } from '@daybook/proto';
import type { StoredDirectory } from '../../cluster/policies/directory.ts';
import type { ManagedLedgerOptions } from '../../storage/managed-ledger-api.ts';
import { applyLimitsNow } from '../topic/free-space.ts';
import type { PersistentTopic } from '../topic/persistent-topic.ts';
import { overdueTopics, type PolicySources } from './overdue-topics.ts';
import type { ServedTopicsParts } from './served-topics-parts.ts';
import type { ServedTopics } from './topics.ts';

export interface IdleTopicsParts extends Pick<ServedTopicsParts, 'clock' | 'logger' | 'ledgers' | 'ownership'> {
  readonly broker: PolicySources & { readonly topics: ServedTopics; readonly directory: Pick<StoredDirectory, 'redrives'> };
  readonly ledgerOptions: ManagedLedgerOptions;
}

/** A topic that full-disk cleanup has checked is not loaded again for so many rounds. */
const recheckRounds = 10;
/** A topic that has kept its messages, for compaction or a backup, is loaded less and less often. */
const pauseRoundsMax = 64;

/** Loads topics that no client asks for when they have background work to do. */
export class IdleTopics {
  readonly #parts: IdleTopicsParts;
  readonly #checked = new Set<string>();
  #round = 0;
  /** For how many rounds each overdue topic has had the same oldest ledger. */
  #overdue = new Map<string, { readonly ledgerId: number | undefined; readonly roundsCount: number }>();

  constructor(parts: IdleTopicsParts) {
    this.#parts = parts;
  }

  /** While the bookies' disks are full, trims consumed topics. Each is loaded as for a client, so its deletion rules apply. */
  async trim(stop: AbortSignal): Promise<void> {
    const { ledgers, ledgerOptions } = this.#parts;
    if (this.#round++ % recheckRounds === 0) this.#checked.clear();
    for await (const log of ledgers.consumed(ledgerOptions, stop)) {
      const name = topicNameOfManagedLedger(log);
      if (name === undefined || this.#checked.has(log)) continue;
      await this.#visit(name, async (topic) => {
        await topic.storage.trim();
        if (topic.bytesFrom('earliest') > 0) this.#checked.add(log);
      });
    }
  }

  /** Applies retention, TTL and eviction to the topics that nobody has loaded. */
  async expire(stop: AbortSignal): Promise<void> {
    const { broker, clock } = this.#parts;
    const unloaded = broker.topics.idleBacklogs.all().filter(({ name }) => !broker.topics.isLoaded(name));
    const topics = await overdueTopics(broker, { clock, owner: 'idle topics' }, unloaded);
    const before = this.#overdue;
    this.#overdue = new Map();
    for (const { name, space } of topics) {
      const known = before.get(name.full);
      const roundsCount = known !== undefined && known.ledgerId === space?.oldestLedgerEnd.ledgerId ? known.roundsCount + 1 : 1;
      this.#overdue.set(name.full, { ledgerId: space?.oldestLedgerEnd.ledgerId, roundsCount });
      const isDue = roundsCount % pauseRoundsMax === 0 || Number.isInteger(Math.log2(roundsCount));
      if (isDue && !stop.aborted && !broker.topics.isLoaded(name)) await this.#visit(name, (topic) => applyLimitsNow(topic));
    }
  }

  async #visit(name: TopicName, work: (topic: PersistentTopic) => Promise<void>): Promise<void> {
    const { topics } = this.#parts.broker;
    await this.#ifOwn(name, async () => {
      const topic = (await topics.load(name, { create: false })) as PersistentTopic;
      await work(topic);
      // The search for inactive topics sees only loaded ones.
      if (topic.connectionsCount === 0 && (!topic.isFinished || topic.isSealed)) await topics.unload(name);
    });
  }

  /** A redrive continues as soon as its topic is loaded. */
  async resumeRedrives(): Promise<void> {
    const { topics, directory } = this.#parts.broker;
    const { redrives } = directory;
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
    const { topics } = this.#parts.broker;
    for (const log of await this.#parts.ledgers.offloadedLogs()) {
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
