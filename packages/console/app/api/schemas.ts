import { call, topicPath } from './rest.ts';

export interface SchemaVersion {
  readonly version: number;
  readonly type: string;
  readonly timestamp: number;
  readonly data: string;
  readonly properties: Readonly<Record<string, string>>;
}

function schemasPath(topic: string, ...below: readonly string[]): string {
  return topicPath(topic, ...below).replace(/^[^/]+/, '/admin/v2/schemas');
}

/** The versions since the last deletion, oldest first. */
export async function schemasOf(topic: string): Promise<SchemaVersion[]> {
  return (await call<{ getSchemaResponses: SchemaVersion[] }>(schemasPath(topic, 'schemas'))).getSchemaResponses;
}

export function schemaOf(topic: string, version: number): Promise<SchemaVersion> {
  return call<SchemaVersion>(schemasPath(topic, 'schema', String(version)));
}
