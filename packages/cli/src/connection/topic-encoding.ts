import { isUtf8 } from 'node:buffer';
import type { Schema } from '@daybook/broker/internal';
import { ClientError, topicPath } from '@daybook/client';
import { cliErrors } from '../common/errors.ts';
import type { Admin } from './partitions.ts';

export interface TopicEncoding {
  readonly schemaVersion: number;
  /** Throws if the input is not a value of the schema. */
  encode(input: Buffer): Buffer;
}

interface Input {
  /** Files may hold encoded values already. All other input is text. */
  readonly isFiles: boolean;
  readonly key: string | undefined;
}

/** Encodes input with the topic's latest schema, as REST publishing does. Undefined if any bytes will do. */
export async function topicEncoding(admin: Admin, topic: string, { isFiles, key }: Input): Promise<TopicEncoding | undefined> {
  const schema = await latestSchema(admin, topic);
  if (schema === undefined) return undefined;
  const { isInline, payloadCodecOf } = await import('@daybook/broker/internal');
  const schemaVersion = schema.version;
  const codec = await payloadCodecOf(schema).catch((cause: Error) => {
    if (isFiles) return null;
    throw cliErrors.NOT_DONE(`text cannot be encoded with the ${schema.type} schema of ${topic}: publish encoded values with --file`, { cause });
  });
  if (codec === undefined) return undefined;
  if (codec === null) return { schemaVersion, encode: (input) => input };
  if (schema.type === 'KEY_VALUE' && !isInline(schema) && key !== undefined)
    throw cliErrors.NOT_DONE(`the schema of ${topic} encodes keys too: publish over REST`);
  const encode = (input: Buffer): Buffer => {
    if (isFiles && schema.type !== 'JSON' && codec.isEncoded(input)) return input;
    if (!isUtf8(input)) throw cliErrors.NOT_DONE(`it is not a value of the topic's ${schema.type} schema`);
    return codec.encode(input.toString(), key).payload;
  };
  return { schemaVersion, encode };
}

async function latestSchema(admin: Admin, topic: string): Promise<(Schema & { readonly version: number }) | undefined> {
  const path = `/admin/v2/schemas/${topicPath(topic).replace(/^[^/]+\//, '')}/schema`;
  try {
    return (await admin.call('GET', path)) as Schema & { version: number };
  } catch (error) {
    // The producer reports a missing permission in its own words. A user token cannot read schemas.
    if (error instanceof ClientError && [401, 403, 404].includes(error.status ?? 0)) return undefined;
    throw error;
  }
}
