import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { freePort } from '@daybook/runtime/testing';
import type { Role } from '../cluster/member.ts';
import { latestPulsarHome } from '../cluster/pulsar-home.ts';
import { isListening, respondsOk, type Service, startGroup } from './processes.ts';
import { brokerHealth, pulsarConfig, pulsarMemory } from './servers.ts';

/** BookKeeper's own defaults. The distribution's are ZGC and 2 GiB, which suit a machine per bookie. */
const bookieJvm = [
  'BOOKIE_MEM=-Xms1g -Xmx1g -XX:MaxDirectMemorySize=2g',
  'BOOKIE_GC=-XX:+UseG1GC -XX:MaxGCPauseMillis=10 -XX:+ParallelRefProcEnabled -XX:+DisableExplicitGC',
];
const smallJvm = ['PULSAR_MEM=-Xms128m -Xmx512m', 'PULSAR_GC=-XX:+UseG1GC'];
const shortLivedJvm = ['PULSAR_MEM=-Xmx512m', 'PULSAR_GC=-XX:+UseSerialGC -XX:TieredStopAtLevel=1'];

/** ZooKeeper, three bookies and one broker (E3 Qw3 Qa2) from Pulsar's distribution. `settings` go to the bookies and the broker. */
export function startPulsarCluster(settings: readonly string[]): Promise<Service> {
  const home = latestPulsarHome();
  return startGroup('Pulsar', async (cluster) => {
    const { folder } = cluster;
    const zooKeeperPort = await freePort();
    const httpPort = await freePort();
    const binaryPort = await freePort();
    const zooKeeper = `127.0.0.1:${zooKeeperPort}`;
    const httpUrl = `http://127.0.0.1:${httpPort}`;
    const serviceUrl = `pulsar://127.0.0.1:${binaryPort}`;
    const pulsar = (environment: readonly string[], ...words: string[]): string[] => [
      'env',
      `PULSAR_LOG_DIR=${folder}`,
      ...environment,
      join(home, 'bin/pulsar'),
      ...words,
    ];
    const start = (role: Role, environment: readonly string[], isReady: () => Promise<boolean>): Promise<number> =>
      cluster.add({ role, command: pulsar(environment, role), isReady }).start();

    const zooKeeperFile = join(folder, 'zookeeper.conf');
    const zooKeeperLines = [`dataDir=${folder}/zookeeper`, `clientPort=${zooKeeperPort}`, 'clientPortAddress=127.0.0.1', 'admin.enableServer=false'];
    writeFileSync(zooKeeperFile, ['tickTime=2000', ...zooKeeperLines].join('\n'));
    await start('zookeeper', [...smallJvm, `PULSAR_ZK_CONF=${zooKeeperFile}`], () => isListening(zooKeeperPort));
    const stores = ['--metadata-store', `zk:${zooKeeper}`, '--configuration-metadata-store', `zk:${zooKeeper}`];
    const urls = ['--web-service-url', httpUrl, '--broker-service-url', serviceUrl];
    await cluster.succeed(pulsar(shortLivedJvm, 'initialize-cluster-metadata', '--cluster', 'local', ...stores, ...urls));

    const bookies = ['bookie-1', 'bookie-2', 'bookie-3'].map(async (name) => {
      const port = await freePort();
      const file = pulsarConfig(join(home, 'conf/bookkeeper.conf'), join(folder, `${name}.conf`), [
        ...[`bookiePort=${port}`, `zkServers=${zooKeeper}`, 'prometheusStatsHttpEnable=false'],
        ...[`journalDirectory=${folder}/${name}/journal`, `ledgerDirectories=${folder}/${name}/ledgers`],
        ...['ledgerStorageClass=org.apache.bookkeeper.bookie.storage.ldb.DbLedgerStorage', ...settings],
      ]);
      await start('bookie', [...bookieJvm, `PULSAR_BOOKKEEPER_CONF=${file}`], () => isListening(port));
    });
    await Promise.all(bookies);

    const brokerFile = pulsarConfig(join(home, 'conf/broker.conf'), join(folder, 'broker.conf'), [
      ...['clusterName=local', `metadataStoreUrl=zk:${zooKeeper}`, `configurationMetadataStoreUrl=zk:${zooKeeper}`],
      ...[`webServicePort=${httpPort}`, `brokerServicePort=${binaryPort}`],
      ...['managedLedgerDefaultEnsembleSize=3', 'managedLedgerDefaultWriteQuorum=3', 'managedLedgerDefaultAckQuorum=2', ...settings],
    ]);
    await start('broker', [pulsarMemory, `PULSAR_BROKER_CONF=${brokerFile}`], () => respondsOk(httpUrl + brokerHealth));
    return { httpUrl, serviceUrl, zooKeeperPort };
  });
}
