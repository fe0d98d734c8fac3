import { execFile } from 'node:child_process';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { promisify } from 'node:util';
import { classPathOf, pomOf } from '../cluster/downloads.ts';
import { compile, shortLivedJvm } from '../cluster/java.ts';
import type { MemberPlan } from '../cluster/member.ts';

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

/** Compiles files of the folder `clients`, and returns the class path that runs them. */
export function compileClients(libraries: string, files: readonly string[]): string {
  const paths = files.map((file) => resolve(import.meta.dirname, 'clients', file));
  return compile(libraries, paths);
}

/** What BookKeeper needs on a JDK with modules. */
export const javaOptions: readonly string[] = [
  '-Djava.net.preferIPv4Stack=true',
  '-Dio.netty.tryReflectionSetAccessible=true',
  ...['java.io', 'java.nio', 'java.util.zip', 'jdk.internal.misc'].map((name) => `--add-opens=java.base/${name}=ALL-UNNAMED`),
];
const quickStart = ['-Xmx512m', ...shortLivedJvm];

export interface ApacheOptions {
  /** `host:port`, followed by the path that contains `/ledgers`, if any. */
  zooKeeper: string;
  /** For its configuration and data. The caller removes it. */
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

/** The member's name is its id. */
function apacheServer(role: 'bookie' | 'autorecovery', main: string, options: ApacheOptions): MemberPlan {
  return {
    role,
    name: String(options.settings?.bookieId ?? `127.0.0.1:${options.port}`),
    command: ['java', ...javaArguments(main, options)],
    isReady: ({ output }) => output.includes(`Started component ${role}-server`),
  };
}

/** The cluster's metadata must exist: see `apacheShell(options, 'initnewcluster')`. */
export function apacheBookie(options: ApacheOptions): MemberPlan {
  return apacheServer('bookie', 'server.Main', options);
}

export function apacheAutoRecovery(options: ApacheOptions): MemberPlan {
  return apacheServer('autorecovery', 'replication.AutoRecoveryMain', options);
}
