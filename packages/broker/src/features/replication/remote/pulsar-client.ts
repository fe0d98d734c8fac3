import { serverUrl } from './cluster-access.ts';
import { remoteErrors } from './errors.ts';
import { type ConnectionOptions, PulsarConnection } from './pulsar-connection.ts';

const redirectsMax = 20;
const lookupLane = -1;

/** The connections to one Pulsar or Daybook cluster. They open on demand, and close after a minute without use. */
export class PulsarClient {
  readonly #cluster: string;
  readonly #options: ConnectionOptions;
  readonly #connections = new Map<string, PulsarConnection>();
  #service: Promise<{ url: string; listenerName: string | undefined }> | undefined;
  #urlIndex = 0;
  #isClosed = false;

  /** `cluster` names the remote in errors. */
  constructor(cluster: string, options: ConnectionOptions) {
    this.#cluster = cluster;
    this.#options = options;
  }

  /** A connection to the service URL, for requests that any broker answers. It carries no messages, so it is never throttled. */
  async serviceConnection(): Promise<PulsarConnection> {
    return this.#connection((await this.#findService()).url, lookupLane);
  }

  /** Looks up the broker of a topic or partition. Callers that pass the same `lane` share one connection to each broker. */
  async connectionFor(topic: string, lane = 0): Promise<PulsarConnection> {
    const { url: serviceUrl, listenerName: advertisedListenerName } = await this.#findService();
    const scheme = new URL(serviceUrl).protocol.slice(0, -1);
    let connection = await this.#connection(serviceUrl, lookupLane);
    let authoritative: boolean | undefined;
    for (let redirects = 0; redirects <= redirectsMax; redirects++) {
      const found = await connection.request('LOOKUP', { topic, authoritative, advertisedListenerName });
      // A proxy may end TLS and name a broker that has none. A direct connection never falls back to plain text.
      const named = scheme === 'pulsar' ? found.brokerServiceUrl : found.brokerServiceUrlTls;
      const url = serverUrl(named ?? '', scheme) ?? (found.proxyThroughServiceUrl ? serverUrl(found.brokerServiceUrl ?? '', 'pulsar') : undefined);
      if (url === undefined) throw remoteErrors.UNREACHABLE(connection.address, `its lookup of ${topic} named no ${scheme}:// address`);
      const nextLane = found.response === 'Redirect' ? lookupLane : lane;
      connection = await (found.proxyThroughServiceUrl ? this.#connection(serviceUrl, nextLane, url) : this.#connection(url, nextLane));
      if (found.response !== 'Redirect') return connection;
      authoritative = found.authoritative;
    }
    throw remoteErrors.UNREACHABLE(serviceUrl, `its lookup of ${topic} was redirected more than ${redirectsMax} times`);
  }

  close(): void {
    this.#isClosed = true;
    for (const connection of this.#connections.values()) connection.close();
  }

  /** Concurrent callers share one search, which starts at the URL that worked last. */
  #findService(): Promise<{ url: string; listenerName: string | undefined }> {
    const find = async (): Promise<{ url: string; listenerName: string | undefined }> => {
      const { brokerUrls, listenerName } = await this.#options.access();
      let failure: unknown = remoteErrors.CLUSTER_INVALID(this.#cluster, 'it has no brokerServiceUrl');
      for (let tried = 0; tried < brokerUrls.length; tried++, this.#urlIndex++) {
        const url = brokerUrls[this.#urlIndex % brokerUrls.length] as string;
        try {
          await this.#connection(url, lookupLane);
          return { url, listenerName };
        } catch (error) {
          failure = error;
        }
      }
      throw failure;
    };
    this.#service ??= find().finally(() => {
      this.#service = undefined;
    });
    return this.#service;
  }

  async #connection(url: string, lane: number, proxyTo?: string): Promise<PulsarConnection> {
    if (this.#isClosed) throw remoteErrors.UNREACHABLE(url, 'the client was closed');
    const key = `${url} ${lane} ${proxyTo}`;
    const connection = this.#connections.get(key) ?? new PulsarConnection(this.#options, { url, proxyTo }, () => this.#connections.delete(key));
    this.#connections.set(key, connection);
    await connection.ready;
    return connection;
  }
}
