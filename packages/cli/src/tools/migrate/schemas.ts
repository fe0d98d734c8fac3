import type { StoredSchema } from '@daybook/broker/internal';
import { topicPath } from '@daybook/client';
import { cliErrors } from '../../common/errors.ts';
import { type BrokerCalls, ignoring } from '../backup/broker-calls.ts';
import type { Request } from './record.ts';
import type { Side, Sides } from './sides.ts';

type Version = Omit<StoredSchema, 'timestampMs'> & { readonly timestamp: number };

/** Schemas belong to the name, in either domain. */
const namePath = (topic: string): string => topicPath(topic).replace(/^[^/]*\//, '');

async function versionsAt(calls: BrokerCalls, path: string): Promise<readonly Version[]> {
  const found = await calls.json<{ getSchemaResponses?: Version[] }>('GET', `schemas/${path}/schemas`).catch(ignoring(404));
  return found?.getSchemaResponses ?? [];
}

/** Pulsar's schema routes decode a topic's name twice, so they read its `+` as a space, and its `%` as an escape. */
async function versionsOf({ calls, isDaybook }: Side, topic: string): Promise<readonly Version[]> {
  const path = namePath(topic);
  if (isDaybook || !/[+%]/.test(topic)) return versionsAt(calls, path);
  const registered = await versionsAt(calls, path.replace(/[^/]*$/, encodeURIComponent));
  if (registered.length > 0 || topic.includes('%')) return registered;
  // An upload over REST is stored under the name with a space, which may be that of another topic.
  const other = await calls.json('GET', `${topicPath(topic.replaceAll('+', ' '))}/partitions`).catch(ignoring(404));
  return other === undefined ? versionsAt(calls, path) : [];
}

/** The versions that the target lacks, and why it cannot take them. Entries name their version, so the numbers must stay. */
export async function compareSchemas({ source, target }: Sides, topic: string): Promise<{ missing: Version[]; conflict: string | undefined }> {
  const [wanted, present] = await Promise.all([versionsOf(source, topic), versionsOf(target, topic)]);
  const byNumber = new Map(wanted.map((one) => [one.version, one]));
  const differs = ({ version, type, data }: Version): boolean => {
    const original = byNumber.get(version);
    // The source lists only the versions since its last deletion.
    return original === undefined ? version > (wanted[0]?.version ?? version) : original.type !== type || original.data !== data;
  };
  const other = present.find(differs);
  return {
    missing: wanted.filter(({ version }) => !present.some((one) => one.version === version)),
    conflict: other && `${topic} has another schema on Daybook (version ${other.version}): delete it there with --force`,
  };
}

function adoption(topic: string, { version, type, data, properties, timestamp }: Version): Request {
  const schema: StoredSchema = { version, type, data: data ?? '', properties: properties ?? {}, timestampMs: timestamp };
  return ['PUT', `backup/persistent/${namePath(topic)}/schema`, schema];
}

/** The requests that give a topic on Daybook these schemas. */
export async function schemaRequests(side: Side, topic: string): Promise<Request[]> {
  return (await versionsOf(side, topic)).map((version) => adoption(topic, version));
}

export async function copySchemas(sides: Sides, topic: string): Promise<void> {
  const { missing, conflict } = await compareSchemas(sides, topic);
  if (conflict !== undefined) throw cliErrors.NOT_DONE(conflict);
  for (const version of missing) await sides.target.calls.json(...adoption(topic, version));
  if (missing.length > 0 && (await compareSchemas(sides, topic)).missing.length > 0)
    throw cliErrors.COPY_DIFFERS(topic, 'a schema version is missing');
}
