import { randomBytes } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { freePort } from '@daybook/runtime/testing';
import { classPathOf, pomOf } from '../cluster/downloads.ts';
import { shortLivedJvm } from '../cluster/java.ts';
import { root } from '../root.ts';
import { isListening, type Service, startGroup } from './processes.ts';

export const javaSources = join(root, 'test/bench/java');
/** Those of `kafka-server-start.sh`. */
const jvm = ['-Xms1g', '-Xmx1g', '-XX:+UseG1GC', '-XX:MaxGCPauseMillis=20', '-XX:InitiatingHeapOccupancyPercent=35', '-XX:MaxInlineLevel=15'];

/** Kafka's server and client, from Maven Central. */
export function kafkaClassPath(): string {
  return classPathOf(pomOf(['org.apache.kafka:kafka_2.13:4.4.0', 'org.slf4j:slf4j-simple:1.7.36']));
}

/** Each node is a broker and a KRaft controller, and has a replica of every partition. `serviceUrl` lists the bootstrap servers. */
export function startKafka(nodesCount: 1 | 3): Promise<Service> {
  return startGroup('Kafka', async (cluster) => {
    const { folder } = cluster;
    const java = ['-cp', kafkaClassPath(), '-Dorg.slf4j.simpleLogger.defaultLogLevel=warn', '-Djava.net.preferIPv4Stack=true'];
    const clusterId = randomBytes(16).toString('base64url');
    const nodes: { id: number; port: number; controllerPort: number }[] = [];
    for (let id = 1; id <= nodesCount; id++) nodes.push({ id, port: await freePort(), controllerPort: await freePort() });
    const starts = nodes.map(async ({ id, port, controllerPort }) => {
      const file = join(folder, `node-${id}.properties`);
      const lines = [
        'process.roles=broker,controller',
        `node.id=${id}`,
        `controller.quorum.voters=${nodes.map((node) => `${node.id}@127.0.0.1:${node.controllerPort}`)}`,
        `listeners=PLAINTEXT://127.0.0.1:${port},CONTROLLER://127.0.0.1:${controllerPort}`,
        'controller.listener.names=CONTROLLER',
        `log.dirs=${folder}/node-${id}`,
        'auto.create.topics.enable=false',
        `default.replication.factor=${nodesCount}`,
        `min.insync.replicas=${Math.min(2, nodesCount)}`,
        `offsets.topic.replication.factor=${nodesCount}`,
        'offsets.topic.num.partitions=1',
        'log.segment.delete.delay.ms=1000',
        'log.initial.task.delay.ms=1000',
      ];
      writeFileSync(file, lines.join('\n'));
      const format = ['kafka.tools.StorageTool', 'format', `--cluster-id=${clusterId}`, '--config', file];
      await cluster.succeed(['java', ...shortLivedJvm, ...java, ...format]);
      await cluster.add({ role: 'broker', command: ['java', ...jvm, ...java, 'kafka.Kafka', file], isReady: () => isListening(port) }).start();
    });
    await Promise.all(starts);
    return { httpUrl: '', serviceUrl: nodes.map(({ port }) => `127.0.0.1:${port}`).join() };
  });
}
