import { type ClusterAccess, PulsarClient, remoteErrors } from '@daybook/broker/internal';
import { ClientError } from '@daybook/client';
import { RealClock } from '@daybook/runtime/real';
import { readPemFile } from '@daybook/runtime/text';
import { cliErrors } from '../../common/errors.ts';
import { readToken } from '../../common/key-files.ts';
import { BrokerCalls, type CallOptions, ignoring } from '../backup/broker-calls.ts';
import { type ClusterUrls, digestOf, MigrationRecord } from './record.ts';

export interface SideOptions extends CallOptions {
  from: string;
  fromToken?: string;
  fromCa?: string;
  fromServiceUrl?: string | undefined;
}

export interface Side {
  readonly calls: BrokerCalls;
  readonly url: string;
  readonly cluster: string;
  readonly isDaybook: boolean;
  /** Distinguishes clusters of one name. */
  readonly identity: string;
  readonly urls: ClusterUrls;
  /** The running configuration of one broker. It can hold secrets. */
  readonly config: Readonly<Record<string, string | undefined>>;
}

export interface Sides {
  readonly source: Side;
  readonly target: Side;
  /** Reads the source's entries. */
  readonly client: PulsarClient;
  /** Marks the topics on the target as copies of this source. */
  readonly id: string;
  readonly record: MigrationRecord;
}

const frameBytesMax = 128 * 1024 * 1024;
const reasonLengthMax = 400;
const slowRequestMs = 15_000;
/** A 404 on these routes means that something does not exist, and the brokers give a reason with it. */
const existenceRoutes = /^(tenants|namespaces)(\/|$)|^(non-)?persistent\/.*\/(stats|internalStats|internal-info|partitions|partitioned)$/;

interface NamedCallOptions extends CallOptions {
  warn(text: string): void;
}

/** Names the side and the request in a refusal, and keeps the token out of it. Warns when a request stalls. */
class NamedCalls extends BrokerCalls {
  readonly #name: string;
  readonly #token: string | undefined;
  readonly #warn: (text: string) => void;
  #warnedMs = Number.NEGATIVE_INFINITY;

  constructor(name: string, options: NamedCallOptions) {
    super(options);
    this.#name = name;
    this.#token = options.token;
    this.#warn = options.warn;
  }

  override async bytes(method: string, path: string, body?: unknown): Promise<Buffer> {
    const [route = ''] = path.split('?');
    const request = `${method} ${route}`;
    const timer = setTimeout(() => this.#warnOfStall(request), slowRequestMs);
    try {
      return await super.bytes(method, path, body);
    } catch (error) {
      if (!(error instanceof ClientError) || error.status === undefined) throw error;
      if (error.status === 404 && error.message.startsWith('404 ') && existenceRoutes.test(route))
        throw new ClientError('UNREACHABLE', `${request} got a 404 that is not ${this.#name}'s, probably from a proxy`);
      // Pulsar puts a stack trace around an unexpected error.
      const reason = /^Message: (.*)/m.exec(error.message)?.[1] ?? error.message;
      const shown = (this.#token ? reason.replaceAll(this.#token, '***') : reason).slice(0, reasonLengthMax).replace(/\s+/g, ' ');
      const remedy = [401, 403].includes(error.status)
        ? ` (give a superuser's token with ${this.#name === 'Pulsar' ? '--from-token' : '--token'})`
        : '';
      throw new ClientError('REFUSED', `${this.#name} refused ${request}: ${shown}${remedy}`, error.status);
    } finally {
      clearTimeout(timer);
    }
  }

  override json<T = void>(method: string, path: string, body?: unknown): Promise<T> {
    return super.json<T>(method, path, body).catch((error: unknown) => {
      throw error instanceof SyntaxError
        ? cliErrors.NOT_DONE(`the response to ${method} ${path} is not JSON: is this ${this.#name}'s admin API?`)
        : error;
    });
  }

  /** Requests that stall together share one warning. */
  #warnOfStall(request: string): void {
    if (performance.now() - this.#warnedMs < slowRequestMs) return;
    this.#warnedMs = performance.now();
    const remedy = this.#name === 'Pulsar' ? '. During a cut-over, see "Defects in Pulsar" in docs/moving.md' : '';
    this.#warn(`${this.#name} has not completed ${request} after ${slowRequestMs / 1000} s; still waiting${remedy}`);
  }
}

/** Does not quote the URL, which may hold a password. */
export function checkedUrl(flag: string, url: string, schemes: readonly string[]): string {
  const { protocol = '', hostname, username, password, search } = URL.canParse(url) ? new URL(url) : ({} as Partial<URL>);
  if (schemes.includes(protocol.slice(0, -1)) && hostname && !username && !password && !search) return url.replace(/\/+$/, '');
  throw cliErrors.USAGE(`${flag}: expected ${schemes.map((scheme) => `${scheme}://HOST:PORT`).join(' or ')}, without credentials`);
}

export const binarySchemes: readonly string[] = ['pulsar', 'pulsar+ssl'];

/** The path of a tenant, a namespace or another name with slashes between its parts. */
export const pathOf = (name: string): string => name.split('/').map(encodeURIComponent).join('/');

async function sideOf(name: 'Pulsar' | 'Daybook', options: NamedCallOptions): Promise<Side> {
  const calls = new NamedCalls(name, options);
  const asked = calls.json<{ clusterId: string; clusterName?: string; urls?: ClusterUrls }>('GET', 'backup/target');
  // The source may be a Daybook too.
  const daybook = await (name === 'Daybook' ? asked : asked.catch(() => undefined));
  const config = (await calls.json<Side['config'] | undefined>('GET', 'brokers/configuration/runtime')) ?? {};
  const cluster = daybook?.clusterName ?? config.clusterName;
  if (typeof cluster !== 'string') throw cliErrors.NOT_DONE(`${options.url} does not tell its cluster's name: is it ${name} in a current release?`);
  const listed = await calls.json<ClusterUrls>('GET', `clusters/${pathOf(cluster)}`).catch(ignoring(404));
  const identity = daybook?.clusterId ?? `${cluster} ${listed?.serviceUrl ?? listed?.serviceUrlTls}`;
  return { calls, url: options.url, cluster, isDaybook: daybook !== undefined, identity, urls: { ...daybook?.urls, ...listed }, config };
}

export async function connectSides(options: SideOptions, warn: (text: string) => void): Promise<Sides> {
  if (options.from.startsWith('pulsar')) throw cliErrors.USAGE("--from takes the URL of Pulsar's admin API, such as http://HOST:8080");
  const url = checkedUrl('--from', options.from, ['http', 'https']);
  const given = options.fromServiceUrl && checkedUrl('--from-service-url', options.fromServiceUrl, binarySchemes);
  const token = options.fromToken ? readToken(options.fromToken) : undefined;
  const trust = options.fromCa === undefined ? {} : { ca: readPemFile(options.fromCa).toString() };
  const source = await sideOf('Pulsar', { url, warn, retryFor: options.retryFor, ...trust, ...(token && { token }) });
  const target = await sideOf('Daybook', { ...options, warn });
  if (source.identity === target.identity) throw cliErrors.USAGE('--from and --url name the same cluster');

  const id = `migrate-${digestOf(source.identity)}`;
  const record = await MigrationRecord.read(target.calls, id);

  // An earlier run's address may be that of a tunnel that no longer exists.
  const known = [record.sourceServiceUrl, url.startsWith('https:') ? source.urls.brokerServiceUrlTls : source.urls.brokerServiceUrl];
  const [first, ...others] = given ? [given] : known.flatMap((one) => one || []);
  if (first === undefined) throw cliErrors.USAGE(`Pulsar's cluster record has no binary service URL to match ${url}: give --from-service-url`);
  const [scheme] = first.split('://');
  const client = binaryClient(
    [first, ...others].filter((one) => one.startsWith(`${scheme}://`)),
    trust,
    token,
  );
  return { source, target, client, id, record };
}

/** The version text of the server at a binary URL. Undefined if it requires a token, which an unchecked address must not get. */
export async function serverAt(url: string): Promise<string | undefined> {
  const client = binaryClient([url], {}, undefined);
  return client
    .serviceConnection()
    .then(
      ({ server }) => server.serverVersion,
      (error: unknown) => (remoteErrors.REFUSED.is(error) ? undefined : Promise.reject(error)),
    )
    .finally(() => client.close());
}

/** Each URL can list several hosts. */
function binaryClient(urls: readonly string[], trust: { ca?: string }, token: string | undefined): PulsarClient {
  const brokerUrls = urls.flatMap((url) => {
    const [scheme, hosts = ''] = url.split('://');
    return hosts.split(/[,;]/).map((host) => `${scheme}://${host.replace(/\/$/, '')}`);
  });
  const access: ClusterAccess = { restUrls: [], brokerUrls, tls: { ...trust, rejectUnauthorized: true }, token, listenerName: undefined };
  return new PulsarClient('Pulsar', { clock: new RealClock(), clientVersion: 'daybook-migrate', access: async () => access, frameBytesMax });
}
