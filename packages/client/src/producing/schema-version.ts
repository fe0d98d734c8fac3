import { AdminClient } from '../admin/admin.ts';
import { ClientError } from '../base/errors.ts';
import { stringifyExact } from '../base/exact-json.ts';
import type { RecordDefinition } from '../base/types.ts';
import type { Brokers } from '../sockets/brokers.ts';

const answerMs = 5_000;

/** The number that a definition has among the schemas of a topic; one that is new is added. */
export async function schemaVersionOf(brokers: Brokers, topic: string, record: RecordDefinition, signal: AbortSignal): Promise<number> {
  const admin = new AdminClient(brokers);
  const schema = { type: 'JSON', schema: stringifyExact(record), properties: {} };
  const options = { topic, timeoutMs: answerMs, signal };
  let isNew = false;
  try {
    // To add one takes more rights than a producer needs where it is there.
    const known = await admin.post('schemas/{tenant}/{namespace}/{topic}/version', schema, options);
    if (known.version >= 0) return known.version;
    isNew = true;
    const added = await admin.post('schemas/{tenant}/{namespace}/{topic}/schema', schema, options);
    return added.version.version;
  } catch (error) {
    if (!(error instanceof ClientError) || error.code !== 'REFUSED') throw error;
    if (isNew && (error.status === 401 || error.status === 403))
      throw new ClientError('REFUSED', `${topic} does not have the schema ${record.name}, and only a tenant's admin may register it`, 403, {
        cause: error,
      });
    throw new ClientError('REFUSED', `the schema ${record.name} was refused: ${error.message}`, error.status, { cause: error });
  }
}
