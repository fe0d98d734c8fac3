import { type MetadataStore, paths } from '@daybook/metadata';
import { topicNameOfManagedLedger } from '@daybook/proto';
import type { Clock } from '@daybook/runtime';
import { eachInSteps, inSlices, OneAtATime, takeTurn } from '@daybook/runtime/internal';
import type { TopicGroup } from '../../common/contract/topic-groups.js';
import type { Work } from '../../common/contract/work.js';

export interface TopicListingParts {
  readonly clock: Clock;
  readonly store: Pick<MetadataStore, 'children'>;
  readonly ledgers: { deletions(): Promise<Iterable<string>>; exists(name: string): Promise<boolean> };
  readonly partitioned: { groupsIn(namespaceName: string): Promise<TopicGroup[]> };
}

/** Lists the persistent topics of namespaces. A tenant has one list in memory at a time. */
export class TopicListing {
  readonly #parts: TopicListingParts;
  readonly #lists = new OneAtATime();

  constructor(parts: TopicListingParts) {
    this.#parts = parts;
  }

  /** The topics in no order, without naming partitions. The tenant's next list waits until `use` has ended, so `use` must not list. */
  withGroups<T>(namespaceName: string, use: (groups: readonly TopicGroup[], work: Work) => Promise<T>): Promise<T> {
    const work = { clock: this.#parts.clock, owner: namespaceName.split('/')[0] as string };
    return this.#lists.run(work.owner, async () => use(await this.#groupsIn(namespaceName, work), work));
  }

  async #groupsIn(namespaceName: string, { clock, owner }: Work): Promise<TopicGroup[]> {
    const { store, ledgers, partitioned } = this.#parts;
    const parent = `${namespaceName}/persistent/`;
    await takeTurn(clock, owner, 0.5);
    const [found, deletions, groups] = await Promise.all([
      store.children(paths.topicsOfNamespace(namespaceName)),
      ledgers.deletions(),
      partitioned.groupsIn(namespaceName),
    ]);
    const deleted = new Set<string>();
    for (const log of deletions) if (log.startsWith(parent) && !(await ledgers.exists(log))) deleted.add(log);
    const add = (encoded: string): void => {
      const name = deleted.has(parent + encoded) ? undefined : topicNameOfManagedLedger(parent + encoded);
      if (name !== undefined && name.partition === undefined) groups.push({ name, partitions: 0 });
    };
    await inSlices(clock, owner, eachInSteps(found, 500, add));
    return groups;
  }
}
