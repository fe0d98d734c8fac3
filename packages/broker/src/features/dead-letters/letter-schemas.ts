import type { TopicName } from '@daybook/proto';
import { parseTopicName } from '@daybook/proto';
import type { StoredSchemas } from '../../cluster/schemas/stored-schemas.ts';
import type { Letter, Sender } from '../../common/contract/dead-letters.ts';
import { topicErrors } from '../../common/contract/errors.ts';
import type { Schema } from '../../common/contract/schemas.ts';

/**
 * Schema versions are numbered per topic, so a moved message needs the target's number for its schema. A dead-letter
 * topic receives the schemas that it lacks, whatever its compatibility strategy. A redrive never adds a schema.
 */
export async function withTargetSchemas(schemas: StoredSchemas, target: TopicName, sender: Sender, letters: readonly Letter[]): Promise<Letter[]> {
  const versions = new Map<number, Buffer>();
  const translated: Letter[] = [];
  for (const { position, message } of letters) {
    const metadata = { ...message.metadata };
    if (metadata.schemaVersion?.length === 8) {
      const version = Number(Buffer.from(metadata.schemaVersion).readBigInt64BE());
      let bytes = versions.get(version);
      if (bytes === undefined) {
        const found = await versionInTarget(schemas, target, sender, version);
        bytes = Buffer.from(metadata.schemaVersion);
        if (found !== undefined) bytes.writeBigInt64BE(BigInt(found));
        versions.set(version, bytes);
      }
      metadata.schemaVersion = bytes;
    }
    translated.push({ position, message: { ...message, metadata } });
  }
  return translated;
}

/** Undefined when the source has no such version: the message then keeps its number. */
async function versionInTarget(schemas: StoredSchemas, target: TopicName, sender: Sender, version: number): Promise<number | undefined> {
  const source = parseTopicName(sender.topicName);
  const schema = version < 0 ? undefined : await schemas.find(source, version);
  if (schema === undefined) return undefined;
  const known = await schemas.versionOf(target, schema);
  if (known !== undefined) return known;
  if (sender.subscription === undefined) throw topicErrors.SCHEMA_GONE(target.full);
  const add = ({ type, data, properties }: Schema): Promise<number> => schemas.add(target, { type, data, properties }, 'ALWAYS_COMPATIBLE');
  // Older versions first, so that a dead-letter topic with one source has the same numbers and the same latest schema.
  for (const older of await schemas.list(source)) if (older.version < version) await add(older);
  return add(schema);
}
