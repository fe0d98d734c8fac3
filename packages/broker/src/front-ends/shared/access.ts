import type { IncomingHttpHeaders } from 'node:http';
import type { Socket } from 'node:net';
import { defineRequestErrors } from '../../common/contract/request-errors.ts';
import type { Caller } from '../../common/contract/topic.ts';

export const accessErrors = defineRequestErrors('ACCESS', {
  ORIGIN_REFUSED: {
    status: 403,
    retry: 'never',
    text: (origin: string) =>
      `the origin ${origin} is not allowed: add it to the setting allowedOrigins, or serve the page from the broker's own address`,
  },
  HOST_REFUSED: {
    status: 403,
    retry: 'never',
    text: (host: string) =>
      `this broker listens on loopback and does not accept the host name ${host}: use localhost, or add it to the setting allowedHosts`,
  },
  TOO_MANY_CONNECTIONS: {
    status: 503,
    retry: 'later',
    text: (max: number) =>
      `this broker has reached its limit of ${max} connections (setting brokerMaxConnections): use another broker, or try again later`,
  },
  TOO_MANY_CONNECTIONS_OF_ADDRESS: {
    status: 503,
    retry: 'later',
    text: (address: string, max: number) =>
      `${address} has reached its limit of ${max} connections to this broker (setting brokerMaxConnectionsPerIp): close or reuse connections`,
  },
});

export function callerOf({ remoteAddress = 'unknown', remotePort = 0 }: Socket, role: string | undefined): Caller {
  return { role, address: `/${remoteAddress}:${remotePort}` };
}

/** Without the port, as the gate counts bad tokens by it. */
export function hostOf({ address }: Caller): string {
  return address.slice(1, address.lastIndexOf(':'));
}

export interface AccessOptions {
  /** `host:port` by which others know this broker. */
  brokerId: string;
  /** `scheme://host[:port]`, as browsers write it. */
  allowedOrigins: readonly string[];
  /** Without ports. */
  allowedHosts: readonly string[];
  /** The address that the server is bound to. */
  boundAddress(): string;
}

/**
 * Keeps web pages from using a broker that only their reader can reach. A page's scripts send their requests from the reader's machine, also to 127.0.0.1; the
 * browser says in `Origin` whose page it is. A page can also let its own name lead to 127.0.0.1 (DNS rebinding): then only `Host` tells. Programs other than
 * browsers send no `Origin`.
 */
export class Access {
  readonly #options: AccessOptions;
  readonly #origins: ReadonlySet<string>;
  readonly #hosts: ReadonlySet<string>;
  #lastOwnHost: string | undefined;
  #isBoundToLoopback: boolean | undefined;

  constructor(options: AccessOptions) {
    this.#options = options;
    this.#origins = new Set(options.allowedOrigins.map((origin) => origin.toLowerCase()));
    this.#hosts = new Set([nameIn(options.brokerId), ...options.allowedHosts.map((host) => host.toLowerCase())]);
  }

  /** `ACCESS_HOST_REFUSED`, `ACCESS_ORIGIN_REFUSED`. */
  check(headers: IncomingHttpHeaders): void {
    const { host, origin } = headers;
    if (host !== undefined && !this.#isOwnHost(host)) throw accessErrors.HOST_REFUSED(host);
    if (origin !== undefined && !this.#isAllowed(origin, headers)) throw accessErrors.ORIGIN_REFUSED(origin);
  }

  /** What every answer carries, so that allowed pages of other origins can read it. */
  headers(headers: IncomingHttpHeaders): Record<string, string> {
    const { origin } = headers;
    return origin !== undefined && this.#isAllowed(origin, headers) ? { 'access-control-allow-origin': origin, vary: 'origin' } : {};
  }

  get #isLocal(): boolean {
    this.#isBoundToLoopback ??= isLoopback(this.#options.boundAddress());
    return this.#isBoundToLoopback;
  }

  /** A broker that listens for others has names it cannot know: of services, ingresses, proxies. */
  #isOwnHost(host: string): boolean {
    if (!this.#isLocal || host === this.#lastOwnHost) return true;
    const name = nameIn(host);
    if (isLoopback(name) || this.#hosts.has(name)) this.#lastOwnHost = host;
    return host === this.#lastOwnHost;
  }

  #isAllowed(origin: string, { host, 'x-forwarded-host': forwarded }: IncomingHttpHeaders): boolean {
    if (this.#origins.has(origin.toLowerCase())) return true;
    const page = URL.parse(origin);
    if (page === null) return false;
    // Read with the page's scheme, as the scheme's own port is left out on either side.
    const isPageHost = (name: string): boolean => URL.parse(`${page.protocol}//${name}`)?.host === page.host;
    if (host !== undefined && isPageHost(host)) return true;
    // A foreign page cannot forge this header: it needs a preflight request, which comes without it and is refused.
    const proxyHost = forwarded?.toString().split(',')[0]?.trim();
    if (proxyHost !== undefined && isPageHost(proxyHost) && this.#isOwnHost(proxyHost)) return true;
    return this.#isLocal && isLoopback(page.hostname);
  }
}

/** The host's name without its port, as URLs have it (`127.1` is `127.0.0.1`). */
function nameIn(host: string): string {
  return URL.parse(`http://${host}`)?.hostname ?? host;
}

/** Whether only this machine can mean it. */
export function isLoopback(name: string): boolean {
  return /^(?:(?:.+\.)?localhost|127(?:\.\d+){3}|\[?::1\]?)$/.test(name);
}
