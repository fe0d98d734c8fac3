import { CallFailed, type CallOptions } from '../../src/attempt.ts';
import { brokerUrl } from './broker-url.ts';
import { currentToken } from './credentials.ts';

export { CallFailed };

/** The broker may need long for a change, such as a deletion. */
const timeoutsS = { read: 30, change: 120 };
export const timeoutCode = 'TIMEOUT';

/** Calls the REST API of the broker that this page came from. `null`: it had nothing to say. */
export async function call<T = null>(path: string, options: CallOptions = {}): Promise<T> {
  const { text } = await request(path, options);
  return (text === '' ? null : JSON.parse(text)) as T;
}

/** The version of what a path returns. */
export async function versionAt(path: string): Promise<string | undefined> {
  return (await request(path, {})).version;
}

/** Undefined if what a request names does not exist. */
export function unlessMissing(error: unknown): undefined {
  if (!(error instanceof CallFailed && error.isMissing)) throw error;
}

interface Answer {
  readonly text: string;
  readonly version: string | undefined;
}

async function request(path: string, options: CallOptions): Promise<Answer> {
  const { method = 'GET', signal } = options;
  const seconds = method === 'GET' || path.endsWith('/scan') ? timeoutsS.read : timeoutsS.change;
  const late = new AbortController();
  const timer = setTimeout(() => late.abort(new CallFailed(0, `The broker has not responded for ${seconds} s.`, timeoutCode)), seconds * 1000);
  try {
    return await exchange(path, { ...options, signal: signal === undefined ? late.signal : AbortSignal.any([signal, late.signal]) });
  } finally {
    clearTimeout(timer);
  }
}

async function exchange(path: string, { method = 'GET', body, signal, version, token }: CallOptions): Promise<Answer> {
  // A browser resolves these as parts of the path, which would then name the parent.
  if (/\/\.\.?([/?]|$)/.test(path)) throw new CallFailed(400, 'The console cannot address the names "." and "..": use the REST API');
  const shown = token ?? (await currentToken());
  const headers = {
    ...(shown !== undefined && { authorization: `Bearer ${shown}` }),
    ...(version !== undefined && { 'if-match': version }),
    ...(body !== undefined && { 'content-type': 'application/json' }),
  };
  const lost = (): never => {
    signal?.throwIfAborted();
    throw new CallFailed(0, 'The broker is not responding.');
  };
  const response = await fetch(brokerUrl(path), {
    method,
    headers,
    cache: 'no-store',
    signal: signal ?? null,
    ...(body !== undefined && { body: JSON.stringify(body) }),
  }).catch(lost);
  const text = await response.text().catch(lost);
  if (response.ok) return { text, version: response.headers.get('etag') ?? undefined };
  const { reason = text, code } = refusalIn(text);
  throw new CallFailed(response.status, reason || `The broker returned ${response.status}`, code === undefined ? undefined : String(code));
}

function refusalIn(text: string): { reason?: string; code?: unknown } {
  try {
    return (JSON.parse(text) as object | null) ?? {};
  } catch {
    return {};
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
