import type { TopicName } from '@daybook/proto';
import { parseTopicName } from '@daybook/proto';
import { forEachOf } from '@daybook/runtime';
import type { Ownership } from '../../cluster/ownership/ownership.ts';
import type { Caller } from '../../common/contract/topic.ts';
import type { IdleBacklogs } from '../upkeep/idle-backlogs.ts';

export interface HandoverParts {
  readonly ownership: Ownership;
  readonly idleBacklogs: IdleBacklogs;
  isLoaded(name: TopicName): boolean;
  /** The loaded topics without clients. */
  unused(): TopicName[];
  /** The full names of the topics that are, or may turn out to be, in the bundle with this key. */
  namesIn(bundle: string): string[];
  /** Does nothing unless the topic is loaded and `isMeant`. Returns whether it unloaded the topic. */
  unloadIf(name: TopicName, isMeant: (state: { bundle: string | undefined; isUsed: boolean }) => boolean, caller?: Caller): Promise<boolean>;
}

const unloadedAtOnceMax = 64;
const bundlesAtOnceMax = 2;
const backlogsAtOnceMax = 4;

/** Gives bundles up. Topics without clients are closed first, so that clients wait only for the topics that are in use. */
export class Handover {
  readonly #parts: HandoverParts;

  constructor(parts: HandoverParts) {
    this.#parts = parts;
  }

  /** Unloads a namespace, or one of its bundles. */
  async unload(namespaceName: string, range: string | undefined, caller?: Caller): Promise<void> {
    const { ownership, idleBacklogs } = this.#parts;
    const isMeant = (name: TopicName): boolean => name.namespaceName === namespaceName && (range === undefined || ownership.bundleOf(name) === range);
    const unloaded = await this.#unloadUnused(this.#parts.unused().filter(isMeant), caller);
    await this.#release(namespaceName, range, caller, (name) => unloaded.push(name));
    void forEachOf(unloaded, backlogsAtOnceMax, async (name) => {
      // Clients load many of them again before their turn comes.
      if (name.domain === 'persistent' && !this.#parts.isLoaded(name)) await idleBacklogs.read(name);
    });
  }

  /** Gives up all bundles, a few at a time, until `stop`. */
  async drain(stop: AbortSignal): Promise<void> {
    await this.#unloadUnused(this.#parts.unused(), undefined, stop);
    await forEachOf(this.#parts.ownership.heldBundles(), bundlesAtOnceMax, async ({ namespaceName, range }) => {
      if (!stop.aborted) await this.#release(namespaceName, range, undefined, () => {});
    });
  }

  async #unloadUnused(names: readonly TopicName[], caller: Caller | undefined, stop?: AbortSignal): Promise<TopicName[]> {
    const unloaded: TopicName[] = [];
    await forEachOf(names, unloadedAtOnceMax, async (name) => {
      if (!stop?.aborted && (await this.#parts.unloadIf(name, ({ isUsed }) => !isUsed, caller))) unloaded.push(name);
    });
    return unloaded;
  }

  #release(namespaceName: string, range: string | undefined, caller: Caller | undefined, unloaded: (name: TopicName) => void): Promise<void> {
    return this.#parts.ownership.handOver(namespaceName, range, async (path) => {
      const close = async (name: TopicName): Promise<void> => {
        if (name.namespaceName === namespaceName && (await this.#parts.unloadIf(name, ({ bundle }) => bundle === path, caller))) unloaded(name);
      };
      await Promise.all(this.#parts.namesIn(path).map((full) => close(parseTopicName(full))));
    });
  }
}
