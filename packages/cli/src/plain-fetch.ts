import type { Agent as HttpAgent } from 'node:http';
import type { ConnectionOptions } from 'node:tls';
import { ClientError, type ClientOptions } from '@daybook/client';

type Fetch = NonNullable<ClientOptions['fetch']>;

/** By their class. The global agents would use a proxy under `NODE_USE_ENV_PROXY`. */
const agents = new Map<unknown, HttpAgent>();

/**
 * What the client library needs of `fetch`, by plain HTTP: loading Node's own takes longer than all else that a short command does (docs/benchmarks.md). `trust`: whom, when
 * the address begins with https.
 */
export async function plainFetch(
  url: string,
  { method, headers, body, signal }: Omit<Parameters<Fetch>[1], 'body'> & { readonly body?: string | Buffer },
  trust: Pick<ConnectionOptions, 'ca' | 'checkServerIdentity'> = {},
): Promise<Awaited<ReturnType<Fetch>> & { readonly body: Buffer; readonly location: string | undefined }> {
  // URL parsing resolves dot segments: deleting the subscription ".." would delete its topic.
  if (/^[^?]*\/\.\.?([/?]|$)/.test(url)) throw new ClientError('BAD_ARGUMENT', '"." and ".." cannot be used as names');
  const { request, Agent } = await (url.startsWith('https:') ? import('node:https') : import('node:http'));
  const agent = agents.get(Agent) ?? new Agent({ keepAlive: true, timeout: 5000 });
  agents.set(Agent, agent);
  return await new Promise((resolve, reject) => {
    const fail = (cause: Error) => reject(new Error(cause.message, { cause }));
    const asked = request(url, { method, headers, signal, agent, ...trust }, (response) => {
      const { statusCode: status = 0, statusMessage: statusText = '' } = response;
      const { location } = response.headers;
      const parts: Buffer[] = [];
      response.on('data', (part: Buffer) => parts.push(part));
      response.once('error', fail);
      response.once('end', () => {
        const whole = Buffer.concat(parts);
        const received = { get: (name: string): string | null => response.headers[name]?.toString() ?? null };
        resolve({
          headers: received,
          ok: status >= 200 && status < 300,
          status,
          statusText,
          location,
          body: whole,
          text: async () => whole.toString(),
        });
      });
    });
    asked.once('error', fail);
    asked.end(body);
  });
}
