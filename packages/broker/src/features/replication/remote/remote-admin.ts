import { setMaxListeners } from 'node:events';
import type { Clock } from '@daybook/runtime';
import { type HttpResponse, httpRequest } from '@daybook/runtime/internal';
import { type ClusterAccess, clusterAccess, serverUrl } from './cluster-access.ts';
import { remoteErrors } from './errors.ts';

const responseWaitMaxMs = 10_000;
const responseBytesMax = 64 * 1024;
const redirectsMax = 5;

export interface RemoteRequest {
  readonly method: string;
  /** After `/admin/v2/`, encoded, with its query. */
  readonly path: string;
  /** Sent as JSON. */
  readonly body?: unknown;
  readonly stop?: AbortSignal | undefined;
  /** For a response that is longer than usual. */
  readonly bytesMax?: number;
}

export interface RemoteResponse {
  readonly url: string;
  readonly status: number;
  /** The start of the body. */
  readonly text: string;
}

/** Calls the REST API of a remote cluster, and follows Pulsar's redirects. `REMOTE_CLUSTER_INVALID`, `REMOTE_UNREACHABLE`. */
export async function callRemoteAdmin(
  clock: Clock,
  cluster: string,
  record: Readonly<Record<string, unknown>>,
  request: RemoteRequest,
): Promise<RemoteResponse> {
  const access = await clusterAccess(cluster, record);
  if (request.stop !== undefined) setMaxListeners(0, request.stop);
  let failure: unknown = remoteErrors.CLUSTER_INVALID(cluster, 'it has no serviceUrl');
  for (const url of access.restUrls) {
    try {
      return await callServer(clock, access, url, request);
    } catch (error) {
      failure = error;
    }
  }
  throw failure;
}

/** `REMOTE_REFUSED`, with the reason that the remote cluster gave. */
export function refusalIn({ url, status, text: body }: RemoteResponse, action: string): Error {
  const reason = /"reason"\s*:\s*"((?:[^"\\]|\\.)*)/.exec(body)?.[1] ?? 'no reason given';
  const text = reason.replace(/\\(["\\/])|\\[nrt]/g, (_, escaped = ' ') => escaped);
  return remoteErrors.REFUSED(url, `status ${status} when asked to ${action}`, text.trim().slice(0, 200), { cause: status });
}

async function callServer(clock: Clock, access: ClusterAccess, firstUrl: string, request: RemoteRequest): Promise<RemoteResponse> {
  let url = firstUrl;
  let path = `/admin/v2/${request.path}`;
  for (let redirectsCount = 0; ; redirectsCount++) {
    const { status, headers, body } = await exchange(clock, access, url, { ...request, path });
    if (status !== 307) return { url, status, text: body.toString() };
    const target = URL.canParse(headers.location ?? '') ? new URL(headers.location as string) : undefined;
    // The token must not leave TLS.
    const next = target && serverUrl(target.origin, url.slice(0, url.indexOf(':')));
    if (!target || !next || redirectsCount === redirectsMax) throw remoteErrors.UNREACHABLE(url, 'its redirect cannot be followed');
    url = next;
    path = target.pathname + target.search;
  }
}

async function exchange(
  clock: Clock,
  { tls, token }: ClusterAccess,
  url: string,
  { method, path, body, stop, bytesMax = responseBytesMax }: RemoteRequest,
): Promise<HttpResponse> {
  const json = body === undefined ? '' : JSON.stringify(body);
  const headers = {
    ...(method !== 'GET' && { 'content-type': 'application/json', 'content-length': Buffer.byteLength(json) }),
    ...(token !== undefined && { authorization: `Bearer ${token}` }),
  };
  const ended = new AbortController();
  const end = (): void => ended.abort(stop?.reason);
  const timer = clock.after(responseWaitMaxMs, () => ended.abort(new Error(`no response within ${responseWaitMaxMs / 1000} s`)));
  stop?.addEventListener('abort', end);
  try {
    stop?.throwIfAborted();
    return await httpRequest(url, { ...tls, method, path, headers, body: json, bytesMax, signal: ended.signal });
  } catch (error) {
    const cause: unknown = ended.signal.reason ?? error;
    throw remoteErrors.UNREACHABLE(url, cause instanceof Error ? cause.message : String(cause));
  } finally {
    timer.cancel();
    stop?.removeEventListener('abort', end);
  }
}
