import { mkdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { freePort } from '@daybook/runtime/testing';
import { Cluster } from '../../cluster/cluster.ts';
import type { Member } from '../../cluster/member.ts';
import { TcpProxy } from '../tcp-proxy.ts';

export const sessionTimeoutMs = 4_000;

/** A server exits at once if it starts while ZooKeeper is away. */
const retriesOn = /metadata store cannot be reached/;

/** A bookie process and the proxy through which all others reach it. */
export interface ChaosBookie {
  bookieId: string;
  port: number;
  proxy: TcpProxy;
  node: Member;
}

export interface ClusterOptions {
  folder: string;
  bookiesCount: number;
  writersCount: number;
  readersCount: number;
  seed: number;
}

/** ZooKeeper, bookies behind proxies, autorecovery, writers and readers. Each is a process of its own. */
export class ChaosCluster extends Cluster {
  /** The bookies that are in service. */
  readonly proxied: ChaosBookie[] = [];
  readonly autorecovery: Member[] = [];
  readonly writers: Member[] = [];
  readonly readers: Member[] = [];
  readonly logFolder = join(this.folder, 'logged');

  static async start(options: ClusterOptions): Promise<ChaosCluster> {
    const cluster = new ChaosCluster({ folder: options.folder });
    mkdirSync(cluster.logFolder, { recursive: true });
    try {
      await cluster.startZooKeeper();
      // The seed chooses among the bookies by their order.
      await Promise.all(Array.from({ length: options.bookiesCount }, (_, index) => cluster.startBookie(`b${index + 1}`)));
      cluster.proxied.sort((one, other) => one.bookieId.localeCompare(other.bookieId));
      await cluster.#startClients(options);
      return cluster;
    } catch (error) {
      await cluster.end();
      throw error;
    }
  }

  /** The bookie gets an empty folder of its own. */
  async startBookie(bookieId: string): Promise<void> {
    const port = await freePort();
    const proxy = await TcpProxy.start(() => port);
    const flags = ['--bookie-id', bookieId, '--advertised-address', `127.0.0.1:${proxy.port}`];
    const settings = { metadataSessionTimeoutMs: sessionTimeoutMs, flushIntervalMs: 1_000, gcWaitTime: 5_000, journalMaxSizeMB: 16 };
    const node = await this.addBookie({ name: bookieId, port, flags, settings, retriesOn });
    // Faults must not hit it while it starts, and the end must close its proxy even if that fails.
    await node.start().finally(() => this.proxied.push({ bookieId, port, proxy, node }));
  }

  /** Kills the bookie and empties its disk. */
  async wipe({ node }: ChaosBookie): Promise<void> {
    await node.kill9();
    rmSync(join(this.folder, node.name), { recursive: true, force: true });
  }

  /** Runs a command of the shell to its end. */
  async shell(...words: string[]): Promise<{ isDone: boolean; output: string }> {
    const { exitCode, output } = await this.run(['daybook', 'shell', ...words, '--metadata', this.metadata], 3_600_000);
    return { isDone: exitCode === 0, output };
  }

  override async end(): Promise<void> {
    await super.end();
    await Promise.all(this.proxied.map(({ proxy }) => proxy.close()));
  }

  async #startClients({ writersCount, readersCount, seed, bookiesCount }: ClusterOptions): Promise<void> {
    const settings = {
      metadataSessionTimeoutMs: sessionTimeoutMs,
      lostBookieRecoveryDelay: 2,
      openLedgerRereplicationGracePeriod: 3_000,
      auditorReplicasCheckInterval: 15,
      rwRereplicateBackoffMs: 1_000,
      lockReleaseOfFailedLedgerGracePeriod: 10_000,
    };
    while (this.autorecovery.length < 2) this.autorecovery.push(await this.addAutoRecovery({ settings, retriesOn }));
    await this.startAll(this.autorecovery);
    for (let i = 1; i <= writersCount; i++) {
      this.writers.push(this.#addClient('writer', i, (logFile, life) => [logFile, String(seed + i * 1_000 + life), String(bookiesCount)]));
    }
    for (let i = 1; i <= readersCount; i++) {
      this.readers.push(this.#addClient('reader', i, (logFile, life) => [this.logFolder, logFile, String(seed + i * 2_000 + life)]));
    }
    await this.startAll([...this.writers, ...this.readers]);
  }

  #addClient(kind: 'writer' | 'reader', number: number, words: (logFile: string, life: number) => string[]): Member {
    const program = [process.execPath, join(import.meta.dirname, `${kind}-program.ts`), this.metadata];
    const command = (life: number): string[] => [...program, ...words(join(this.logFolder, `${kind}-${number}-${life}.txt`), life)];
    return this.add({ role: 'other', name: `${kind} ${number}`, command, isReady: () => true });
  }
}
