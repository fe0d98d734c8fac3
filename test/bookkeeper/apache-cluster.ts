import { join } from 'node:path';
import { freePort } from '@daybook/runtime/testing';
import { Cluster } from '../cluster/cluster.ts';
import type { Member, Settings } from '../cluster/member.ts';
import { type ApacheOptions, apacheAutoRecovery, apacheBookie, apacheShell } from './apache.ts';

export interface ApacheBookie {
  /** Its name is the bookie's id. */
  readonly server: Member;
  readonly options: ApacheOptions;
  readonly httpPort: number;
}

/** Daybook's brokers on three Apache bookies. The second uses SortedLedgerStorage, the others DbLedgerStorage. */
export class ApacheCluster extends Cluster {
  readonly apacheBookies: ApacheBookie[] = [];
  readonly #settings: Readonly<Settings>;

  constructor(log: (line: string) => void, bookieSettings: Readonly<Settings> = {}) {
    super({ log });
    this.#settings = bookieSettings;
  }

  /** Apache's bookies keep their metadata at ZooKeeper's root. */
  override get metadata(): string {
    return `zk://${this.zooKeeper.address}`;
  }

  async start(brokersCount = 2): Promise<void> {
    await this.startZooKeeper();
    await apacheShell(await this.#options('shell'), 'initnewcluster');
    for (const storage of ['storage.ldb.Db', 'Sorted', 'storage.ldb.Db']) {
      const httpPort = await freePort();
      const options = await this.#options(`apache-${this.apacheBookies.length}`, {
        ledgerStorageClass: `org.apache.bookkeeper.bookie.${storage}LedgerStorage`,
        httpServerEnabled: true,
        httpServerHost: '127.0.0.1',
        httpServerPort: httpPort,
        httpServerClass: 'org.apache.bookkeeper.http.vertx.VertxHttpServer',
        ...this.#settings,
      });
      this.apacheBookies.push({ server: this.add(apacheBookie(options)), options, httpPort });
    }
    await this.startAll(this.bookies);
    const settings = { bookkeeperMetadataServiceUri: `zk+hierarchical://${this.zooKeeper.address}/ledgers`, brokerServicePort: 0 };
    await this.startAll(Array.from({ length: brokersCount }, () => this.addBroker({ metadata: `${this.metadata}/brokers`, settings })));
  }

  async addApacheAutoRecovery(): Promise<Member> {
    return this.add(apacheAutoRecovery(await this.#options('autorecovery', { rwRereplicateBackoffMs: 500 })));
  }

  async #options(name: string, settings: Readonly<Settings> = {}): Promise<ApacheOptions> {
    return { zooKeeper: this.zooKeeper.address, directory: join(this.folder, name), port: await freePort(), settings };
  }
}
