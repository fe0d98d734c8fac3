import type { EntryId, LedgerId, TopicName } from '@daybook/proto';
import type { FoundKeys, KeySiblings } from '../../common/contract/idempotency.ts';
import type { TopicFeature } from '../../common/contract/topic-feature.ts';
import type { ManagedLedger } from '../../storage/managed-ledger-api.ts';
import type { RecordStoreParts } from '../../storage/records/record-store.ts';
import { stateKinds } from '../../storage/state-kinds.ts';
import type { TopicHost } from '../base/topic-host.ts';
import { IdempotencyKeys } from './idempotency-keys.ts';
import { SendRecords } from './send-records.ts';

/** The two records by which a topic answers a repeat with its original's id. Most topics need neither, so each is made on demand. */
export class Repeats implements TopicFeature {
  /** Undefined unless the topic has had an idempotency key. */
  keys: IdempotencyKeys | undefined;
  /** Undefined unless the topic has had a named WebSocket producer. */
  sends: SendRecords | undefined;
  readonly #host: TopicHost;
  readonly #name: TopicName;
  readonly #log: ManagedLedger;
  readonly #siblings: KeySiblings | undefined;

  constructor(host: TopicHost, name: TopicName, log: ManagedLedger, siblings: KeySiblings | undefined) {
    this.#host = host;
    this.#name = name;
    this.#log = log;
    this.#siblings = siblings;
    if (log.cursors.has(stateKinds.idempotencyKeys.cursor)) this.openKeys();
    if (log.cursors.has(stateKinds.sends.cursor)) this.openSends();
  }

  openKeys(): IdempotencyKeys {
    this.keys ??= new IdempotencyKeys({
      ...this.#parts,
      partition: this.#name.partition ?? -1,
      windowMs: this.#host.idempotencyWindowMs,
      siblings: this.#siblings,
    });
    return this.keys;
  }

  openSends(): SendRecords {
    this.sends ??= new SendRecords({ ...this.#parts, lifetimeMs: this.#host.producerInactiveMs });
    return this.sends;
  }

  async findKeys(digests: readonly string[]): Promise<FoundKeys> {
    return (await this.keys?.find(digests)) ?? { stored: [], claimed: [] };
  }

  /** The log has confirmed the oldest `count` appends. */
  stored(ledgerId: LedgerId, first: EntryId, count: number): void {
    this.keys?.stored(ledgerId, first, count);
    this.sends?.cursor.stored(count);
  }

  /** Stores snapshots, so that the log can be trimmed up to its end. */
  async release(): Promise<void> {
    await Promise.all([this.keys?.cursor.release(), this.sends?.cursor.release()]);
  }

  /** What an unload waits for, or undefined. The lookups of other partitions need this one, and their bundle may move with it. */
  get lookups(): Promise<unknown> | undefined {
    const pending = [this.keys?.lookups, this.#siblings?.lookups()].filter((lookup) => lookup !== undefined);
    return pending.length === 0 ? undefined : Promise.all(pending);
  }

  /** Before an unload: writes what the last snapshots cannot hold. Undefined if they can hold everything. */
  drain(): Promise<unknown> | undefined {
    const writes = [this.keys?.drain(), this.sends?.drain()].filter((write) => write !== undefined);
    return writes.length === 0 ? undefined : Promise.all(writes);
  }

  finish(): void {
    this.keys?.finish();
    this.sends?.finish();
  }

  stop(): void {
    this.keys?.stop();
    this.sends?.cursor.stop();
  }

  async close(): Promise<void> {
    await Promise.all([this.keys?.records.close(), this.sends?.records.close()]);
  }

  get #parts(): RecordStoreParts & { readonly topicName: string } {
    const { clock, logger, recordCache: cache } = this.#host;
    return { clock, logger, cache, log: this.#log, tenant: this.#name.tenant, topicName: this.#name.full };
  }
}
