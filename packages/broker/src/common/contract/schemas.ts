import type { Watch } from '@daybook/metadata';
import type { TopicName } from '@daybook/proto';

/** What the messages of a topic look like, as a client or an operator says it. */
export interface Schema {
  /** One of Pulsar's, such as `AVRO`, `JSON` or `STRING`. */
  readonly type: string;
  /** The definition; empty for types that need none. */
  readonly data: string;
  readonly properties: Readonly<Record<string, string>>;
}

export interface StoredSchema extends Schema {
  /** 0, 1, 2, ...; messages carry it. */
  readonly version: number;
  readonly timestampMs: number;
}

/** Which changes of a schema are allowed: readers with the new one read older messages (`BACKWARD`), the other way round, or both; of all versions (`_TRANSITIVE`) or the last one. */
export type SchemaStrategy = 'ALWAYS_INCOMPATIBLE' | 'ALWAYS_COMPATIBLE' | `${'BACKWARD' | 'FORWARD' | 'FULL'}${'' | '_TRANSITIVE'}`;

export interface SchemaDeletion {
  readonly force: boolean;
  /** A forced deletion leaves the numbers in use, because stored messages name them. */
  readonly keepsNumbers?: boolean;
}

/** Schemas of topics, whether there is such a topic or not; partitions share theirs. Any broker can answer. Errors: `schemaErrors`. */
export interface Schemas {
  /** The newest one, or that version; undefined when there is none, or it was deleted. */
  find(topic: TopicName, version?: number): Promise<StoredSchema | undefined>;
  /** All versions since the last deletion, the oldest first. */
  list(topic: TopicName): Promise<StoredSchema[]>;
  /** The version of a schema that is there already; else it becomes the next one. `SCHEMA_INVALID`, `SCHEMA_INCOMPATIBLE`, `SCHEMA_TOO_MANY_VERSIONS`, `TENANT_QUOTA_REACHED`. */
  add(topic: TopicName, schema: Schema, strategy: SchemaStrategy, onAdded?: (version: number) => void): Promise<number>;
  /** Adds another cluster's version under its own number, unchecked. `SCHEMA_INCOMPATIBLE` if that number has another schema. */
  adopt(topic: TopicName, schema: StoredSchema): Promise<void>;
  /** Why it could not be added; undefined when it could. `SCHEMA_INVALID`. */
  objection(topic: TopicName, schema: Schema, strategy: SchemaStrategy): Promise<string | undefined>;
  /** Why a consumer with this schema cannot read the topic; undefined when it can. `SCHEMA_INVALID`. */
  readerObjection(topic: TopicName, schema: Schema, strategy: SchemaStrategy): Promise<string | undefined>;
  versionOf(topic: TopicName, schema: Schema): Promise<number | undefined>;
  /** The topic has no schema any more; older versions can still be found by their number, unless forced. Resolves with the version that says so; undefined when there was none. */
  delete(topic: TopicName, options: SchemaDeletion): Promise<number | undefined>;
  /** Calls `changed` after versions were added or removed. A forced deletion can free their numbers for other schemas. */
  watch(topic: TopicName, changed: () => void): Watch;
}

/** As Pulsar's schema registry numbers them. */
export function schemaVersionBytes(version: bigint): Uint8Array {
  const bytes = Buffer.alloc(8);
  bytes.writeBigInt64BE(version);
  return bytes;
}
