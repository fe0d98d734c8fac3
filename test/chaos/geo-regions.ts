import { readFileSync } from 'node:fs';
import { Client } from '@daybook/client';
import { freePort } from '@daybook/runtime/testing';
import type { Cluster } from '../cluster/cluster.ts';
import type { Member } from '../cluster/member.ts';
import { isHealthy } from '../cluster/processes.ts';
import { settleMaxMs } from './load/numbered-load.ts';
import { TcpProxy } from './tcp-proxy.ts';

export const namespace = 'geo/shop';

export interface PartitionStats {
  replication: Record<string, { connected: boolean; replicationBacklog: number; inboundConnection?: string } | undefined>;
  subscriptions: Record<string, { msgBacklog: number } | undefined>;
}

/** A standalone that other regions reach only through proxies. Its own clients connect directly. */
export class Region {
  readonly name: string;
  readonly client: Client;
  /** By the region that uses them. */
  readonly entrances = new Map<Region, { rest: TcpProxy; binary: TcpProxy }>();
  /** The largest resident set of any of its processes. */
  peakMiB = 0;
  readonly #port: number;
  readonly #server: Member;

  private constructor(server: Member, port: number) {
    this.name = server.name;
    this.#server = server;
    this.#port = port;
    this.client = new Client({ url: server.url, timeoutMs: settleMaxMs });
  }

  static async create(cluster: Cluster, name: string): Promise<Region> {
    const port = await freePort('127.0.0.1', 2);
    const settings = { clusterName: name, brokerServicePort: port + 1 };
    return new Region(await cluster.addStandalone({ name, port, settings, isReady: ({ url }) => isHealthy(url) }), port);
  }

  async start(): Promise<void> {
    await this.#server.start();
  }

  /** Registers the other regions, and replicates the namespace to them. */
  async join(regions: readonly Region[], delayMs: number): Promise<void> {
    const { admin } = this.client;
    for (const remote of regions.filter((region) => region !== this)) {
      const rest = await TcpProxy.start(() => remote.#port, delayMs);
      const binary = await TcpProxy.start(() => remote.#port + 1, delayMs);
      remote.entrances.set(this, { rest, binary });
      const record = { serviceUrl: `http://127.0.0.1:${rest.port}`, brokerServiceUrl: `pulsar://127.0.0.1:${binary.port}` };
      await admin.put(`clusters/${remote.name}`, record);
    }
    const names = regions.map(({ name }) => name);
    await admin.put('tenants/geo', { adminRoles: [], allowedClusters: names });
    await admin.put(`namespaces/${namespace}`);
    await admin.post(`namespaces/${namespace}/retention`, { retentionTimeInMinutes: -1, retentionSizeInMB: -1 });
    // For the local producers, which resend after a kill.
    await admin.post(`namespaces/${namespace}/deduplication`, true);
    await admin.post(`namespaces/${namespace}/replication`, names);
  }

  async stats(partition: string): Promise<PartitionStats> {
    return (await this.client.admin.get(`persistent/${namespace}/${partition}/stats`)) as PartitionStats;
  }

  /** Silently cuts every link to and from this region, or restores them. */
  isolate(isIsolated: boolean): void {
    for (const [remote, entrance] of this.entrances)
      for (const proxy of Object.values(entrance).concat(Object.values(remote.entrances.get(this) ?? {}))) proxy.set(isIsolated ? 'both' : 'none');
  }

  /** Throws if the process has ended by itself. */
  async kill9(): Promise<void> {
    if (!this.#server.isRunning) throw new Error(`${this.name} has crashed: ${this.#server.output}`);
    const peakKib = Number(/VmHWM:\s*(\d+)/.exec(readFileSync(`/proc/${this.#server.pid}/status`, 'utf8'))?.[1]);
    this.peakMiB = Math.max(this.peakMiB, Math.round(peakKib / 1024));
    await this.#server.kill9();
  }

  async end(): Promise<void> {
    await this.client.close({ timeoutMs: 100 }).catch(() => undefined);
    for (const { rest, binary } of this.entrances.values()) await Promise.all([rest.close(), binary.close()]);
  }
}
