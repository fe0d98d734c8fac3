import { badArgument, ClientError, unreachable, wellFormed } from '../base/errors.ts';
import { acceptProxies, markTarget } from '../base/proxies.ts';
import { timerMsMax, within } from '../base/time-limit.ts';
import type { CallOptions, PlainRequest } from '../base/types.ts';
import type { AdminCalls } from '../generated/admin-calls.ts';
import type { Brokers } from '../sockets/brokers.ts';
import { type AdminOptions, completePath, type PlainPath } from './admin-path.ts';
import { responseTo, resultOf } from './admin-response.ts';

/**
 * Client for the REST API. Paths are relative to `/admin/v2/`. Pass a documented path template with its parameters in
 * the options (`topic` takes a topic name) to get a typed response. Or pass a complete path, using `topicPath` to
 * encode topic names.
 */
export class AdminClient {
  readonly #brokers: Brokers;

  /** @internal Use `client.admin`. */
  constructor(brokers: Brokers) {
    markTarget(this);
    this.#brokers = brokers;
  }

  /**
   * Sends any request; `path` starts with `/`. Resolves to parsed JSON, text, or undefined for an empty response.
   * Rejects with `REFUSED` and the broker's reason. Unreachable brokers are skipped.
   */
  async call(method: string, path: string, body?: unknown, options: CallOptions = {}): Promise<unknown> {
    if (!wellFormed('the path', path).startsWith('/')) throw badArgument(`the path ${path} must start with /`);
    const send = this.#brokers.options.fetch ?? globalThis.fetch;
    if (send === undefined) throw badArgument('this runtime has no fetch: pass the option fetch');
    const { timeoutMs = this.#brokers.timeoutMs, signal } = options;
    const limit = AbortSignal.timeout(Math.min(timerMsMax, timeoutMs));
    const signals = signal === undefined ? limit : AbortSignal.any([signal, limit]);
    const token = await within(this.#brokers.tokens.request(), { ...options, timeoutMs }, () => 'the token function timed out');
    const request = requestOf(method, body, token, signals);
    for (let triesLeft = this.#brokers.urls.length; ; triesLeft--) {
      const url = this.#brokers.next();
      try {
        return await resultOf(await responseTo(send, url + path, request), { method, url, path });
      } catch (error) {
        if (error instanceof ClientError && error.code !== 'UNREACHABLE') throw error;
        signal?.throwIfAborted();
        if (limit.aborted) throw new ClientError('TIMEOUT', `${url} did not respond to ${method} ${path} within ${timeoutMs} ms`);
        if (send === globalThis.fetch) checkRequest(url + path, request);
        this.#brokers.failed(url);
        // What is done twice is not always the same as done once.
        if (triesLeft > 1 && (method !== 'POST' || codeOf(error) === 'ECONNREFUSED')) continue;
        throw error instanceof ClientError ? error : unreachable(url, causeOf(error), error);
      }
    }
  }

  get<Path extends keyof AdminCalls['GET']>(path: Path, ...options: AdminOptions<'GET', Path>): Promise<AdminCalls['GET'][Path]['answer']>;
  get<Path extends string>(path: PlainPath<Path>, options?: CallOptions): Promise<unknown>;
  async get(path: string, options: CallOptions = {}): Promise<unknown> {
    return await this.#complete('GET', path, undefined, options);
  }

  put<Path extends keyof AdminCalls['PUT']>(
    path: Path,
    body: AdminCalls['PUT'][Path]['body'],
    ...options: AdminOptions<'PUT', Path>
  ): Promise<AdminCalls['PUT'][Path]['answer']>;
  put<Path extends string>(path: PlainPath<Path>, body?: unknown, options?: CallOptions): Promise<unknown>;
  async put(path: string, body?: unknown, options: CallOptions = {}): Promise<unknown> {
    return await this.#complete('PUT', path, body, options);
  }

  post<Path extends keyof AdminCalls['POST']>(
    path: Path,
    body: AdminCalls['POST'][Path]['body'],
    ...options: AdminOptions<'POST', Path>
  ): Promise<AdminCalls['POST'][Path]['answer']>;
  post<Path extends string>(path: PlainPath<Path>, body?: unknown, options?: CallOptions): Promise<unknown>;
  async post(path: string, body?: unknown, options: CallOptions = {}): Promise<unknown> {
    return await this.#complete('POST', path, body, options);
  }

  delete<Path extends keyof AdminCalls['DELETE']>(
    path: Path,
    ...options: AdminOptions<'DELETE', Path>
  ): Promise<AdminCalls['DELETE'][Path]['answer']>;
  delete<Path extends string>(path: PlainPath<Path>, options?: CallOptions): Promise<unknown>;
  async delete(path: string, options: CallOptions = {}): Promise<unknown> {
    return await this.#complete('DELETE', path, undefined, options);
  }

  async #complete(method: string, path: string, body: unknown, options: CallOptions): Promise<unknown> {
    const complete = completePath(path, options as CallOptions & Record<string, unknown>);
    return await this.call(method, `/admin/v2/${complete.path}`, body, complete.limits);
  }
}

acceptProxies(AdminClient);

function requestOf(method: string, body: unknown, token: string | undefined, signal: AbortSignal): PlainRequest {
  return {
    method,
    signal,
    headers: {
      ...(body !== undefined && { 'content-type': 'application/json' }),
      ...(token !== undefined && { authorization: `Bearer ${token}` }),
    },
    ...(body !== undefined && { body: JSON.stringify(body) }),
  };
}

/** `fetch` fails in the same way for a request that it will not send, such as a GET with a body, as for a broken network. */
function checkRequest(url: string, request: PlainRequest): void {
  try {
    new Request(url, { ...request, signal: null });
  } catch (cause) {
    throw badArgument(`the request cannot be sent: ${(cause as Error).message}`, { cause });
  }
}

function codeOf(error: unknown): string | undefined {
  return error instanceof Error ? (error.cause as { code?: string } | undefined)?.code : undefined;
}

function causeOf(error: unknown): string {
  const cause = error instanceof Error ? ((error.cause as Error | undefined) ?? error) : error;
  return cause instanceof Error ? cause.message || String((cause as { code?: string }).code) : String(cause);
}
