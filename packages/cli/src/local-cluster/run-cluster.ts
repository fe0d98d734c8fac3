import { Lifecycle } from '@daybook/runtime';
import { shellWord } from '@daybook/runtime/internal';
import { RealDisk } from '@daybook/runtime/real';
import { endWithParent, untilAskedToEnd } from '../common/life.ts';
import { ClusterFolder } from './cluster-folder.ts';
import { settingsInFile } from './cluster-plan.ts';
import { LocalCluster } from './local-cluster.ts';

export interface ClusterOptions {
  config?: string;
  set: Record<string, string>;
  bookies: number;
  brokers: number;
  port: number;
  data: string;
  host: string;
  allowAnonymous?: boolean;
  metadata?: string;
  logFormat?: string;
  logLevel?: string;
}

const print = (line: string): void => void process.stdout.write(`${line}\n`);

/** Starts everything, then runs until it is asked to end or nothing is left that could work. */
export async function runCluster(options: ClusterOptions): Promise<void> {
  endWithParent();
  const folder = new ClusterFolder(options.data);
  const lifecycle = new Lifecycle();
  try {
    const lock = await new RealDisk().lock(folder.path);
    lifecycle.onClose('folder', () => lock.release());
    const cluster = new LocalCluster(folder, lifecycle, print);
    const isAsked = untilAskedToEnd();
    const isStarted = start(cluster, folder, options);
    isStarted.catch(() => undefined); // The race below tells it, unless the end was asked for first.
    await Promise.race([isAsked, isStarted.then(() => Promise.race([isAsked, cluster.isGone]))]);
    print('Stopping all members ...');
  } finally {
    await lifecycle.close();
  }
}

async function start(cluster: LocalCluster, folder: ClusterFolder, options: ClusterOptions): Promise<void> {
  const startMs = performance.now();
  const { host, metadata: url, logFormat, logLevel } = options;
  // The members would each read the whole file.
  const { DAYBOOK_CONFIG: _, ...environment } = process.env;
  const ofFile = options.config === undefined ? {} : settingsInFile(options.config, environment);
  const settings = { ...ofFile, ...options.set, ...(options.allowAnonymous && { allowAnonymous: 'true' }) };
  const counts = { bookiesCount: options.bookies, brokersCount: options.brokers, firstBrokerPort: options.port };
  const request = { ...counts, host, metadata: url, settings, environment, logFormat, logLevel };
  const { members, metadata, variables } = await cluster.start(request);
  if (Object.keys(variables).length > 0) print('Commands need the generated credentials:');
  for (const [name, value] of Object.entries(variables)) print(`  export ${name}=${shellWord(value)}`);
  const brokers = members.filter(({ role }) => role === 'broker').map(({ address }) => `http://${address}`);
  print(`The cluster is ready after ${((performance.now() - startMs) / 1000).toFixed(1)} s: brokers ${brokers.join(' ')}, metadata ${metadata}`);
  print(`Members are listed in ${folder.membersFile}. Ctrl-C stops all of them.`);
}
