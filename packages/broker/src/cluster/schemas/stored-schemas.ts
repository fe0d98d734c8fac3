import { createHash } from 'node:crypto';
import { deleteKey, type MetadataStore, paths, type Watch } from '@daybook/metadata';
import { deleteEmptyKey } from '@daybook/metadata/internal';
import { formDecode, partitionedTopicOf, type TopicName, topicNameOf } from '@daybook/proto';
import { type Clock, forEachOf } from '@daybook/runtime';
import { inOneSlice, OneAtATime, recentValues } from '@daybook/runtime/internal';
import { quotaErrors } from '../../common/contract/quotas.ts';
import type { Schema, SchemaDeletion, SchemaStrategy, StoredSchema } from '../../common/contract/schemas.ts';
import type { Work } from '../../common/contract/work.ts';
import { schemaErrors } from '../../common/schemas/errors.ts';
import { inWorker, inWorkerIfLarge } from '../../common/workers/in-worker.ts';
import { createRecord, decodeRecord } from '../policies/records.ts';

const versionsMax = 1000;
const readAtOnceMax = 32;
/** Of all topics together, at about 300 bytes each. */
const cachedVersionsMax = 50_000;

/** A version as it is stored, under its number: so of two that are added at once one comes later. A deletion is one, too. */
interface VersionRecord extends Schema {
  readonly timestamp: number;
  readonly isDeleted?: boolean;
}
type Version = VersionRecord & { readonly version: number };

/** What the checks know of a version without reading it again. */
interface Summary extends Pick<Version, 'version' | 'type' | 'timestamp' | 'isDeleted'> {
  /** See {@link textDigest}. */
  readonly digest: string;
}

/** Runs `write` if the tenant may store another version. */
type Admit = (tenant: string, write: () => Promise<boolean>) => Promise<boolean>;

/** Schemas of topics in the metadata. Any broker may change them, so what is cached is verified before each use. */
export class StoredSchemas {
  readonly #store: MetadataStore;
  readonly #clock: Clock;
  readonly #admit: Admit;
  /** The checks of one topic. Clients that bring the same new schema together need it checked only once. */
  readonly #checks = new OneAtATime();
  /** By the path of the topic, oldest first. */
  readonly #histories = recentValues<readonly Summary[]>(cachedVersionsMax);
  /** The identity digest for each text digest. */
  readonly #identities = recentValues<string>(cachedVersionsMax);

  constructor(store: MetadataStore, clock: Clock, admit: Admit = (_, write) => write()) {
    this.#store = store;
    this.#clock = clock;
    this.#admit = admit;
  }

  /** The newest one, or that version; undefined when there is none, or it was deleted. */
  async find(topic: TopicName, version?: number): Promise<StoredSchema | undefined> {
    const wanted = version ?? (await this.#numbers(topic)).at(-1);
    const found = wanted === undefined ? undefined : await this.#read(topic, wanted);
    return found === undefined || found.isDeleted ? undefined : shown(found);
  }

  /** All versions since the last deletion, the oldest first. */
  async list(topic: TopicName): Promise<StoredSchema[]> {
    return sinceDeletion(await this.#readAll(topic, await this.#numbers(topic), (version) => version)).map(shown);
  }

  /** The version of a schema that is there already; else it becomes the next one. `SCHEMA_INVALID`, `SCHEMA_INCOMPATIBLE`, `SCHEMA_TOO_MANY_VERSIONS`, `TENANT_QUOTA_REACHED`. */
  add(topic: TopicName, schema: Schema, strategy: SchemaStrategy, onAdded?: (version: number) => void): Promise<number> {
    return this.#checks.run(pathOf(topic), async () => {
      for (;;) {
        const history = await this.#history(topic);
        const current = sinceDeletion(history);
        const known = await this.#equivalent(topic, current, schema);
        // A version that an earlier release accepted stays usable.
        if (known !== undefined) return known.version;
        await this.#validate(topic, schema);
        const objection = await this.#objection(topic, current, schema, strategy);
        if (objection !== undefined) throw schemaErrors.INCOMPATIBLE(objection);
        const next = (history.at(-1)?.version ?? -1) + 1;
        if (!(await this.#writeWithinQuota(topic, next, schema))) continue;
        onAdded?.(next);
        return next;
      }
    });
  }

  /** Adds another cluster's version under its own number, unchecked. `SCHEMA_INCOMPATIBLE` if that number has another schema. */
  adopt(topic: TopicName, { version, timestampMs: timestamp, ...schema }: StoredSchema): Promise<void> {
    return this.#checks.run(pathOf(topic), async () => {
      const last = (await this.#numbers(topic)).at(-1) ?? version;
      // The other cluster lists only the versions since its last deletion.
      if (last < version - 1) await this.#write(topic, version - 1, { type: 'NONE', data: '', properties: {}, timestamp, isDeleted: true });
      if (await this.#write(topic, version, { ...schema, timestamp })) return;
      const found = await this.#read(topic, version);
      if (found === undefined || found.isDeleted || textDigest(found) !== textDigest(schema))
        throw schemaErrors.INCOMPATIBLE(`${topic.full} already has another schema as version ${version}`);
    });
  }

  /** Why it could not be added; undefined when it could. `SCHEMA_INVALID`. */
  objection(topic: TopicName, schema: Schema, strategy: SchemaStrategy): Promise<string | undefined> {
    return this.#check(topic, schema, async (current, known) => {
      if (known !== undefined) return undefined;
      await this.#validate(topic, schema);
      return this.#objection(topic, current, schema, strategy);
    });
  }

  /** Why a consumer with this schema cannot read the topic; undefined when it can. `SCHEMA_INVALID`. */
  readerObjection(topic: TopicName, schema: Schema, strategy: SchemaStrategy): Promise<string | undefined> {
    return this.#check(topic, schema, async (current, known) => {
      if (known === undefined) await this.#validate(topic, schema);
      if (strategy.startsWith('ALWAYS')) return known === undefined ? this.#objection(topic, current, schema, strategy) : undefined;
      if (known !== undefined && known === current.at(-1)) return undefined;
      const isTransitive = strategy === 'FULL_TRANSITIVE' || strategy === 'BACKWARD_TRANSITIVE';
      return this.#objection(topic, current, schema, isTransitive ? 'BACKWARD_TRANSITIVE' : 'BACKWARD');
    });
  }

  versionOf(topic: TopicName, schema: Schema): Promise<number | undefined> {
    return this.#check(topic, schema, async (_, known) => known?.version);
  }

  /** The topic has no schema any more; older versions can still be found by their number, unless forced. Resolves with the version that says so; undefined when there was none. */
  async delete(topic: TopicName, { force, keepsNumbers = false }: SchemaDeletion): Promise<number | undefined> {
    for (;;) {
      const numbers = await this.#numbers(topic);
      const last = numbers.at(-1);
      if (last === undefined) return undefined;
      if (force && !keepsNumbers) {
        await this.forget(topic);
        return last;
      }
      const isDeleted = (await this.#read(topic, last))?.isDeleted === true;
      const record = { type: 'NONE', data: '', properties: {}, timestamp: this.#clock.wallMs(), isDeleted: true };
      if (!isDeleted && !(await this.#write(topic, last + 1, record))) continue;
      if (!force) return isDeleted ? undefined : last + 1;
      // The record of the deletion stays, and the next version follows it.
      for (const version of isDeleted ? numbers.slice(0, -1) : numbers) await deleteKey(this.#store, pathOf(topic, version));
      return last;
    }
  }

  /** Calls `changed` after versions were added or removed. A forced deletion can free their numbers for other schemas. */
  watch(topic: TopicName, changed: () => void): Watch {
    return this.#store.watch(pathOf(topic), changed);
  }

  /** With its topic, or before it: the oldest first, so that what is left of an interrupted deletion has the newest one. */
  async forget(topic: TopicName, store = this.#store): Promise<void> {
    for (const version of await this.#numbers(topic)) await deleteKey(store, pathOf(topic, version));
    this.#histories.delete(pathOf(topic));
    // Most topics have no schema, and a refused write would break up the batch of writes that it is in.
    if ((await store.get(pathOf(topic))) !== undefined) await deleteEmptyKey(store, pathOf(topic));
  }

  /** Also those of topics that never were. */
  async forgetAllIn(namespaceName: string, store = this.#store): Promise<void> {
    const [tenant = '', namespace = ''] = namespaceName.split('/');
    for (const part of await store.children(paths.schemasOfNamespace(namespaceName))) {
      const local = formDecode(part);
      if (local !== undefined) await this.forget(topicNameOf('persistent', tenant, namespace, local), store);
    }
  }

  async #numbers(topic: TopicName): Promise<number[]> {
    return (await this.#store.children(pathOf(topic))).map(Number);
  }

  #workFor({ tenant }: TopicName): Work {
    return { clock: this.#clock, owner: tenant };
  }

  #check<T>(topic: TopicName, schema: Schema, check: (current: readonly Summary[], known: Summary | undefined) => Promise<T>): Promise<T> {
    return this.#checks.run(pathOf(topic), async () => {
      const current = sinceDeletion(await this.#history(topic));
      return check(current, await this.#equivalent(topic, current, schema));
    });
  }

  #validate(topic: TopicName, schema: Schema): Promise<void> {
    return inWorkerIfLarge(this.#workFor(topic), schema.data.length, 'checkSchema', schema);
  }

  /** Versions never change. They are deleted oldest first, and a number that is used again has another timestamp. */
  async #history(topic: TopicName): Promise<readonly Summary[]> {
    const numbers = await this.#numbers(topic);
    const cached = this.#histories.get(pathOf(topic)) ?? [];
    const last = cached.every(({ version }, index) => version === numbers[index]) ? cached.at(-1) : undefined;
    const [stored] = await this.#readAll(topic, last === undefined ? [] : [last.version], summaryOf);
    const kept = stored !== undefined && stored.timestamp === last?.timestamp && stored.digest === last.digest ? cached : [];
    const history = [...kept, ...(await this.#readAll(topic, numbers.slice(kept.length), summaryOf))];
    if (history.length > 0) this.#histories.set(pathOf(topic), history, { size: history.length });
    return history;
  }

  /** Where a topic has several, the one with the same text wins. */
  async #equivalent(topic: TopicName, versions: readonly Summary[], schema: Schema): Promise<Summary | undefined> {
    const candidates = versions.filter(({ type }) => type === schema.type);
    if (candidates.length === 0) return undefined;
    const digest = await inOneSlice(this.#clock, topic.tenant, () => textDigest(schema));
    const same = candidates.find((one) => one.digest === digest);
    if (same !== undefined) return same;
    const identity = this.#identities.get(digest) ?? (await this.#identityOf(topic, schema));
    for (const one of candidates)
      if (identity === (this.#identities.get(one.digest) ?? (await this.#identityOf(topic, await this.#read(topic, one.version))))) return one;
    return undefined;
  }

  async #identityOf(topic: TopicName, schema: Schema | undefined): Promise<string | undefined> {
    if (schema === undefined) return undefined;
    const identity = await inWorkerIfLarge(this.#workFor(topic), schema.data.length, 'identityDigest', schema);
    this.#identities.set(textDigest(schema), identity);
    return identity;
  }

  /** Compares the schema with one version at a time, newest first. Even a small pair can take long. */
  async #objection(topic: TopicName, versions: readonly Summary[], schema: Schema, strategy: SchemaStrategy): Promise<string | undefined> {
    if (strategy === 'ALWAYS_COMPATIBLE') return undefined;
    const earlier = versions.filter(({ type }) => type !== 'NONE');
    for (const { version } of strategy.endsWith('_TRANSITIVE') ? earlier.reverse() : earlier.slice(-1)) {
      const before = await this.#read(topic, version);
      const objection = before && (await inWorker(this.#workFor(topic), 'objectionTo', schema, [before], strategy));
      if (objection !== undefined) return objection;
    }
    return undefined;
  }

  async #read(topic: TopicName, version: number): Promise<Version | undefined> {
    return (await this.#readAll(topic, [version], (found) => found))[0];
  }

  /** What `pick` keeps of each of these versions that exists. */
  async #readAll<T>(topic: TopicName, numbers: readonly number[], pick: (version: Version) => T): Promise<T[]> {
    const picked = new Map<number, T>();
    await forEachOf(numbers, Math.min(numbers.length, readAtOnceMax), async (version) => {
      const path = pathOf(topic, version);
      const found = await this.#store.get(path);
      if (found === undefined || found.value.length === 0) return;
      const decode = (): T => pick({ ...(decodeRecord(path, found) as unknown as VersionRecord), version });
      picked.set(version, await inOneSlice(this.#clock, topic.tenant, decode));
    });
    return numbers.flatMap((version) => picked.get(version) ?? []);
  }

  /** False if another broker has taken the number. That broker may have used the last of the quota for the same schema. */
  async #writeWithinQuota(topic: TopicName, version: number, schema: Schema): Promise<boolean> {
    try {
      return await this.#admit(topic.tenant, () => this.#write(topic, version, { ...schema, timestamp: this.#clock.wallMs() }));
    } catch (error) {
      if (quotaErrors.QUOTA_REACHED.is(error) && (await this.#read(topic, version)) !== undefined) return false;
      throw error;
    }
  }

  async #write(topic: TopicName, version: number, record: VersionRecord): Promise<boolean> {
    if (!record.isDeleted && version >= versionsMax && (await this.#numbers(topic)).length >= versionsMax)
      throw schemaErrors.TOO_MANY_VERSIONS(versionsMax);
    return createRecord(this.#store, pathOf(topic, version), record);
  }
}

function pathOf(topic: TopicName, version?: number): string {
  const whole = partitionedTopicOf(topic);
  return version === undefined ? paths.schema(whole) : paths.schemaVersion(whole, version);
}

function sinceDeletion<T extends Pick<Version, 'isDeleted'>>(all: readonly T[]): T[] {
  return all.slice(all.findLastIndex(({ isDeleted }) => isDeleted) + 1);
}

function summaryOf(found: Version): Summary {
  const { version, type, timestamp, isDeleted = false } = found;
  return { version, type, timestamp, isDeleted, digest: textDigest(found) };
}

/** Covers all that a schema's identity depends on. Only for a key and a value does that include the properties. */
function textDigest({ type, data, properties }: Schema): string {
  const parts =
    type === 'KEY_VALUE' ? [properties['key.schema.type'], properties['value.schema.type'], properties['kv.encoding.type'] ?? 'INLINE'] : [];
  return createHash('sha256')
    .update(JSON.stringify([type, parts]))
    .update(data)
    .digest('base64');
}

function shown({ timestamp, version, type, data, properties }: Version): StoredSchema {
  // A REST publish can register properties of any JSON type, but the binary protocol and backups need strings.
  const texts = Object.entries(properties).map(([name, value]) => [name, typeof value === 'string' ? value : JSON.stringify(value)]);
  return { version, type, data, properties: Object.fromEntries(texts), timestampMs: timestamp };
}
