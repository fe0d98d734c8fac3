import { call, topicPath } from './rest.js';

export interface SchemaVersion {
  readonly version: number;
  readonly type: string;
  readonly timestamp: number;
  readonly data: string;
}

export interface Decodable {
  /** Base64. */
  readonly payload: string;
  readonly schemaVersion?: number;
  /** The payload as its schema defines it, or why it cannot be decoded. */
  decoded?: { readonly text?: string; readonly error?: string };
}

/** Below the broker's limit for a request body. */
const requestLengthMax = 900_000;

function schemasPath(topic: string, ...below: readonly string[]): string {
  return topicPath(topic, ...below).replace(/^[^/]+/, '/admin/v2/schemas');
}

export async function schemasOf(topic: string): Promise<SchemaVersion[]> {
  return (await call<{ getSchemaResponses: SchemaVersion[] }>(schemasPath(topic, 'schemas'))).getSchemaResponses;
}

/** Sets `decoded` on each message that names a schema version. */
export async function decodeAll(topic: string, messages: readonly Decodable[]): Promise<void> {
  let left = messages.filter(({ schemaVersion }) => schemaVersion !== undefined);
  while (left[0] !== undefined) {
    const { schemaVersion } = left[0];
    let length = 0;
    const group = left
      .filter((message) => message.schemaVersion === schemaVersion)
      .filter(({ payload }, index) => {
        length += payload.length;
        return index === 0 || length <= requestLengthMax;
      });
    const body = group.map(({ payload }) => payload);
    const values = await call<Decodable['decoded'][]>(schemasPath(topic, 'schema', String(schemaVersion), 'decode'), { method: 'POST', body }).catch(
      (error: Error) => group.map(() => ({ error: error.message })),
    );
    for (const [index, message] of group.entries()) message.decoded = values[index] ?? {};
    left = left.filter(({ decoded }) => decoded === undefined);
  }
}
