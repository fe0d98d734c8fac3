// The servers that a group of workloads runs on.
import { execFile } from 'node:child_process';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { pause, until } from '../../cluster/processes.ts';
import { latestPulsarHome } from '../../cluster/pulsar-home.ts';
import { call } from '../drivers/websocket.ts';
import { dataFolder, respondsOk, type Service, tethered } from '../processes.ts';
import { startPulsarCluster } from '../pulsar-cluster.ts';
import type { Run } from '../section.ts';
import { daybookCommand, startCluster } from '../servers.ts';
import type { TurnWorker } from '../turn-worker.ts';

export type Product = 'daybook' | 'pulsar';
/** On all but `shared`, each turn starts without topics. */
export type Shape = 'shared' | 'empty' | 'cluster';

export const turnMaxMs = 90_000;
export const topicPath = (topic: string): string => `persistent/public/default/${topic}`;

/** Two replicas on three bookies, so that any bookie can be emptied. */
const twoReplicas = ['EnsembleSize', 'WriteQuorum', 'AckQuorum'].map((name) => `managedLedgerDefault${name}=2`);
const threadsMs = new Map<string, number>();

/** A counter of the processes' CPU time. Unlike {@link Service.cpuMs}, it resolves less than 10 ms, but misses the last work of a thread that ends. */
export function preciseCpuMs(pids: readonly number[]): number {
  for (const pid of pids) {
    for (const thread of readdirSync(`/proc/${pid}/task`)) {
      try {
        threadsMs.set(`${pid}/${thread}`, Number.parseInt(readFileSync(`/proc/${pid}/task/${thread}/schedstat`, 'utf8'), 10) / 1e6);
      } catch {
        // The thread has just ended.
      }
    }
  }
  return [...threadsMs].reduce((sum, [key, ms]) => sum + (pids.includes(Number.parseInt(key, 10)) ? ms : 0), 0);
}

export class Site {
  readonly product: Product;
  readonly java: () => TurnWorker;
  readonly services: Service[] = [];
  readonly #ended = new AbortController();
  /** For backups, exports and offloaded ledgers. */
  readonly files = dataFolder(() => {
    this.#ended.abort();
    return Promise.all(this.services.map((service) => service.stop()));
  });
  /** The topics that several workloads read, by their description. */
  readonly prepared = new Map<string, Promise<string>>();
  readonly #run: Run;

  constructor(run: Run, product: Product, java: () => TurnWorker) {
    this.#run = run;
    this.product = product;
    this.java = java;
  }

  get main(): Service {
    return this.services[0] as Service;
  }

  /** The first call starts {@link main}. */
  async add(shape: Shape, clusterName = 'a'): Promise<Service> {
    const isDaybook = this.product === 'daybook';
    const offloading = ['OffloadDriver=filesystem', 'OffloadDeletionLagMs=0', 'OffloadMaxBytesPerSecond=0'].map((rest) => `managedLedger${rest}`);
    const own = isDaybook
      ? [...offloading, `fileSystemURI=${this.files.path}`]
      : ['transactionCoordinatorEnabled=true', 'isDelayedDeliveryDeliverAtTimeStrict=true', 'acknowledgmentAtBatchIndexLevelEnabled=true'];
    const forCluster = [...twoReplicas, ...(isDaybook ? [] : ['webSocketServiceEnabled=true']), ...this.#run.settings[this.product]];
    const starting =
      shape !== 'cluster'
        ? this.#run.start(this.product, [`clusterName=${clusterName}`, 'replicationStartAt=earliest', ...(clusterName === 'a' ? own : [])])
        : isDaybook
          ? startCluster(1, forCluster)
          : startPulsarCluster(forCluster);
    const service = (await starting) as Service;
    this.services.push(service);
    await until('the default namespace exists', turnMaxMs, () =>
      pause(100).then(() => respondsOk(`${service.httpUrl}/admin/v2/namespaces/public/default`)),
    );
    return service;
  }

  /** Starts the cluster `b`, and lets topics replicate to it. */
  async addPeer(): Promise<void> {
    const peer = await this.add('shared', 'b');
    for (const [server, other, name] of [
      [this.main, peer, 'b'],
      [peer, this.main, 'a'],
    ] as const) {
      await this.admin('PUT', `clusters/${name}`, { serviceUrl: other.httpUrl, brokerServiceUrl: other.serviceUrl }, server);
      await this.admin('POST', 'tenants/public', { adminRoles: [], allowedClusters: ['a', 'b'] }, server);
    }
  }

  async admin<T>(method: string, path: string, body?: unknown, { httpUrl } = this.main): Promise<T> {
    return JSON.parse((await call(method, `${httpUrl}/admin/v2/${path}`, JSON.stringify(body))) || 'null') as T;
  }

  /** Runs `daybook`, or the tool of Pulsar's distribution that takes the same words. Resolves to its output. */
  async command(words: readonly string[], input = ''): Promise<string> {
    const { httpUrl, serviceUrl, folder, zooKeeperPort } = this.main;
    const env = {
      ...process.env,
      DAYBOOK_URL: httpUrl,
      DAYBOOK_METADATA: `zk://127.0.0.1:${zooKeeperPort}/daybook`,
      BOOKIE_CONF: join(folder, 'bookie-1.conf'),
      BOOKIE_MEM: '-Xmx1g',
      BOOKIE_GC: '-XX:+UseSerialGC -XX:TieredStopAtLevel=1',
      BOOKIE_LOG_DIR: folder,
      PULSAR_LOG_DIR: folder,
    };
    const [tool = '', ...first] = words[0] === 'shell' ? ['bookkeeper'] : ['pulsar-client', '--url', serviceUrl];
    const [program, all] = this.product === 'daybook' ? [daybookCommand, words] : [join(latestPulsarHome(), 'bin', tool), [...first, ...words]];
    const running = promisify(execFile)(...tethered(program, all), {
      env,
      cwd: this.files.path,
      signal: this.#ended.signal,
      timeout: turnMaxMs,
      killSignal: 'SIGKILL',
      maxBuffer: 2 ** 29,
    });
    running.child.stdin?.on('error', () => {}).end(input);
    return (await running).stdout;
  }
}
