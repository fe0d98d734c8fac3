import { brokerUrl } from './broker-url.js';
import { currentToken } from './credentials.js';

/** The broker refused, or could not be reached (status 0). Its words say what to do. */
export class CallFailed extends Error {
  readonly status: number;

  constructor(status: number, reason: string) {
    super(reason);
    this.status = status;
  }

  /** It knows who asks, and they may not. */
  get isForbidden(): boolean {
    return this.status === 401 || this.status === 403;
  }
}

export interface CallOptions {
  method?: 'GET' | 'PUT' | 'POST' | 'DELETE';
  body?: unknown;
  signal?: AbortSignal;
}

/** Calls the REST API of the broker that this page came from. `null`: it had nothing to say. */
export async function call<T = null>(path: string, { method = 'GET', body, signal }: CallOptions = {}): Promise<T> {
  // A browser resolves these as parts of the path, which would then name the parent.
  if (/\/\.\.?([/?]|$)/.test(path)) throw new CallFailed(400, 'The console cannot address the names "." and "..": use the REST API');
  const shown = await currentToken();
  const headers = {
    ...(shown !== undefined && { authorization: `Bearer ${shown}` }),
    ...(body !== undefined && { 'content-type': 'application/json' }),
  };
  const response = await fetch(brokerUrl(path), {
    method,
    headers,
    cache: 'no-store',
    signal: signal ?? null,
    ...(body !== undefined && { body: JSON.stringify(body) }),
  }).catch((error: unknown) => {
    if (signal?.aborted) throw error;
    throw new CallFailed(0, 'The broker is not responding. This page retries automatically.');
  });
  const text = await response.text();
  if (!response.ok) throw new CallFailed(response.status, reasonIn(text) || `The broker returned ${response.status}`);
  return (text === '' ? null : JSON.parse(text)) as T;
}

function reasonIn(text: string): string {
  try {
    return (JSON.parse(text) as { reason?: string }).reason ?? text;
  } catch {
    return text;
  }
}

/** `persistent://public/default/orders` in its parts. */
export function partsOf(topic: string): { domain: string; namespace: string; name: string } {
  const [, domain = '', namespace = '', name = ''] = /^([^:]+):\/\/([^/]+\/[^/]+)\/(.+)$/s.exec(topic) ?? [];
  return { domain, namespace, name };
}

/** A topic, and what is below it, in a path of the REST API or of a WebSocket. */
export function topicPath(topic: string, ...below: readonly string[]): string {
  const { domain, namespace, name } = partsOf(topic);
  return [domain, ...namespace.split('/'), name, ...below].map(encodeURIComponent).join('/');
}

export function namespacePath(namespace: string, ...below: readonly string[]): string {
  return `/admin/v2/namespaces/${[...namespace.split('/'), ...below].map(encodeURIComponent).join('/')}`;
}

export function tenantPath(tenant: string, ...below: readonly string[]): string {
  return `/admin/v2/tenants/${[tenant, ...below].map(encodeURIComponent).join('/')}`;
}

export function adminPath(topic: string, ...below: readonly string[]): string {
  return `/admin/v2/${topicPath(topic, ...below)}`;
}
