import { execFileSync } from 'node:child_process';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { freePort } from '@daybook/runtime/testing';
import { type ChildProgram, clusterMembers } from '../chaos/processes.ts';
import { cached, cacheFolder, runTool } from '../cluster/downloads.ts';
import { referencePulsarHome } from '../cluster/pulsar-home.ts';
import { root } from '../root.ts';
import { startReplicas } from './bare-log.ts';
import { dataFolder, ready, respondsOk, type Service, spawnServer, startGroup, usageOf } from './processes.ts';

const natsVersion = '2.15.3';
export const pulsarMemory = 'PULSAR_MEM=-Xms512m -Xmx2g -XX:MaxDirectMemorySize=2g';
export const daybookCommand = join(root, 'packages/cli/bin/daybook');
export const brokerHealth = '/admin/v2/brokers/health';
/** The health check needs a token where authentication is enabled. */
const healthPathWith = (settings: readonly string[]): string =>
  settings.some((one) => one.startsWith('tokenSecretKey=')) ? '/readyz' : brokerHealth;

/** A service with one main process. */
export interface Server extends Service {
  readonly process: ChildProgram;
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
      return spawnServer(daybookCommand, ['standalone', '--port', String(httpPort), '--data', folder, ...flags]);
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
    return spawnServer('env', [
      ...[pulsarMemory, `PULSAR_LOG_DIR=${folder}`, `PULSAR_STANDALONE_CONF=${config}`],
      ...[join(home, 'bin/pulsar'), 'standalone', '-a', '127.0.0.1', '--no-functions-worker', '--no-stream-storage'],
      ...['--bookkeeper-dir', join(folder, 'bookie'), '--bookkeeper-port', String(bookiePort), '--metadata-dir', join(folder, 'metadata')],
    ]);
  });
}

/** Another built checkout of Daybook, such as an earlier release. */
export function startBaseline(checkout: string): Promise<Server> {
  const program = join(checkout, 'packages/cli/bin/daybook');
  const command = existsSync(program) ? [program] : [process.execPath, `${program}.js`];
  return start(basename(checkout), ({ folder, httpPort }) =>
    spawnServer('env', [...command, 'standalone', '--port', String(httpPort), '--data', folder]),
  );
}

/** Three bookies, the brokers and ZooKeeper. */
export async function startCluster(brokersCount: number, settings: readonly string[]): Promise<Server> {
  const binaryPort = await freePort('127.0.0.1', brokersCount);
  const { path, stop } = dataFolder(() => program.stop());
  const flags = ['--port', '0', '--brokers', String(brokersCount), '--data', path, ...setFlags([`brokerServicePort=${binaryPort}`, ...settings])];
  const program = spawnServer(daybookCommand, ['cluster', ...flags]);
  const brokers = (): string[] =>
    (existsSync(join(path, 'cluster.json')) ? clusterMembers(path) : [])
      .filter(({ role }) => role === 'broker')
      .map(({ address }) => address.replace(/^(\w+:\/\/)?/, 'http://'));
  await ready(program, () => respondsOk(`${brokers().at(-1)}${healthPathWith(settings)}`)).catch((error: unknown) =>
    stop().then(() => Promise.reject(error)),
  );
  const pids = clusterMembers(path).map(({ pid }) => pid);
  const launch = (): Promise<number> => Promise.reject(new Error('the cluster cannot be launched again'));
  return {
    name: 'Daybook cluster',
    httpUrl: brokers()[0] as string,
    serviceUrl: `pulsar://127.0.0.1:${binaryPort}`,
    folder: path,
    zooKeeperPort: Number(/:(\d+)/.exec(clusterMembers(path).find(({ role }) => role === 'zookeeper')?.address ?? '')?.[1]),
    process: program,
    launch,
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
  const spawn = ({ folder, httpPort, binaryPort }: Place): ChildProgram => {
    const jetStream = `jetstream { store_dir: "${folder}"${isSynced ? ', sync_interval: always' : ''} }`;
    writeFileSync(join(folder, 'nats.conf'), `listen: "127.0.0.1:${binaryPort}"\nhttp: "127.0.0.1:${httpPort}"\n${jetStream}\n`);
    return spawnServer(program, ['-c', join(folder, 'nats.conf')]);
  };
  return start(isSynced ? 'NATS' : 'NATS, no sync', spawn, { scheme: 'nats', healthPath: '/healthz' });
}

function bareProgram(...words: (string | number)[]): ChildProgram {
  return spawnServer(process.execPath, [join(root, 'test/bench/bare-sockets.ts'), ...words.map(String)]);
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
  return startGroup('Bare', async (folder, spawn) => {
    const port = await freePort();
    const program = spawn(process.execPath, [join(root, 'test/bench/bare-pulsar.ts'), String(port), topology, folder]);
    await ready(program, () => program.output.includes('listening'));
    const replicas = /pids (.*)/.exec(program.output)?.[1]?.split(',').slice(1);
    return { httpUrl: '', serviceUrl: `pulsar://127.0.0.1:${port}`, otherPids: replicas?.map(Number) ?? [] };
  });
}

async function start(name: string, spawn: (place: Place) => ChildProgram, { scheme = 'pulsar', healthPath = brokerHealth } = {}): Promise<Server> {
  const ports = { httpPort: await freePort(), binaryPort: await freePort() };
  const folder = dataFolder(() => program.kill9());
  const place = { folder: folder.path, ...ports };
  const httpUrl = `http://127.0.0.1:${place.httpPort}`;
  let program: ChildProgram;
  const launch = async (): Promise<number> => {
    const startMs = performance.now();
    program = spawn(place);
    await ready(program, () => respondsOk(httpUrl + healthPath), 10);
    return performance.now() - startMs;
  };
  await launch();
  return {
    name,
    httpUrl,
    serviceUrl: `${scheme}://127.0.0.1:${place.binaryPort}`,
    folder: folder.path,
    get process() {
      return program;
    },
    launch,
    ...usageOf(() => [program.pid]),
    stop: folder.stop,
  };
}
