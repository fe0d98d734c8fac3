import type { Agent as HttpAgent } from 'node:http';
import type { ConnectionOptions } from 'node:tls';
import { ClientError, type ClientOptions } from '@daybook/client';
import { httpRequest } from '@daybook/runtime/internal';

type Fetch = NonNullable<ClientOptions['fetch']>;

/** By their class. The global agents would use a proxy under `NODE_USE_ENV_PROXY`. */
const agents = new Map<unknown, HttpAgent>();

/**
 * What the client library needs of `fetch`, by plain HTTP: loading Node's own takes longer than all else that a short command does. `trust`: whom, when
 * the address begins with https.
 */
export async function plainFetch(
  url: string,
  { method, headers, body, signal }: Omit<Parameters<Fetch>[1], 'body'> & { readonly body?: string | Buffer },
  trust: Pick<ConnectionOptions, 'ca' | 'checkServerIdentity'> = {},
): Promise<Awaited<ReturnType<Fetch>> & { readonly body: Buffer; readonly location: string | undefined }> {
  // URL parsing resolves dot segments: deleting the subscription ".." would delete its topic.
  if (/^[^?]*\/\.\.?([/?]|$)/.test(url)) throw new ClientError('BAD_ARGUMENT', '"." and ".." cannot be used as names');
  const { Agent } = await (url.startsWith('https:') ? import('node:https') : import('node:http'));
  const agent = agents.getOrInsertComputed(Agent, () => new Agent({ keepAlive: true, timeout: 5000 }));
  const response = await httpRequest(url, { method, headers, body, signal, agent, ...trust }).catch((cause: Error) => {
    throw new Error(cause.message, { cause });
  });
  return {
    ...response,
    ok: response.status >= 200 && response.status < 300,
    location: response.headers.location,
    headers: { get: (name: string): string | null => response.headers[name]?.toString() ?? null },
    text: async () => response.body.toString(),
  };
}
