import { execFileSync } from 'node:child_process';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { freePort } from '@daybook/runtime/testing';
import { Cluster } from '../cluster/cluster.ts';
import { cached, cacheFolder, runTool } from '../cluster/downloads.ts';
import { LocalCluster } from '../cluster/local-cluster.ts';
import type { Command, Member } from '../cluster/member.ts';
import { until } from '../cluster/processes.ts';
import { referencePulsarHome } from '../cluster/pulsar-home.ts';
import { root } from '../root.ts';
import { startReplicas } from './bare-log.ts';
import { dataFolder, respondsOk, type Service, startGroup, stopper, usageOf, wrap } from './processes.ts';

const natsVersion = '2.15.3';
export const pulsarMemory = 'PULSAR_MEM=-Xms512m -Xmx2g -XX:MaxDirectMemorySize=2g';
export const daybookCommand = join(root, 'packages/cli/bin/daybook');
export const brokerHealth = '/admin/v2/brokers/health';
/** The health check needs a token where authentication is enabled. */
const healthPathWith = (settings: readonly string[]): string =>
  settings.some((one) => one.startsWith('tokenSecretKey=')) ? '/readyz' : brokerHealth;

/** A service with one main process. */
export interface Server extends Service {
  readonly process: Member;
  /** Launches it again on the same data, once its process has ended. Resolves to the milliseconds until it is healthy. */
  launch(): Promise<number>;
}

interface Place {
  readonly folder: string;
  readonly httpPort: number;
  readonly binaryPort: number;
}

/** The folder with the programs of a package from conda-forge, installed on first use. */
export function condaFolder(name: string, version: string, program: string = name): string {
  const prefix = join(cacheFolder, `${name}-${version}`);
  const words = ['create', '-q', '-y', '-p', prefix, '--override-channels', '-c', 'conda-forge', `${name}=${version}`];
  if (!existsSync(join(prefix, 'bin', program))) execFileSync('micromamba', words, { stdio: ['ignore', 2, 2], timeout: 300_000 });
  return join(prefix, 'bin');
}

/** Writes a copy of a configuration file of Pulsar's distribution, for loopback and with a synced journal, and returns its path. */
export function pulsarConfig(template: string, path: string, settings: readonly string[]): string {
  const lines = [
    ...readFileSync(template, 'utf8').split('\n'),
    ...['journalSyncData=true', 'bindAddress=127.0.0.1', 'advertisedAddress=127.0.0.1', 'listeningInterface=lo', 'allowLoopback=true', ...settings],
  ];
  writeFileSync(path, [...new Map(lines.map((line) => [line.split('=')[0], line])).values()].join('\n'));
  return path;
}

function setFlags(settings: readonly string[]): string[] {
  return settings.flatMap((setting) => ['--set', setting]);
}

export function startDaybook(settings: readonly string[] = []): Promise<Server> {
  return start(
    'Daybook',
    ({ folder, httpPort, binaryPort }) => {
      const flags = setFlags([`brokerServicePort=${binaryPort}`, ...settings]);
      return [daybookCommand, 'standalone', '--port', String(httpPort), '--data', folder, ...flags];
    },
    { healthPath: healthPathWith(settings) },
  );
}

/** Pulsar's standalone does not sync its journal by default. Here it does, like Daybook, unless `settings` say otherwise. */
export async function startPulsar(settings: readonly string[] = [], home: string = referencePulsarHome()): Promise<Server> {
  const bookiePort = await freePort();
  return start('Pulsar', ({ folder, httpPort, binaryPort }) => {
    const listeners = [`webServicePort=${httpPort}`, `brokerServicePort=${binaryPort}`, 'webSocketServiceEnabled=true'];
    const config = pulsarConfig(join(home, 'conf/standalone.conf'), join(folder, 'standalone.conf'), [...listeners, ...settings]);
    return [
      'env',
      ...[pulsarMemory, `PULSAR_LOG_DIR=${folder}`, `PULSAR_STANDALONE_CONF=${config}`],
      ...[join(home, 'bin/pulsar'), 'standalone', '-a', '127.0.0.1', '--no-functions-worker', '--no-stream-storage'],
      ...['--bookkeeper-dir', join(folder, 'bookie'), '--bookkeeper-port', String(bookiePort), '--metadata-dir', join(folder, 'metadata')],
    ];
  });
}

/** Another built checkout of Daybook, such as an earlier release. */
export function startBaseline(checkout: string): Promise<Server> {
  const program = join(checkout, 'packages/cli/bin/daybook');
  const command = existsSync(program) ? [program] : [process.execPath, `${program}.js`];
  return start(basename(checkout), ({ folder, httpPort }) => [...command, 'standalone', '--port', String(httpPort), '--data', folder]);
}

/** Three bookies, the brokers and ZooKeeper. */
export async function startCluster(brokersCount: number, settings: readonly string[]): Promise<Server & { readonly cluster: Cluster }> {
  const binaryPort = await freePort('127.0.0.1', brokersCount);
  const flags = ['--brokers', String(brokersCount), ...setFlags([`brokerServicePort=${binaryPort}`, ...settings])];
  const cluster = new LocalCluster({ flags, daybook: [daybookCommand], wrap });
  const stop = stopper(() => cluster.end());
  try {
    await cluster.start();
    await until('the last broker is healthy', 60_000, () => respondsOk(`${cluster.brokers.at(-1)?.url}${healthPathWith(settings)}`));
  } catch (error) {
    await stop();
    throw error;
  }
  const pids = cluster.members.filter((member) => member !== cluster.supervisor).map(({ pid }) => pid);
  return {
    name: 'Daybook cluster',
    cluster,
    httpUrl: String(cluster.brokers[0]?.url),
    serviceUrl: `pulsar://127.0.0.1:${binaryPort}`,
    folder: cluster.folder,
    zooKeeperPort: Number(cluster.zooKeeper.address.split(':').at(-1)),
    process: cluster.supervisor,
    launch: () => Promise.reject(new Error('the cluster cannot be launched again')),
    stop,
    ...usageOf(() => pids),
  };
}

/** Builds the program unless it is in the cache. */
export function goProgram(name: string, module: string, version: string): string {
  const install = (folder: string): void => runTool(folder, 'env', `GOBIN=${folder}`, 'go', 'install', `${module}@v${version}`);
  return join(cached(`${name}-${version}`, install), name);
}

function natsProgram(): string {
  return process.env.NATS_SERVER ?? goProgram('nats-server', 'github.com/nats-io/nats-server/v2', natsVersion);
}

/** JetStream from `NATS_SERVER`, or built with Go. By default it acknowledges messages before it syncs them. */
export function startNats({ isSynced }: { isSynced: boolean }): Promise<Server> {
  const program = natsProgram();
  const commandAt = ({ folder, httpPort, binaryPort }: Place): Command => {
    const jetStream = `jetstream { store_dir: "${folder}"${isSynced ? ', sync_interval: always' : ''} }`;
    writeFileSync(join(folder, 'nats.conf'), `listen: "127.0.0.1:${binaryPort}"\nhttp: "127.0.0.1:${httpPort}"\n${jetStream}\n`);
    return [program, '-c', join(folder, 'nats.conf')];
  };
  return start(isSynced ? 'NATS' : 'NATS, no sync', commandAt, { scheme: 'nats', healthPath: '/healthz' });
}

function bareProgram(...words: (string | number)[]): Command {
  return [process.execPath, join(root, 'test/bench/bare-sockets.ts'), ...words.map(String)];
}

export function startBareSockets(): Promise<Server> {
  return start('Bare, no sync', ({ httpPort }) => bareProgram(httpPort));
}

export function startBareSynced(): Promise<Server> {
  return start('Bare', ({ httpPort, folder }) => bareProgram(httpPort, 'synced', join(folder, 'log')));
}

export async function startBareCluster(): Promise<Server> {
  const folder = dataFolder(async () => Promise.all((await starting).programs.map((replica) => replica.kill9())));
  const starting = startReplicas(folder.path);
  const { ports, programs: replicas } = await starting;
  const front = await start('Bare cluster', ({ httpPort }) => bareProgram(httpPort, 'quorum', ...ports));
  return { ...front, ...usageOf(() => [front.process, ...replicas].map(({ pid }) => pid)), stop: () => front.stop().then(folder.stop) };
}

export function startBarePulsar(topology: 'standalone' | 'cluster'): Promise<Service> {
  return startGroup('Bare', async (cluster) => {
    const port = await freePort();
    const command = [process.execPath, join(root, 'test/bench/bare-pulsar.ts'), String(port), topology, cluster.folder];
    const program = cluster.add({ role: 'other', name: 'Bare', command, isReady: ({ output }) => output.includes('listening') });
    await program.start();
    const replicas = /pids (.*)/.exec(program.output)?.[1]?.split(',').slice(1);
    return { httpUrl: '', serviceUrl: `pulsar://127.0.0.1:${port}`, otherPids: replicas?.map(Number) ?? [] };
  });
}

async function start(name: string, commandAt: (place: Place) => Command, { scheme = 'pulsar', healthPath = brokerHealth } = {}): Promise<Server> {
  const cluster = new Cluster({ wrap });
  const stop = stopper(() => cluster.end());
  const place = { folder: cluster.folder, httpPort: await freePort(), binaryPort: await freePort() };
  const member = cluster.add({
    role: 'standalone',
    name,
    address: `127.0.0.1:${place.httpPort}`,
    command: () => commandAt(place),
    isReady: ({ url }) => respondsOk(url + healthPath),
  });
  await member.start().catch((error: unknown) => stop().then(() => Promise.reject(error)));
  return {
    name,
    httpUrl: member.url,
    serviceUrl: `${scheme}://127.0.0.1:${place.binaryPort}`,
    folder: cluster.folder,
    process: member,
    launch: () => member.start(),
    ...usageOf(() => [member.pid]),
    stop,
  };
}
