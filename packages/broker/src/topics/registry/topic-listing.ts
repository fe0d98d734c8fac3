import { OneAtATime, takeTurn } from '@daybook/runtime/internal';
import { storedLogs } from '../../cluster/quotas/stored-counts.ts';
import type { TopicGroup } from '../../common/contract/topic-groups.ts';
import type { Work } from '../../common/contract/work.ts';
import type { ServedTopicsParts } from './served-topics-parts.ts';

/** Lists the persistent topics of namespaces. A tenant has one list in memory at a time. */
export class TopicListing {
  readonly #parts: ServedTopicsParts;
  readonly #lists = new OneAtATime();

  constructor(parts: ServedTopicsParts) {
    this.#parts = parts;
  }

  /** The topics in no order, without naming partitions. The tenant's next list waits until `use` has ended, so `use` must not list. */
  withGroups<T>(namespaceName: string, use: (groups: readonly TopicGroup[], work: Work) => Promise<T>): Promise<T> {
    const work = { clock: this.#parts.clock, owner: namespaceName.split('/')[0] as string };
    return this.#lists.run(work.owner, async () => use(await this.#groupsIn(namespaceName, work), work));
  }

  async #groupsIn(namespaceName: string, { clock, owner }: Work): Promise<TopicGroup[]> {
    await takeTurn(clock, owner, 0.5);
    const [logs, groups] = await Promise.all([storedLogs(this.#parts, namespaceName), this.#parts.partitioned.groupsIn(namespaceName)]);
    for (const name of logs) if (name.partition === undefined) groups.push({ name, partitions: 0 });
    return groups;
  }
}
