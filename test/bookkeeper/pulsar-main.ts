// node test/bookkeeper/pulsar-main.ts [MESSAGES]
// Publishes through an Apache Pulsar broker on three Daybook bookies, which are killed in turn. Then restarts everything
// and reads the messages back. It needs Maven and a JDK, and downloads Pulsar unless PULSAR_HOME is set.

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { freePort } from '@daybook/runtime/testing';
import { Cluster } from '../cluster/cluster.ts';
import { runJava } from '../cluster/java.ts';
import type { Member } from '../cluster/member.ts';
import { type ChildProgram, isHealthy, pause } from '../cluster/processes.ts';
import { referencePulsarHome } from '../cluster/pulsar-home.ts';
import { compileClients, javaOptions } from './apache.ts';

const count = process.argv[2] ?? '1000000';
const classes = compileClients(join(referencePulsarHome(), 'lib/*'), ['Messages.java']);
const opens = [
  'java.base/sun.net',
  'java.base/jdk.internal.platform',
  'java.management/sun.management',
  'jdk.management/com.sun.management.internal',
];
const java = [...javaOptions, ...opens.map((name) => `--add-opens=${name}=ALL-UNNAMED`), '-Xmx1g', '-XX:TieredStopAtLevel=1', '-cp', classes];
const cluster = new Cluster();
await cluster.startZooKeeper();
const { zooKeeper } = cluster;
const settings = {
  clusterName: 'local',
  metadataStoreUrl: `zk:${zooKeeper.address}`,
  metadataStoreSessionTimeoutMillis: 15_000,
  bookkeeperMetadataServiceUri: `zk+hierarchical://${zooKeeper.address}/daybook/ledgers`,
  bindAddress: '127.0.0.1',
  advertisedAddress: '127.0.0.1',
  webServicePort: await freePort(),
  brokerServicePort: await freePort(),
  // Two of three, so that each kill forces an ensemble change and every acknowledgement counts.
  managedLedgerDefaultEnsembleSize: 2,
  managedLedgerDefaultWriteQuorum: 2,
  managedLedgerDefaultAckQuorum: 2,
};
const webUrl = `http://127.0.0.1:${settings.webServicePort}`;
const brokerUrl = `pulsar://127.0.0.1:${settings.brokerServicePort}`;
const brokerFile = join(cluster.folder, 'broker.conf');
const lines = Object.entries(settings).map(([name, value]) => `${name}=${value}\n`);
writeFileSync(brokerFile, lines.join(''));
const broker = cluster.add({
  role: 'broker',
  name: 'Pulsar',
  command: ['java', ...java, 'org.apache.pulsar.PulsarBrokerStarter', '--broker-conf', brokerFile],
  isReady: () => isHealthy(webUrl),
});

async function restartBookie(bookie: Member): Promise<void> {
  await bookie.kill9();
  await pause(2000);
  await bookie.start();
}

async function succeeds(running: Promise<ChildProgram>): Promise<void> {
  const { output, exitCode } = await running;
  if (exitCode !== 0) throw new Error(`${output}\nThe broker's log:\n${broker.output}`);
  for (const line of output.match(/^\d+ of .*/gm) ?? []) console.log(line);
}

try {
  await cluster.startAll([1, 2, 3].map(() => cluster.addBookie()));
  const stores = ['-md', settings.metadataStoreUrl, '-cms', settings.metadataStoreUrl];
  const services = ['--existing-bk-metadata-service-uri', settings.bookkeeperMetadataServiceUri, '-uw', webUrl, '-ub', brokerUrl];
  await succeeds(runJava([...java, 'org.apache.pulsar.PulsarClusterMetadataSetup', '-c', 'local', ...stores, ...services]));
  await broker.start();
  let isProducing = true;
  const producer = runJava([...java, 'Messages', brokerUrl, 'produce', count], 1_800_000).finally(() => {
    isProducing = false;
  });
  await pause(15_000);
  for (let kills = 0; isProducing; await pause(8000)) {
    await restartBookie(cluster.bookies[kills++ % 3] as Member);
    console.log(`${kills} kills`);
  }
  await succeeds(producer);
  // The next broker has no cache and must recover the open ledgers. It waits until the old session has expired.
  await broker.kill9();
  await Promise.all([...cluster.bookies.map(restartBookie), pause(settings.metadataStoreSessionTimeoutMillis + 3000)]);
  await broker.start();
  await succeeds(runJava([...java, 'Messages', brokerUrl, 'verify', count], 600_000));
} finally {
  await cluster.end();
}
