import { paths } from '@daybook/metadata';
import type { BrokerContext } from '../../common/broker-context.ts';
import type { QuotaValues } from '../../common/contract/quotas.ts';
import { claimEphemeral } from '../ownership/claim-ephemeral.ts';
import { encodeRecord, readRecord } from '../policies/records.ts';

/** The part of a tenant's usage that only one broker knows of. */
export interface UsageReport {
  readonly usage: QuotaValues;
  /** The broker needs a share of the tenant's rate. */
  readonly isPublishing?: boolean;
  readonly isDispatching?: boolean;
  /** The stored bytes of topics that keep messages for a remote cluster that is over a quota. */
  readonly heldBytes?: number;
}

export type UsageReportsParts = Pick<BrokerContext, 'brokerId' | 'store' | 'liveBrokers'>;

/** Each broker has one ephemeral record with its reports on all tenants that have quotas. */
export class UsageReports {
  /** By tenant. {@link write} stores them. */
  readonly own = new Map<string, UsageReport>();
  /** The brokers that were up at the last {@link read}. */
  brokerIds: readonly string[] = [];
  readonly #parts: UsageReportsParts;
  #others: readonly ReadonlyMap<string, UsageReport>[] = [];
  #readsCount = 0;
  /** A slow read must not replace the result of one that began later. */
  #appliedReadNumber = 0;
  #writing: Promise<unknown> = Promise.resolve();
  #next: Promise<void> | undefined;

  constructor(parts: UsageReportsParts) {
    this.#parts = parts;
  }

  /** The other brokers' reports as last read. */
  ofOthers(tenant: string): UsageReport[] {
    return this.#others.flatMap((reports) => reports.get(tenant) ?? []);
  }

  /** A broker that has crashed stops counting when it leaves the cluster, which can be before its record is gone. */
  async read(): Promise<void> {
    const { store, brokerId, liveBrokers } = this.#parts;
    const readNumber = ++this.#readsCount;
    const brokerIds = await liveBrokers();
    const found = await Promise.all(brokerIds.filter((id) => id !== brokerId).map((id) => readRecord(store, paths.record(paths.tenantUsage, id))));
    if (readNumber < this.#appliedReadNumber) return;
    this.#appliedReadNumber = readNumber;
    this.#others = found.map((one) => new Map(one?.record.tenants as [string, UsageReport][] | undefined));
    this.brokerIds = brokerIds;
  }

  /** Resolves when {@link own}, as it is now or later, is stored. Callers that wait for the same write share it. */
  write(): Promise<void> {
    this.#next ??= this.#writing.then(() => {
      this.#next = undefined;
      return this.#write();
    });
    this.#writing = this.#next.catch(() => undefined);
    return this.#next;
  }

  clear(): Promise<void> {
    this.#others = [];
    this.own.clear();
    return this.write();
  }

  async #write(): Promise<void> {
    const { store, brokerId } = this.#parts;
    const path = paths.record(paths.tenantUsage, brokerId);
    const found = await store.get(path);
    const record = { tenants: [...this.own] };
    const value = encodeRecord(record);
    if (found?.ownEphemeral !== true) await claimEphemeral(store, path, record);
    else if (!found.value.equals(value)) await store.put(path, value, found.version);
  }
}
