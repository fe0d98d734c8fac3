import { managedLedgerName, type TopicName } from '@daybook/proto';
import { forEachOf } from '@daybook/runtime';
import { inOneSlice } from '@daybook/runtime/internal';
import type { BrokerContext } from '../../common/broker-context.ts';
import type { ManagedLedgers } from '../../storage/managed-ledgers.ts';
import { compactedLogNames } from '../../storage/stored-state.ts';
import type { Ownership } from '../ownership/ownership.ts';
import type { StoredCounts } from './stored-counts.ts';
import type { MeteredTopic, MeteredTopics } from './topic-usage.ts';

export interface StoredBytesParts extends BrokerContext {
  readonly counts: StoredCounts;
  readonly ledgers: Pick<ManagedLedgers, 'contents' | 'inspect'>;
  readonly ownership: Pick<Ownership, 'own'>;
  topics(): MeteredTopics;
}

export type QuotaState = 'nearly reached' | 'reached';

interface Size {
  readonly name: TopicName;
  readonly bytes: number;
  readonly atMs: number;
  /** {@link StoredBytes.reclaim} has checked the topic in this state of the quota since it was unloaded. */
  checkedWhen?: QuotaState;
}

const readsAtOnceMax = 4;
/** Another broker may have had a topic between two surveys. */
const sizeAgeMaxMs = 10 * 60_000;

/** The bytes of a tenant's topics that this broker serves, or would serve if they were loaded. */
export class StoredBytes {
  readonly #parts: StoredBytesParts;
  readonly #tenant: string;
  /** By full name. */
  readonly #sizes = new Map<string, Size>();

  constructor(parts: StoredBytesParts, tenant: string) {
    this.#parts = parts;
    this.#tenant = tenant;
  }

  /** Exact for loaded topics, including appends in flight. The others count as of their unload or the last {@link survey}. */
  measure(): number {
    for (const topic of this.#parts.topics().servedOf(this.#tenant)) this.note(topic);
    let total = 0;
    for (const { bytes } of this.#sizes.values()) total += bytes;
    return total;
  }

  note({ name, meteredBytes: bytes }: MeteredTopic): void {
    if (bytes !== undefined) this.#sizes.set(name.full, { name, bytes, atMs: this.#parts.clock.monoMs() });
  }

  forget({ full }: TopicName): void {
    this.#sizes.delete(full);
  }

  /** Adds the topics that have become this broker's without being loaded, and drops those that are another's by now. */
  async survey(): Promise<void> {
    const { clock, counts, ownership, stop } = this.#parts;
    const others = new Map(this.#sizes);
    for (const namespaceName of await counts.namespaces(this.#tenant)) {
      await forEachOf(await ownership.own(await counts.logs(namespaceName)), readsAtOnceMax, async (name) => {
        others.delete(name.full);
        const isKnown = clock.monoMs() - (this.#sizes.get(name.full)?.atMs ?? Number.NEGATIVE_INFINITY) < sizeAgeMaxMs;
        if (!isKnown && !stop.aborted) await inOneSlice(clock, this.#tenant, () => this.#read(name));
      });
    }
    for (const [full, size] of others) if (this.#sizes.get(full) === size) this.#sizes.delete(full);
  }

  /** Frees acknowledged messages now. Otherwise they would count until their retention ends, their ledger rolls over, or their topic is loaded. */
  async reclaim(state: QuotaState): Promise<void> {
    const { stop, logger } = this.#parts;
    for (const size of [...this.#sizes.values()]) {
      if (stop.aborted || size.bytes === 0 || size.checkedWhen === state) continue;
      await this.#reclaim(size, state).catch((error: unknown) =>
        logger.info({ topic: size.name.full, error }, 'cannot free acknowledged messages yet'),
      );
    }
  }

  async #reclaim(size: Size, state: QuotaState): Promise<void> {
    const { ledgers, clock } = this.#parts;
    const topics = this.#parts.topics();
    const { name } = size;
    const wasLoaded = topics.isLoaded(name);
    if (!wasLoaded) {
      size.checkedWhen = state;
      if ((await ledgers.inspect(managedLedgerName(name))).space?.acknowledgedStoredMs === undefined) return;
    }
    const topic = await topics.load(name, { create: false });
    await inOneSlice(clock, this.#tenant, () => topic.freeAcknowledged?.({ isReached: state === 'reached' }));
    if (wasLoaded || topic.connectionsCount > 0) return;
    await topics.unload(name);
    const after = this.#sizes.get(name.full);
    if (after !== undefined) after.checkedWhen = state;
  }

  /** A size that cannot be read stays as it was until the next survey. */
  async #read(name: TopicName): Promise<void> {
    const { ledgers, clock, logger } = this.#parts;
    const log = managedLedgerName(name);
    const before = this.#sizes.get(name.full);
    try {
      let bytes = 0;
      for (const one of [log, ...compactedLogNames(log)]) bytes += (await ledgers.contents(one)).bytes;
      if (this.#sizes.get(name.full) === before) this.#sizes.set(name.full, { name, bytes, atMs: clock.monoMs() });
    } catch (error) {
      logger.info({ topic: name.full, error }, 'cannot read the size of a topic that is not loaded');
    }
  }
}
