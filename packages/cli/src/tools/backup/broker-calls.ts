import { ClientError, topicPath } from '@daybook/client';
import type { Clock } from '@daybook/runtime';
import { RealClock } from '@daybook/runtime/real';
import { plainFetch } from '../../common/plain-fetch.ts';
import { brokerUrls, type ConnectionOptions } from '../../connection/connection.ts';

/** How many topics are worked on in parallel. */
export const topicsAtOnceMax = 4;
const requestTimeoutMs = 120_000;
const redirectsMax = 20;
const retryStatuses: readonly number[] = [429, 502, 503, 504];

export interface CallOptions extends ConnectionOptions {
  /** For how long a request is retried, in seconds. */
  retryFor: number;
  /** PEM certificates to trust instead of the system's. */
  ca?: string;
}

/** The simulator has its own time and network. */
export interface Surroundings {
  readonly clock: Clock;
  readonly fetch: typeof plainFetch;
}

export class BrokerRefusal extends ClientError {
  /** A code of docs/errors.md. Pulsar sends none. */
  readonly errorCode: string | undefined;

  constructor(reason: string, status: number, errorCode: string | undefined) {
    super('REFUSED', reason, status);
    this.errorCode = errorCode;
  }
}

/** No broker was reached, or the request was not sent because the sign-in cannot be renewed now. */
export function hasNoResponse({ code }: ClientError): boolean {
  return code === 'UNREACHABLE' || code === 'NO_TOKEN';
}

/** Idempotent requests below `/admin/v2` (or the version or slash that a path begins with), retried across brokers while a broker or topic is unavailable. */
export class BrokerCalls {
  /** For all waits and times of a backup or restore. */
  readonly clock: Clock;
  readonly #fetch: typeof plainFetch;
  readonly #options: CallOptions;
  readonly #urls: readonly string[];
  #urlIndex = 0;
  #wasReached = false;

  constructor(options: CallOptions, { clock, fetch }: Surroundings = { clock: new RealClock(), fetch: plainFetch }) {
    this.clock = clock;
    this.#fetch = fetch;
    this.#options = options;
    this.#urls = brokerUrls(options.url).map((url) => url.replace(/\/+$/, ''));
  }

  async json<T = void>(method: string, path: string, body?: unknown): Promise<T> {
    const response = await this.bytes(method, path, body);
    return (response.length === 0 ? undefined : JSON.parse(response.toString())) as T;
  }

  onTopic<T = void>(method: string, topic: string, path: string, body?: unknown): Promise<T> {
    return this.json(method, `backup/${topicPath(topic)}/${path}`, body);
  }

  /** A body that is not a buffer is sent as JSON. */
  async bytes(method: string, path: string, body?: unknown): Promise<Buffer> {
    let deadlineMs: number | undefined;
    for (let attempt = 1; ; attempt++) {
      const index = this.#urlIndex;
      try {
        return await this.#request(this.#urls[index] as string, { method, path, body });
      } catch (error) {
        const failure = error as ClientError;
        if (!hasNoResponse(failure) && !retryStatuses.includes(failure.status ?? 0)) throw error;
        deadlineMs ??= this.clock.monoMs() + this.#options.retryFor * 1000;
        if (this.#wasReached ? this.clock.monoMs() >= deadlineMs : attempt >= this.#urls.length) throw error;
        this.#urlIndex = (index + 1) % this.#urls.length;
      }
      await this.clock.sleep(Math.min(1000, 50 * attempt));
    }
  }

  async #request(url: string, { method, path, body }: { method: string; path: string; body: unknown }): Promise<Buffer> {
    const { currentToken, ca } = this.#options;
    const token = (await currentToken?.()) ?? this.#options.token;
    const request = {
      method,
      signal: AbortSignal.timeout(requestTimeoutMs),
      headers: {
        ...(token !== undefined && { authorization: `Bearer ${token}` }),
        ...(body !== undefined && { 'content-type': Buffer.isBuffer(body) ? 'application/octet-stream' : 'application/json' }),
      },
      ...(body !== undefined && { body: Buffer.isBuffer(body) ? body : JSON.stringify(body) }),
    };
    const send = (to: string): ReturnType<typeof plainFetch> =>
      this.#fetch(to, request, ca === undefined ? {} : { ca }).catch((cause: Error) => {
        const text = `${new URL(to).origin} cannot be reached (${cause.message})`;
        throw cause instanceof ClientError ? cause : new ClientError('UNREACHABLE', text, undefined, { cause });
      });
    let response = await send(path.startsWith('/') ? url + path : `${url}/admin/${/^v\d\//.test(path) ? '' : 'v2/'}${path}`);
    // Pulsar redirects to a topic's owner. The token never follows from TLS to plain HTTP.
    for (let count = 0; response.status === 307 && count < redirectsMax; count++) {
      const { location = '' } = response;
      if (!URL.canParse(location) || !location.startsWith(new URL(url).protocol)) break;
      // A sign-in is bound to its brokers.
      if (currentToken !== undefined && !this.#urls.some((own) => location.startsWith(`${own}/`))) break;
      response = await send(location);
    }
    this.#wasReached = true;
    if (response.ok) return response.body;
    const { reason = `${response.status} ${response.statusText}`, code } = refusalIn(response.body);
    const isOldBroker = response.status === 404 && path.startsWith('backup/') && !String(code).startsWith('TOPIC_');
    if (isOldBroker)
      throw new ClientError('REFUSED', `${url} is not a Daybook broker, or runs a release that does not support this command: upgrade it`);
    throw new BrokerRefusal(reason, response.status, code);
  }
}

function refusalIn(body: Buffer): { reason?: string; code?: string } {
  try {
    return JSON.parse(body.toString()) ?? {};
  } catch {
    return {};
  }
}

/** For `catch`: turns a refusal with this status into undefined. */
export function ignoring(status: number): (error: unknown) => undefined {
  return (error) => {
    if (!(error instanceof ClientError && error.status === status)) throw error;
  };
}
