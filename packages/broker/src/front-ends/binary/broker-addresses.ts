import type { BrokerApi } from '../../admin/broker-api.ts';

type Registry = Pick<BrokerApi, 'brokerId' | 'liveBrokers' | 'brokers'>;

/** Finds a broker by its binary-protocol address. */
export class BrokerAddresses {
  readonly #broker: Registry;
  /** Broker ids by `host:port`, as of the last scan. */
  #known = new Map<string, string>();
  #scanning: Promise<void> | undefined;

  constructor(broker: Registry) {
    this.#broker = broker;
  }

  /** A known address costs one read, which confirms it: a restarted broker may have another port. */
  async brokerAt(address: string): Promise<string | undefined> {
    // Host names ignore case, and some clients change it.
    const hostAndPort = address.toLowerCase();
    const likely = this.#known.get(hostAndPort) ?? this.#broker.brokerId;
    if ((await this.#addressesOf(likely)).includes(hostAndPort)) return likely;
    this.#scanning ??= this.#scan().finally(() => {
      this.#scanning = undefined;
    });
    await this.#scanning;
    return this.#known.get(hostAndPort);
  }

  async #scan(): Promise<void> {
    const live = await this.#broker.liveBrokers();
    const rows = await Promise.all(live.map(async (id) => (await this.#addressesOf(id)).map((address) => [address, id] as const)));
    this.#known = new Map(rows.flat());
  }

  async #addressesOf(brokerId: string): Promise<string[]> {
    const { brokerServiceUrl, brokerServiceUrlTls } = (await this.#broker.brokers.binaryAddressesOf(brokerId))?.own ?? {};
    return [brokerServiceUrl, brokerServiceUrlTls].flatMap((url) => url?.split('//')[1]?.toLowerCase() ?? []);
  }
}
