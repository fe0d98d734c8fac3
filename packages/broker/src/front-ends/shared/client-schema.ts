import type { BrokerApi } from '../../admin/broker-api.ts';
import { schemaStrategy } from '../../cluster/policies/schema-strategy.ts';
import type { Schema } from '../../common/contract/schemas.ts';
import type { Caller } from '../../common/contract/topic.ts';
import { refuseUser } from '../../common/contract/users.ts';
import { schemaErrors } from '../../common/schemas/errors.ts';
import type { Topic } from '../../topics/topic/topic.ts';

/** The version of a schema that a client brings along. It is added if it is new and the policies allow that. */
export async function versionOfClientSchema(
  { schemas, directory, gate }: Pick<BrokerApi, 'schemas' | 'directory' | 'gate'>,
  { name, policies }: Pick<Topic, 'name' | 'policies'>,
  schema: Schema,
  caller: Caller,
): Promise<number> {
  const namespace = (await directory.namespace(name.namespaceName)) ?? {};
  const added = (version: number): void => gate.audit.created({ caller, action: 'register-schema', target: { topic: name.full, version } });
  const version = await (namespace.is_allow_auto_update_schema === false || caller.user !== undefined
    ? schemas.versionOf(name, schema)
    : schemas.add(name, schema, schemaStrategy(policies, namespace), added));
  if (version === undefined) refuseUser(caller, `registering a schema: upload this ${schema.type} schema to the topic first`);
  if (version === undefined) throw schemaErrors.UPDATES_DISABLED();
  return version;
}
