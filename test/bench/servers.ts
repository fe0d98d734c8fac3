import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { ChildProgram, freePort, isHealthy, temporaryFolder, until } from '../chaos/processes.js';
import { root } from '../docs/generated-docs.js';

const pulsarVersion = '4.0.8';

/** A standalone broker on loopback, with an empty data folder. Linux only: usage is read from /proc. */
export interface Server {
  readonly name: string;
  readonly httpUrl: string;
  readonly serviceUrl: string;
  readonly process: ChildProgram;
  cpuMs(): number;
  peakMiB(): number;
  stop(): Promise<void>;
}

interface Place {
  readonly folder: string;
  readonly httpPort: number;
  readonly binaryPort: number;
}

/** Pulsar's distribution: `PULSAR_HOME`, or a cached download from Maven Central. */
export function pulsarHome(): string {
  const cache = join(root, 'node_modules/.cache/pulsar-server');
  const home = process.env.PULSAR_HOME ?? join(cache, `apache-pulsar-${pulsarVersion}`);
  if (existsSync(home)) return home;
  mkdirSync(cache, { recursive: true });
  const options = { cwd: cache, stdio: 'inherit', timeout: 600_000 } as const;
  const artifact = `org.apache.pulsar:pulsar-server-distribution:${pulsarVersion}:tar.gz:bin`;
  execFileSync('mvn', ['-q', '-B', 'dependency:copy', `-Dartifact=${artifact}`, `-DoutputDirectory=${cache}`], options);
  execFileSync('tar', ['xzf', `pulsar-server-distribution-${pulsarVersion}-bin.tar.gz`], options);
  return home;
}

export function startDaybook(settings: readonly string[] = []): Promise<Server> {
  return start('Daybook', ({ folder, httpPort, binaryPort }) => {
    const flags = [`brokerServicePort=${binaryPort}`, ...settings].flatMap((setting) => ['--set', setting]);
    return new ChildProgram(join(root, 'packages/cli/bin/daybook'), ['standalone', '--port', String(httpPort), '--data', folder, ...flags]);
  });
}

/** Pulsar's standalone does not sync its journal by default. Here it does, like Daybook, unless `settings` say otherwise. */
export async function startPulsar(settings: readonly string[] = []): Promise<Server> {
  const home = pulsarHome();
  const bookiePort = await freePort();
  return start('Pulsar', ({ folder, httpPort, binaryPort }) => {
    const lines = [
      ...readFileSync(join(home, 'conf/standalone.conf'), 'utf8').split('\n'),
      ...[`webServicePort=${httpPort}`, `brokerServicePort=${binaryPort}`, 'webSocketServiceEnabled=true', 'journalSyncData=true'],
      ...['bindAddress=127.0.0.1', 'advertisedAddress=127.0.0.1', 'listeningInterface=lo', 'allowLoopback=true', ...settings],
    ];
    const config = join(folder, 'standalone.conf');
    writeFileSync(config, [...new Map(lines.map((line) => [line.split('=')[0], line])).values()].join('\n'));
    return new ChildProgram('env', [
      ...['PULSAR_MEM=-Xms512m -Xmx2g -XX:MaxDirectMemorySize=2g', `PULSAR_LOG_DIR=${folder}`, `PULSAR_STANDALONE_CONF=${config}`],
      ...[join(home, 'bin/pulsar'), 'standalone', '-a', '127.0.0.1', '--no-functions-worker', '--no-stream-storage'],
      ...['--bookkeeper-dir', join(folder, 'bookie'), '--bookkeeper-port', String(bookiePort), '--metadata-dir', join(folder, 'metadata')],
    ]);
  });
}

async function start(name: string, launch: (place: Place) => ChildProgram): Promise<Server> {
  const folder = temporaryFolder();
  const place = { folder: folder.path, httpPort: await freePort(), binaryPort: await freePort() };
  const program = launch(place);
  const httpUrl = `http://127.0.0.1:${place.httpPort}`;
  await until(`${name} is healthy`, 180_000, () => {
    if (!program.isRunning) throw new Error(`${name} has exited:\n${program.output}`);
    return isHealthy(httpUrl);
  });
  const read = (file: string): string => readFileSync(`/proc/${program.pid}/${file}`, 'utf8');
  return {
    name,
    httpUrl,
    serviceUrl: `pulsar://127.0.0.1:${place.binaryPort}`,
    process: program,
    cpuMs: () => {
      const [userTicks, systemTicks] = read('stat').replace(/^.*\) /, '').split(' ').slice(11);
      return (Number(userTicks) + Number(systemTicks)) * 10;
    },
    peakMiB: () => Number(/VmHWM:\s*(\d+)/.exec(read('status'))?.[1]) / 1024,
    stop: () => program.kill9().then(folder.remove),
  };
}
