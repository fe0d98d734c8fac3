import type { ConnectionOptions } from 'node:tls';
import { readKeyFile } from '../../common/key-files.ts';
import { plainFetch } from '../../common/plain-fetch.ts';
import { shellErrors } from '../../common/shell-errors.ts';
import { memberHeaders } from '../../members/member-access.ts';

export interface LiveOptions {
  http?: string;
}

const timeoutMs = 30_000;

/**
 * Asks the HTTP service of a running bookie, encrypted when it takes nothing else; resolves to its JSON. Rejects with `SHELL_HTTP` and what the bookie says.
 */
export async function askBookie<T = unknown>(
  address: string,
  path: string,
  { method = 'GET', body }: { method?: string; body?: object } = {},
): Promise<T> {
  const { DAYBOOK_CLUSTER_SECRET: clusterSecret, DAYBOOK_METADATA_CREDENTIALS: metadataCredentials } = process.env;
  const headers = memberHeaders({ clusterSecret, metadataCredentials });
  const content = body === undefined ? { headers } : { headers: { ...headers, 'content-type': 'application/json' }, body: JSON.stringify(body) };
  const ask = (url: string) => plainFetch(url, { method, ...content, signal: AbortSignal.timeout(timeoutMs) }, trustIn(new URL(url)));
  const isWhole = /^https?:\/\//.test(address);
  let url = `${isWhole ? address : `http://${address}`}${path}`;
  let response: Awaited<ReturnType<typeof plainFetch>>;
  try {
    response = await ask(url).catch((error: Error) => {
      // Who expects a handshake ends a connection that begins otherwise.
      if (isWhole || (error.cause as NodeJS.ErrnoException | undefined)?.code !== 'ECONNRESET') throw error;
      url = `https://${address}${path}`;
      return ask(url);
    });
  } catch (error) {
    throw shellErrors.HTTP_UNREACHABLE(url, (error as Error).message, { cause: error });
  }
  const text = await response.text();
  if (response.ok) return parsed(text) as T;
  const answer = parsed(text);
  const detail = typeof answer === 'object' && answer !== null && 'error' in answer ? String(answer.error) : text.trim().slice(0, 300);
  throw shellErrors.HTTP(url, response.status, detail);
}

/** Those who sign for the cluster. On this machine, from which alone changes are taken, bookies need not have a certificate for its loopback address. */
function trustIn({ hostname }: URL): Pick<ConnectionOptions, 'ca' | 'checkServerIdentity'> {
  const file = process.env.DAYBOOK_BOOKKEEPER_TLS_TRUST_CERTS_FILE_PATH;
  const isHere = /^(localhost|127\..*|\[::1\])$/.test(hostname);
  return { ...(file !== undefined && { ca: readKeyFile(file) }), ...(isHere && { checkServerIdentity: () => undefined }) };
}

function parsed(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}
