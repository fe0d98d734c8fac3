import type { Command, WireSchema } from '@daybook/proto';
import { schemaStrategy } from '../../cluster/policies/schema-strategy.ts';
import { authErrors } from '../../common/contract/auth-errors.ts';
import { quotaErrors } from '../../common/contract/quotas.ts';
import type { Schema } from '../../common/contract/schemas.ts';
import { schemaVersionBytes } from '../../common/contract/schemas.ts';
import { hasDeadLetterName } from '../../common/payloads/letter-format.ts';
import { schemaErrors } from '../../common/schemas/errors.ts';
import { storedForm, wireForm } from '../../common/schemas/wire-schema.ts';
import { isPolicyEventsTopic } from '../../features/replication/policies/policy-events.ts';
import type { Topic } from '../../topics/topic/topic.ts';
import { versionOfClientSchema } from '../shared/client-schema.ts';
import type { Peer } from './peer.ts';
import { authorized, ownTopic } from './peer.ts';
import { Rejection } from './server-errors.ts';

const noVersion = new Uint8Array(0);
const plainBytes: Schema = { type: 'NONE', data: '', properties: {} };

/**
 * Returns the version of a producer's schema, which is added if the policies allow that; empty without a schema. The Go
 * client names plain bytes as a schema, and needs a version to look up for them unless the topic has a real schema.
 */
export async function registerSchema(peer: Peer, topic: Topic, wire: WireSchema | undefined): Promise<Uint8Array> {
  const schema = storedForm(wire);
  if (schema !== undefined) return register(peer, topic, schema);
  if (wire === undefined || (wire.type ?? 'NONE') !== 'NONE') return noVersion;
  const latest = await peer.parts.broker.schemas.find(topic.name);
  if (latest !== undefined) return latest.type === 'NONE' || latest.type === 'BYTES' ? schemaVersionBytes(BigInt(latest.version)) : noVersion;
  return register(peer, topic, plainBytes).catch((error: unknown) =>
    [authErrors.NOT_FOR_USERS, schemaErrors.UPDATES_DISABLED, schemaErrors.INCOMPATIBLE, quotaErrors.QUOTA_REACHED].some((refusal) =>
      refusal.is(error),
    )
      ? noVersion
      : Promise.reject(error),
  );
}

async function register({ parts, caller }: Peer, topic: Topic, schema: Schema): Promise<Uint8Array> {
  return schemaVersionBytes(BigInt(await versionOfClientSchema(parts.broker, topic, schema, caller)));
}

/** A consumer must be able to read the topic's schema. An empty topic without a schema takes the consumer's, if the quota allows. */
export async function checkConsumerSchema(peer: Peer, topic: Topic, wire: WireSchema | undefined): Promise<void> {
  const schema = storedForm(wire);
  if (schema === undefined) return;
  const { broker } = peer.parts;
  const strategy = schemaStrategy(topic.policies, (await broker.directory.namespace(topic.name.namespaceName)) ?? {});
  // Before the schemas are read: a typed producer registers its schema before it publishes.
  const isEmpty = topic.bytesFrom('earliest') === 0;
  if (((await broker.schemas.find(topic.name)) ?? plainBytes).type === 'NONE') {
    if (isEmpty && peer.caller.user !== undefined) return;
    if (isEmpty) await register(peer, topic, schema).catch((error: unknown) => quotaErrors.QUOTA_REACHED.is(error) || Promise.reject(error));
    // Earlier releases stored dead letters without their schema.
    else if (strategy !== 'ALWAYS_COMPATIBLE' && !hasDeadLetterName(topic.name))
      throw schemaErrors.INCOMPATIBLE(`${topic.name.full} has messages but no schema: upload their schema, or consume them as bytes`);
    return;
  }
  const objection = await broker.schemas.readerObjection(topic.name, schema, strategy);
  if (objection !== undefined) throw schemaErrors.INCOMPATIBLE(objection);
}

export async function getSchema(peer: Peer, { requestId, topic, schemaVersion }: Command<'GET_SCHEMA'>): Promise<void> {
  const { topic: name } = await authorized(peer, 'topic user', topic);
  // The Go client asks for the empty version that a producer of plain bytes was given.
  if (schemaVersion?.length === 0) return peer.send('GET_SCHEMA_RESPONSE', { requestId, schema: wireForm(name, plainBytes), schemaVersion });
  if (schemaVersion !== undefined && schemaVersion.length !== 8) throw new Rejection('IncompatibleSchema', 'A schema version has 8 bytes');
  const version = schemaVersion === undefined ? -1 : Number(Buffer.from(schemaVersion).readBigInt64BE());
  const found = await peer.parts.broker.schemas.find(name, version < 0 ? undefined : version);
  if (found === undefined) throw schemaErrors.NOT_FOUND();
  peer.send('GET_SCHEMA_RESPONSE', { requestId, schema: wireForm(name, found), schemaVersion: schemaVersionBytes(BigInt(found.version)) });
}

export async function getOrCreateSchema(peer: Peer, { requestId, topic, schema }: Command<'GET_OR_CREATE_SCHEMA'>): Promise<void> {
  const { topic: name } = await authorized(peer, 'producer', topic);
  const stored = storedForm(schema);
  let schemaVersion: Uint8Array = noVersion;
  if (!peer.hasReplicator || !isPolicyEventsTopic(name)) {
    const loaded = await ownTopic(peer, name, false);
    if (stored !== undefined) schemaVersion = await register(peer, loaded, stored);
  } else if (stored !== undefined) schemaVersion = schemaVersionBytes(BigInt(await peer.parts.broker.schemas.add(name, stored, 'ALWAYS_COMPATIBLE')));
  peer.send('GET_OR_CREATE_SCHEMA_RESPONSE', { requestId, schemaVersion });
}
