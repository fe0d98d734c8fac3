// Records what a release promises. See docs/internals/stored-formats.md.
//   node test/compatibility/record.ts surface              adds the surface of this checkout to the snapshot
//   node test/compatibility/record.ts data VERSION         stores a standalone data folder that this release has written
//   node test/compatibility/record.ts cluster VERSION      stores the metadata and the bookies' folders of a cluster
//   node test/compatibility/record.ts backup VERSION       stores backups and an export
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Client } from '@daybook/client';
import { ZooKeeperServer } from '@daybook/metadata/testing';
import { readContents } from './contents.ts';
import { clusterIn, type Deployment, standaloneIn } from './deployment.ts';
import { dumpMetadata } from './metadata-dump.ts';
import { fixtures, installRelease, pack, scratchFolder } from './releases.ts';
import { recordBackup } from './sample-backup.ts';
import { writeSampleData } from './sample-data.ts';
import { currentSurface, formatSurface, parseSurface, union } from './surface.ts';

async function recordSurface(): Promise<void> {
  const file = join(fixtures, 'surface.txt');
  writeFileSync(file, formatSurface(union([...parseSurface(readFileSync(file, 'utf8')), ...(await currentSurface())])));
}

async function recordContents(name: string, root: string, deployment: Deployment): Promise<void> {
  const client = new Client(await deployment.start(root));
  writeFileSync(join(fixtures, `${name}.json`), `${JSON.stringify(await readContents(client), undefined, 2)}\n`);
  await client.close();
  await deployment.kill();
}

async function recordData(release: string): Promise<void> {
  const root = await installRelease(release);
  const folder = scratchFolder();
  const deployment = standaloneIn(folder, release);
  await writeSampleData(release, root, deployment);
  pack(release, folder);
  await recordContents(release, root, deployment);
}

async function recordCluster(release: string): Promise<void> {
  const root = await installRelease(release);
  const folder = scratchFolder();
  const zooKeeper = await ZooKeeperServer.start();
  try {
    const metadata = `zk://${zooKeeper.address}/daybook`;
    const deployment = await clusterIn(folder, release, metadata);
    await writeSampleData(release, root, deployment);
    await dumpMetadata(metadata, folder);
    pack(`cluster-${release}`, folder);
    await recordContents(`cluster-${release}`, root, deployment);
  } finally {
    await zooKeeper.stop();
  }
}

const [what, argument] = process.argv.slice(2);
if (what === 'surface') await recordSurface();
else if (what === 'data' && argument !== undefined) await recordData(argument);
else if (what === 'cluster' && argument !== undefined) await recordCluster(argument);
else if (what === 'backup' && argument !== undefined) await recordBackup(argument, await installRelease(argument));
else throw new Error('usage: record.ts surface | data VERSION | cluster VERSION | backup VERSION');
