import { type MetadataStore, paths } from '@daybook/metadata';
import { type TopicName, topicNameOfManagedLedger } from '@daybook/proto';
import type { DeletePartition } from '../../common/contract/broker.ts';
import { attemptEach } from '../../common/rules/attempt-each.ts';
import { logOfCompacted } from '../../storage/stored-state.ts';
import { PersistentTopic } from '../topic/persistent-topic.ts';
import type { ServedTopicsParts } from './served-topics-parts.ts';

interface LocalTopics {
  /** Defined while the topic is opening, served or ending here; `topic` only while it is served. */
  entryOf(name: TopicName): { at: string; topic?: unknown } | undefined;
  underWay(name: TopicName): Promise<unknown> | undefined;
  delete(name: TopicName, incarnation: string): Promise<void>;
  /** Runs `work` while loads of the topic wait, then releases the bundle if it is unused. */
  end(name: TopicName, bundle: string | undefined, work: () => Promise<void>): Promise<void>;
}

/** Finishes the deletions that a crash or an outage has interrupted. */
export class InterruptedDeletions {
  readonly #parts: ServedTopicsParts;
  readonly #topics: LocalTopics;

  constructor(parts: ServedTopicsParts, topics: LocalTopics) {
    this.#parts = parts;
    this.#topics = topics;
  }

  /** Those of topics that this broker would serve. */
  async finishOwn(): Promise<void> {
    const { ledgers, ownership, logger, partitioned } = this.#parts;
    await attemptEach(await ledgers.deletions(), async (log) => {
      const compactedOf = logOfCompacted(log);
      const name = topicNameOfManagedLedger(compactedOf ?? log);
      if (name === undefined || !(await ownership.isOwn(name))) return;
      const entry = this.#topics.entryOf(name);
      try {
        if (compactedOf !== undefined && entry?.topic instanceof PersistentTopic) await entry.topic.compaction.finishDeletions();
        if (entry !== undefined) return;
        if (compactedOf === undefined) await partitioned.finishDeletion(name, this.#deletePartition);
        const lease = await ownership.claim(name);
        if (this.#topics.entryOf(name) === undefined)
          await this.#topics.end(name, lease?.bundle ?? '', () => ledgers.finishDeletion(log, lease?.store));
      } catch (error) {
        logger.info({ topic: name.full, error }, 'a deletion that was interrupted cannot be finished yet');
      }
    });
  }

  /** Those of a whole namespace, whoever would serve them. Only for one in which no topic can be created any more. */
  async finishIn(namespaceName: string, fenced?: MetadataStore): Promise<void> {
    const { store, ledgers, partitioned } = this.#parts;
    for (const name of await partitioned.deletionsIn(namespaceName)) await partitioned.finishDeletion(name, this.#deletePartition);
    for (const encoded of await store.children(paths.topicsOfNamespace(namespaceName))) {
      const log = `${namespaceName}/persistent/${encoded}`;
      const name = topicNameOfManagedLedger(log);
      if (name !== undefined) await this.#topics.underWay(name);
      await ledgers.finishDeletion(log, fenced);
    }
  }

  readonly #deletePartition: DeletePartition = async (name, incarnation) => {
    const { cluster } = this.#parts;
    if (this.#topics.entryOf(name) !== undefined) await this.#topics.delete(name, incarnation);
    else await cluster.at({ name, incarnation }).call('topic', 'delete', { force: true });
  };
}
