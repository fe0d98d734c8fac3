import { join } from 'node:path';
import { ZooKeeperServer } from '@daybook/metadata/testing';
import { freePort, withoutZooKeeper } from '@daybook/runtime/testing';
import { type ChildProgram, until } from '../chaos/processes.ts';
import { missingHistory, runDaybook, scratchFolder, untilStarted } from './releases.ts';

/** A bookie or broker that keeps its ports and data across releases. */
export class Member {
  readonly url: string;
  readonly #words: readonly string[];
  #program: ChildProgram | undefined;

  constructor(httpPort: number, words: readonly string[]) {
    this.url = `http://127.0.0.1:${httpPort}`;
    this.#words = words;
  }

  /** Shuts the process down gracefully, and starts it from the checkout at `root`, with further arguments. */
  async restart(root: string, ...more: string[]): Promise<void> {
    await this.stop();
    this.#program = runDaybook(root, [...this.#words, ...more]);
    await untilStarted(this.#program, async () => (await this.#get('/readyz').catch(() => undefined))?.ok === true);
  }

  async stop(): Promise<void> {
    await this.#program?.stop();
  }

  async kill(): Promise<void> {
    await this.#program?.kill9();
  }

  async untilFeatureLevel(level: number): Promise<void> {
    const line = `\ndaybook_cluster_feature_level ${level}\n`;
    await until(`feature level ${level}`, 30_000, async () => (await (await this.#get('/metrics')).text()).includes(line));
  }

  #get(path: string): Promise<Response> {
    return fetch(this.url + path, { signal: AbortSignal.timeout(10_000) });
  }
}

export interface MixedCluster {
  readonly metadata: string;
  readonly bookies: readonly Member[];
  readonly brokers: readonly Member[];
}

export function clusterTestOptions(release: string): { timeout: number; skip: string | false } {
  return { timeout: 400_000, skip: withoutZooKeeper || missingHistory(release) };
}

/** Three bookies with autorecovery and two brokers, none of which runs yet. The bookies' data is below `folder`. */
export async function planCluster(metadata: string, folder: string): Promise<MixedCluster> {
  const common = ['--metadata', metadata, '--host', '127.0.0.1'];
  const bookies: Member[] = [];
  for (const id of ['bookie-1', 'bookie-2', 'bookie-3']) {
    const [port, httpPort] = await Promise.all([freePort(), freePort()]);
    const own = ['--bookie-id', id, '--data', join(folder, id), '--port', `${port}`, '--http-port', `${httpPort}`];
    bookies.push(new Member(httpPort, ['bookie', ...common, ...own, '--set', 'autoRecoveryDaemonEnabled=true']));
  }
  const ports = await Promise.all([freePort(), freePort()]);
  return { metadata, bookies, brokers: ports.map((port) => new Member(port, ['broker', ...common, '--port', `${port}`])) };
}

/** Starts ZooKeeper and a whole cluster from the checkout at `root`. */
export async function startCluster(t: { teardown(task: () => Promise<void>): void }, root: string): Promise<MixedCluster> {
  const zooKeeper = await ZooKeeperServer.start();
  const cluster = await planCluster(`zk://${zooKeeper.address}/daybook`, scratchFolder());
  t.teardown(async () => {
    await Promise.all([...cluster.brokers, ...cluster.bookies].map((member) => member.kill()));
    await zooKeeper.stop();
  });
  for (const members of [cluster.bookies, cluster.brokers]) await Promise.all(members.map((member) => member.restart(root)));
  return cluster;
}
