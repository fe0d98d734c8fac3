import { deleteOwnKey, type MetadataStore, type Watch, watchOwnKey } from '@daybook/metadata';
import { withWrites } from '@daybook/metadata/internal';
import { KeyedSlots } from '@daybook/runtime/internal';
import type { BrokerContext } from '../../common/broker-context.ts';
import { encodeRecord } from '../policies/records.ts';
import { claimEphemeral } from './claim-ephemeral.ts';
import { EphemeralBudget } from './ephemeral-budget.ts';

export interface BundleKeysParts extends Pick<BrokerContext, 'brokerId' | 'clock' | 'store' | 'liveBrokers'> {
  /** Of the paths of ephemeral ownership keys. Their leases take about twice as much again. */
  readonly ephemeralBytesMax?: number | undefined;
}

/** This is about 2,000 bundles with short names. */
const ephemeralBytesDefault = 128 * 1024;
/** A claim may hold an ephemeral takeover lock. */
const claimsAtOnceMax = 32;

/**
 * The keys that name this broker as the owner of bundles. They are ephemeral up to a budget, and persistent beyond it. Nothing
 * relies on a key ending with its session: a key counts only while its broker is registered, and the next owner replaces it.
 */
export class BundleKeys {
  readonly #parts: BundleKeysParts;
  readonly #records: Record<'ephemeral' | 'persistent', Record<string, unknown>>;
  /** In this view, a key with the persistent record is this session's own. */
  readonly #store: MetadataStore;
  readonly #budget: EphemeralBudget;
  readonly #claims: KeyedSlots;

  constructor(parts: BundleKeysParts) {
    const ephemeral = { nativeUrl: null, httpUrl: `http://${parts.brokerId}`, disabled: false, advertisedListeners: {} };
    this.#parts = parts;
    this.#records = { ephemeral, persistent: { ...ephemeral, isPersistent: true } };
    this.#store = withPersistentRecord(parts.store, encodeRecord(this.#records.persistent));
    this.#budget = new EphemeralBudget(parts.ephemeralBytesMax ?? ephemeralBytesDefault);
    this.#claims = new KeyedSlots(parts.clock, { slotsMax: claimsAtOnceMax });
  }

  /** Whether the bundle's key and lease are ephemeral. */
  isEphemeral(path: string): boolean {
    return this.#budget.admit(path);
  }

  /** Resolves to the record of another broker if that has the key. */
  async claim(path: string): Promise<Buffer | undefined> {
    const takeover = { clock: this.#parts.clock, isAbandoned: (value: Buffer) => this.isAbandoned(value) };
    const record = this.#records[this.isEphemeral(path) ? 'ephemeral' : 'persistent'];
    const other = await this.#claims.run('', () => claimEphemeral(this.#store, path, record, takeover));
    if (other !== undefined) this.#budget.release(path);
    return other;
  }

  async isAbandoned(record: Buffer): Promise<boolean> {
    const holder = holderOf(record);
    return holder === this.#parts.brokerId || (holder !== undefined && !(await this.#parts.liveBrokers()).includes(holder));
  }

  async release(path: string): Promise<void> {
    await deleteOwnKey(this.#store, path);
    this.#budget.release(path);
  }

  watch(path: string, removed: () => void): Watch {
    return watchOwnKey(this.#store, path, removed);
  }

  sessionLost(): void {
    this.#budget.clear();
  }
}

/** The broker id in an ownership record. */
export function holderOf(value: Buffer): string | undefined {
  try {
    const record: unknown = JSON.parse(value.toString('utf8'));
    const url = typeof record === 'object' && record !== null && 'httpUrl' in record ? record.httpUrl : undefined;
    return typeof url === 'string' ? url.replace(/^https?:\/\//, '') : undefined;
  } catch {
    return undefined;
  }
}

function withPersistentRecord(store: MetadataStore, record: Buffer): MetadataStore {
  const view = withWrites(store, {
    put: (path, value, expected, options) => store.put(path, value, expected, record.equals(value) ? {} : options),
    delete: (path, expected, options) => store.delete(path, expected, options),
  });
  view.get = async (path) => {
    const found = await store.get(path);
    return found?.value.equals(record) ? { ...found, ownEphemeral: true } : found;
  };
  return view;
}
