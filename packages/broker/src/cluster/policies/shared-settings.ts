import { metadataErrors, paths, type Watch } from '@daybook/metadata';
import type { HoldRecord } from '@daybook/metadata/internal';
import type { Timer } from '@daybook/runtime';
import type { BrokerContext } from '../../common/broker-context.ts';
import { type BrokerConfig, brokerConfigSchema } from '../../common/config/config.ts';
import { type ClusterMigration, clusterMigrationKey } from '../../common/contract/cluster-migration.ts';
import { allOf } from '../../common/contract/watches.ts';
import { type HoldState, holdKey, holdStateOf, returnPeriodMs } from '../../common/rules/deletion-hold.ts';
import type { DeletionHold } from './deletion-hold.ts';
import { readHold, storedHold } from './deletion-hold.ts';
import { directoryErrors } from './errors.ts';
import type { Policies } from './namespace-policies.ts';
import { asOutdated, isOutdated } from './outdated.ts';
import { brokerPolicies, brokerSettingNames } from './policy-table.ts';
import { changeRecord, readRecord } from './records.ts';

const retryMs = 1_000;

export interface SharedSettingsParts extends BrokerContext {
  /** Other policies hold from now on. */
  changed(): void;
}

/** Settings that an operator changes for all brokers while they run, over those that each was started with: the lowest level of the policies. */
export class StoredSettings {
  readonly names: readonly string[] = [
    ...brokerSettingNames,
    'createTopicToRemoteClusterForReplication',
    'forceDeleteNamespaceAllowed',
    'forceDeleteTenantAllowed',
    'maxTenants',
    'maxNamespacesPerTenant',
  ].sort();
  /** With what this broker was started, as texts. */
  readonly initial: Readonly<Record<string, string>>;
  readonly deletionHold: DeletionHold;
  readonly #parts: SharedSettingsParts;
  readonly #watch: Watch;
  #policies: Readonly<Policies>;
  #holdTimer: Timer | undefined;
  #loadsCount = 0;
  #appliedLoad = 0;
  #hasValues = false;
  #isReading = false;
  #isChanged = false;
  #isClosed = false;

  constructor(parts: SharedSettingsParts) {
    this.#parts = parts;
    const given = this.names.filter((name) => parts.config[name as keyof BrokerConfig] !== undefined);
    this.initial = Object.fromEntries(given.map((name) => [name, String(parts.config[name as keyof BrokerConfig])]));
    this.#policies = brokerPolicies(parts.config);
    this.deletionHold = storedHold(parts, () => this.load());
    this.#watch = allOf([paths.brokerSettings, paths.rollback.hold].map((path) => parts.store.watch(path, () => this.#wake())));
  }

  /** Reads the stored values. The broker awaits this before it serves topics, because the values may forbid deletions. */
  async load(): Promise<void> {
    const load = ++this.#loadsCount;
    const [{ values, migration }, record] = await Promise.all([this.#stored(), readHold(this.#parts.store)]).catch((error: unknown) => {
      if (!isOutdated(this.#policies)) this.#apply(asOutdated(this.#policies));
      throw error;
    });
    if (load < this.#appliedLoad) return;
    this.#appliedLoad = load;
    const hold = this.#followHold(record);
    const hadValues = this.#hasValues;
    this.#hasValues = Object.keys(values).length > 0 || migration !== undefined || hold !== undefined;
    if (!this.#hasValues && !hadValues && !isOutdated(this.#policies)) return;
    const known = Object.fromEntries(Object.entries(values).flatMap(([name, text]) => this.#known(name, text)));
    const policies = brokerPolicies({ ...this.#parts.config, ...known });
    this.#apply({ ...policies, ...(migration && { [clusterMigrationKey]: migration }), ...(hold && { [holdKey]: hold }) });
  }

  /** Loads again when a released hold ends. */
  #followHold(record: HoldRecord | undefined): HoldState | undefined {
    const { clock } = this.#parts;
    const state = holdStateOf(record, clock.wallMs());
    this.#holdTimer?.cancel();
    if (state !== 'returning' || this.#isClosed) return state;
    const leftMs = Number(record?.releasedAtMs) + returnPeriodMs - clock.wallMs();
    this.#holdTimer = clock.after(Math.min(leftMs, returnPeriodMs), () => this.#wake());
    return state;
  }

  #apply(policies: Readonly<Policies>): void {
    this.#policies = policies;
    this.#parts.changed();
  }

  /** What the settings say of topics, by field of the policies. */
  get policies(): Readonly<Policies> {
    return this.#policies;
  }

  /** Those that were changed, as texts. */
  async values(): Promise<Record<string, string>> {
    return (await this.#stored()).values;
  }

  async migration(): Promise<ClusterMigration | undefined> {
    return (await this.#stored()).migration;
  }

  async setMigration(migration: ClusterMigration | undefined): Promise<void> {
    await changeRecord(this.#parts.store, paths.brokerSettings, (before) => ({ ...before, [clusterMigrationKey]: migration }), {});
  }

  async #stored(): Promise<{ values: Record<string, string>; migration: ClusterMigration | undefined }> {
    const { [clusterMigrationKey]: migration, ...values } = (await readRecord(this.#parts.store, paths.brokerSettings))?.record ?? {};
    return { values: values as Record<string, string>, migration: migration as ClusterMigration | undefined };
  }

  /** Reads the stored value, so a change through another broker counts at once. */
  async isEnabled(name: keyof BrokerConfig): Promise<boolean> {
    return (await this.#current(name)) === true;
  }

  /** The same for a limit; 0 is no limit. */
  async limit(name: 'maxTenants' | 'maxNamespacesPerTenant'): Promise<number> {
    return Number((await this.#current(name)) ?? 0);
  }

  async #current(name: keyof BrokerConfig): Promise<unknown> {
    const text = (await this.values())[name];
    return text === undefined ? this.#parts.config[name] : this.#parsed(name, text);
  }

  /** `DIRECTORY_INVALID` for one that cannot be changed so, and for what is no value of it. */
  async set(name: string, text: string): Promise<void> {
    const { store, config } = this.#parts;
    const parsed = this.#parsed(name, text);
    // The front ends size their frames when they start.
    if (name === 'maxMessageSize' && Number(parsed) > config.maxMessageSize)
      throw directoryErrors.INVALID(`maxMessageSize can be raised above ${config.maxMessageSize} only by a restart`);
    // A boolean is stored and shown in one spelling.
    const value = typeof parsed === 'boolean' ? String(parsed) : text;
    await changeRecord(store, paths.brokerSettings, (before) => ({ ...before, [name]: value }), {});
  }

  async unset(name: string): Promise<void> {
    this.#check(name);
    await changeRecord(this.#parts.store, paths.brokerSettings, ({ [name]: _, ...others }) => others);
  }

  close(): void {
    this.#isClosed = true;
    this.#watch.stop();
    this.#holdTimer?.cancel();
  }

  #check(name: string): void {
    if (!this.names.includes(name)) throw directoryErrors.INVALID("Can't update non-dynamic configuration");
  }

  /** The text as the setting's type, as in a configuration file: `DIRECTORY_INVALID` when it is none. */
  #parsed(name: string, text: string): unknown {
    this.#check(name);
    const schema = brokerConfigSchema.shape[name as keyof BrokerConfig];
    for (const value of [asJson(text), text, text.split(','), asJson(text.toLowerCase())]) {
      const parsed = schema.safeParse(value);
      if (value !== undefined && parsed.success) return parsed.data;
    }
    throw directoryErrors.INVALID(`Invalid dynamic-config value: ${name} cannot be "${text}". ${schema.description ?? ''}`.trim());
  }

  #wake(): void {
    this.#isChanged = true;
    if (!this.#isReading) void this.#read();
  }

  /** Until nothing changes meanwhile. */
  async #read(): Promise<void> {
    const { clock, logger } = this.#parts;
    this.#isReading = true;
    while (this.#isChanged && !this.#isClosed) {
      this.#isChanged = false;
      try {
        await this.load();
      } catch (error) {
        if (metadataErrors.CLOSED.is(error)) break;
        logger.info({ error }, 'cannot read the dynamic settings: using the last known values');
        this.#isChanged = true;
        await clock.sleep(retryMs);
      }
    }
    this.#isReading = false;
  }

  /** A broker of another version may know more of them. */
  #known(name: string, text: string): [string, unknown][] {
    try {
      return [[name, this.#parsed(name, text)]];
    } catch (error) {
      this.#parts.logger.warn({ setting: name, error }, 'ignoring a dynamic setting');
      return [];
    }
  }
}

function asJson(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}
