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

/** As Pulsar's schema registry numbers them. */
export function schemaVersionBytes(version: bigint): Uint8Array {
  const bytes = Buffer.alloc(8);
  bytes.writeBigInt64BE(version);
  return bytes;
}
