import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { Cluster } from '../cluster/cluster.ts';
import type { Member } from '../cluster/member.ts';
import type { ChildProgram } from '../cluster/processes.ts';
import { planMembers } from './mixed-cluster.ts';
import { isAtLeast, startStandalone } from './releases.ts';
import { lastingKeysSetting } from './sample-app.ts';
import { userTokenSettings } from './sample-jobs.ts';

/** The processes that serve the data in one folder. */
export interface Deployment {
  /** Starts them from the checkout at `root`, and returns the broker's URL. */
  start(root: string): Promise<string>;
  stop(): Promise<void>;
  kill(): Promise<void>;
}

function brokerSettings(folder: string, release: string): string[] {
  if (!isAtLeast(release, '0.3.0')) return [];
  const target = join(folder, 'offloaded');
  mkdirSync(target, { recursive: true });
  const settings = ['managedLedgerOffloadDriver=filesystem', `fileSystemURI=${target}`, 'managedLedgerOffloadDeletionLagMs=0'];
  if (isAtLeast(release, '0.6.0')) settings.push(lastingKeysSetting);
  if (isAtLeast(release, '0.7.0')) settings.push(...userTokenSettings);
  return settings.flatMap((setting) => ['--set', setting]);
}

/** `release` is the one that writes or wrote the data. */
export function standaloneIn(folder: string, release: string): Deployment {
  let running: ChildProgram | undefined;
  return {
    async start(root) {
      const { url, program } = await startStandalone(root, folder, ...brokerSettings(folder, release));
      running = program;
      return url;
    },
    stop: async () => running?.stop(),
    kill: async () => running?.kill9(),
  };
}

/** Three bookies and one broker. */
export async function clusterIn(folder: string, release: string, metadata: string): Promise<Deployment> {
  const cluster = new Cluster({ folder });
  await planMembers(cluster, metadata);
  const { bookies, brokers } = cluster;
  const broker = brokers[0] as Member;
  return {
    async start(root) {
      await Promise.all(bookies.map((bookie) => bookie.restart(root)));
      await broker.restart(root, ...brokerSettings(folder, release));
      return broker.url;
    },
    async stop() {
      await broker.stop();
      await Promise.all(bookies.map((bookie) => bookie.stop()));
    },
    async kill() {
      await Promise.all([broker, ...bookies].map((member) => member.kill9()));
    },
  };
}
