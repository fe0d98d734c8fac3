import { join } from 'node:path';
import { ZooKeeperServer } from '@daybook/metadata/testing';
import { freePort } from '@daybook/runtime/testing';
import { type ClusterMember, DaybookProcess, temporaryFolder, until } from '../chaos/processes.ts';
import { ChaosCluster } from '../chaos/real-cluster.ts';
import { type ApacheOptions, ApacheProcess, apacheShell } from './apache.ts';

type Settings = NonNullable<ApacheOptions['settings']>;

export interface ApacheBookie {
  readonly server: ApacheProcess;
  readonly options: ApacheOptions;
  readonly httpPort: number;
}

/** Daybook's brokers on three Apache bookies. The second uses SortedLedgerStorage, the others DbLedgerStorage. */
export class ApacheCluster extends ChaosCluster {
  readonly folder = temporaryFolder();
  readonly bookies: ApacheBookie[] = [];
  readonly brokers: { address: string; port: number; process: DaybookProcess }[] = [];
  readonly #log: (line: string) => void;
  readonly #settings: Settings;
  readonly #processes: { kill9(): Promise<void> }[] = [];
  readonly #restarts: (() => Promise<unknown>)[] = [];
  #zooKeeper: ZooKeeperServer | undefined;

  constructor(log: (line: string) => void, bookieSettings: Settings = {}) {
    super();
    this.#log = log;
    this.#settings = bookieSettings;
  }

  /** The `--metadata` of bookies, autorecovery and tools. */
  get metadata(): string {
    return `zk://${this.#zooKeeper?.address}`;
  }

  async start(brokersCount = 2): Promise<void> {
    this.#zooKeeper = await ZooKeeperServer.start();
    await apacheShell(await this.#options('shell'), 'initnewcluster');
    for (const storage of ['storage.ldb.Db', 'Sorted', 'storage.ldb.Db']) {
      const httpPort = await freePort();
      const options = await this.#options(`apache-${this.bookies.length}`, {
        ledgerStorageClass: `org.apache.bookkeeper.bookie.${storage}LedgerStorage`,
        httpServerEnabled: true,
        httpServerHost: '127.0.0.1',
        httpServerPort: httpPort,
        httpServerClass: 'org.apache.bookkeeper.http.vertx.VertxHttpServer',
        ...this.#settings,
      });
      this.bookies.push({ server: this.#own(ApacheProcess.bookie(options)), options, httpPort });
    }
    await Promise.all(this.bookies.map(({ server }) => server.start()));
    while (this.brokers.length < brokersCount) {
      const port = await freePort();
      this.brokers.push({ address: `127.0.0.1:${port}`, port, process: await this.#startBroker(port) });
    }
  }

  /** Starts a Daybook server that ends with the cluster. */
  async serve(...words: string[]): Promise<DaybookProcess> {
    const server = this.#own(new DaybookProcess(words));
    await until(`daybook ${words[0]} is ready`, 60_000, () => !server.isRunning || / is ready: /.test(server.output));
    if (!server.isRunning) throw new Error(server.output);
    return server;
  }

  async startApacheAutoRecovery(): Promise<ApacheProcess> {
    return this.#own(ApacheProcess.autoRecovery(await this.#options('autorecovery', { rwRereplicateBackoffMs: 500 }))).start();
  }

  kill(role: ClusterMember['role'], index: number): void {
    const broker = this.brokers[index];
    const bookie = this.bookies[index]?.server;
    const zooKeeper = this.#zooKeeper;
    const killed = { broker: broker?.process, bookie, zookeeper: zooKeeper }[role]?.kill9();
    this.#log(`${role} ${index + 1} is killed`);
    this.#restarts.push(async () => {
      await killed;
      if (role === 'zookeeper') await zooKeeper?.restart();
      else if (role === 'bookie') await bookie?.start();
      else if (broker !== undefined) broker.process = await this.#startBroker(broker.port);
    });
  }

  async restartDead(): Promise<void> {
    for (const restart of this.#restarts.splice(0)) await restart();
    await this.untilHealthy();
  }

  async end(): Promise<void> {
    await Promise.all(this.#processes.map((child) => child.kill9()));
    await this.#zooKeeper?.stop();
    this.folder.remove();
  }

  #startBroker(port: number): Promise<DaybookProcess> {
    const uri = `bookkeeperMetadataServiceUri=zk+hierarchical://${this.#zooKeeper?.address}/ledgers`;
    return this.serve('broker', '--metadata', `${this.metadata}/brokers`, '--port', String(port), '--set', uri, '--set', 'brokerServicePort=0');
  }

  async #options(name: string, settings: Settings = {}): Promise<ApacheOptions> {
    return { zooKeeper: String(this.#zooKeeper?.address), directory: join(this.folder.path, name), port: await freePort(), settings };
  }

  #own<Child extends { kill9(): Promise<void> }>(child: Child): Child {
    this.#processes.push(child);
    return child;
  }
}
