import { type ChildProcess, execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, mkdirSync, openSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import { classPathOf, pomOf } from '../cluster/downloads.ts';

export const bookKeeperVersion = '4.17.3';
/** Apache's bookie, client and shell, logging to standard error. */
export const bookKeeperArtifacts: readonly string[] = [
  `org.apache.bookkeeper:bookkeeper-server:${bookKeeperVersion}`,
  `org.apache.bookkeeper.http:vertx-http-server:${bookKeeperVersion}`,
  'org.slf4j:slf4j-simple:1.7.36',
];

/** The class path of Maven artifacts (`group:artifact:version`) and their dependencies. Cached between runs. */
export function classPath(artifacts: readonly string[] = bookKeeperArtifacts): string {
  return classPathOf(pomOf(artifacts));
}

/** What BookKeeper needs on a JDK with modules. */
export const javaOptions: readonly string[] = [
  '-Djava.net.preferIPv4Stack=true',
  '-Dio.netty.tryReflectionSetAccessible=true',
  ...['java.io', 'java.nio', 'java.util.zip', 'jdk.internal.misc'].map((name) => `--add-opens=java.base/${name}=ALL-UNNAMED`),
];
/** Favors start time over throughput. */
const quickStart = ['-Xmx512m', '-XX:+UseSerialGC', '-XX:TieredStopAtLevel=1'];

export interface ApacheOptions {
  /** `host:port`, followed by the path that contains `/ledgers`, if any. */
  zooKeeper: string;
  /** For its configuration, log and data. The caller removes it. */
  directory: string;
  port: number;
  /** Overrides of `bk_server.conf`. */
  settings?: Readonly<Record<string, string | number | boolean>>;
  /** Replaces the default heap and compiler options, which do not suit a benchmark. */
  jvm?: readonly string[];
}

/** Writes the configuration and returns the arguments of `java` that run a main class with it. */
function javaArguments(main: string, { zooKeeper, directory, port, settings, jvm = quickStart }: ApacheOptions): string[] {
  const all = {
    metadataServiceUri: `zk+hierarchical://${zooKeeper}/ledgers`,
    bookiePort: port,
    advertisedAddress: '127.0.0.1',
    listeningInterface: 'lo',
    allowLoopback: true,
    journalDirectories: join(directory, 'journal'),
    ledgerDirectories: join(directory, 'ledgers'),
    ledgerStorageClass: 'org.apache.bookkeeper.bookie.storage.ldb.DbLedgerStorage',
    diskUsageThreshold: 0.999,
    diskUsageWarnThreshold: 0.998,
    zkTimeout: 6_000,
    ...settings,
  };
  const file = join(directory, 'bk_server.conf');
  const lines = Object.entries(all).map(([name, value]) => `${name}=${value}\n`);
  mkdirSync(directory, { recursive: true });
  writeFileSync(file, lines.join(''));
  return [...jvm, ...javaOptions, '-cp', classPath(), `org.apache.bookkeeper.${main}`, '--conf', file];
}

/** Runs `bookkeeper shell` and returns its output and log. Rejects if it fails. */
export async function apacheShell(options: ApacheOptions, ...words: string[]): Promise<string> {
  const command = [...javaArguments('bookie.BookieShell', options), ...words];
  const { stdout, stderr } = await promisify(execFile)('java', command, { timeout: 120_000, maxBuffer: 64 * 1024 * 1024 });
  return stdout + stderr;
}

/** A server of Apache BookKeeper as a child process. It can be started again after `kill9` or `stop`. */
export class ApacheProcess {
  readonly id: string;
  readonly logFile: string;
  readonly #arguments: readonly string[];
  readonly #readyLine: RegExp;
  #child: ChildProcess | undefined;

  private constructor(main: string, readyLine: RegExp, options: ApacheOptions) {
    this.id = String(options.settings?.bookieId ?? `127.0.0.1:${options.port}`);
    this.logFile = join(options.directory, 'output.log');
    this.#arguments = javaArguments(main, options);
    this.#readyLine = readyLine;
  }

  /** The cluster's metadata must exist: see `apacheShell(options, 'initnewcluster')`. */
  static bookie(options: ApacheOptions): ApacheProcess {
    return new ApacheProcess('server.Main', /Started component bookie-server/, options);
  }

  static autoRecovery(options: ApacheOptions): ApacheProcess {
    return new ApacheProcess('replication.AutoRecoveryMain', /Started component autorecovery-server/, options);
  }

  /** Undefined unless it is running. */
  get pid(): number | undefined {
    return this.#child?.exitCode === null && this.#child.signalCode === null ? this.#child.pid : undefined;
  }

  /** Resolves when it is registered and serving. */
  async start(): Promise<this> {
    const log = openSync(this.logFile, 'w');
    const child = spawn('java', this.#arguments, { stdio: ['ignore', log, log] });
    closeSync(log);
    this.#child = child;
    const kill = () => child.kill('SIGKILL');
    process.once('exit', kill);
    child.once('exit', () => process.off('exit', kill));
    await once(child, 'spawn');
    for (const deadline = Date.now() + 120_000; this.pid !== undefined && Date.now() < deadline; await sleep(100)) {
      if (this.#readyLine.test(readFileSync(this.logFile, 'utf8'))) return this;
    }
    await this.kill9();
    throw new Error(`Apache BookKeeper did not start as ${this.id}:\n${readFileSync(this.logFile, 'utf8').slice(-3_000)}`);
  }

  kill9(): Promise<void> {
    return this.#end('SIGKILL');
  }

  /** Shuts it down gracefully, or kills it after 30 seconds. */
  async stop(): Promise<void> {
    const timer = setTimeout(() => this.#child?.kill('SIGKILL'), 30_000);
    await this.#end('SIGTERM');
    clearTimeout(timer);
  }

  async #end(signal: NodeJS.Signals): Promise<void> {
    if (this.#child === undefined || this.pid === undefined) return;
    this.#child.kill(signal);
    await once(this.#child, 'exit');
  }
}
