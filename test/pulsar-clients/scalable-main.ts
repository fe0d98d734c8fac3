// node test/pulsar-clients/scalable-main.ts [SECONDS]
// Runs Pulsar 5's stock Java clients against two brokers. With SECONDS, they and a WebSocket client use a topic that scales by
// itself while every role is killed in turn. It needs Maven, a JDK, and ports 22650 and 22651.

import { LocalCluster } from '../cluster/local-cluster.ts';
import { ChildProgram, temporaryFolder, until } from '../cluster/processes.ts';
import { soak } from './scalable-soak.ts';
import { javaV5 } from './toolchains.ts';

const [java = '', ...words] = javaV5();
const seconds = process.argv[2];
// A bundle that moves causes redeliveries, which only the soak allows.
const settings = ['brokerServicePort=22650', 'scalableTopicAutoScaleIntervalSeconds=2', `loadBalancerEnabled=${seconds !== undefined}`];
const flags = settings.flatMap((setting) => ['--set', setting]);
const cluster = new LocalCluster({ log: console.log, flags });
const folder = temporaryFolder();
let clients: ChildProgram | undefined;
const startJava = (...more: string[]): ChildProgram => {
  clients = new ChildProgram(java, [...words, 'pulsar://127.0.0.1:22650,127.0.0.1:22651', `http://${cluster.brokers[0]?.address}`, ...more]);
  return clients;
};
const lines: string[] = [];
try {
  await cluster.start();
  if (seconds === undefined) startJava();
  else lines.push(...(await soak(cluster, { seconds: Number(seconds), folder: folder.path, startJava: () => startJava(folder.path) })));
  await until('the clients have exited', 600_000, () => !clients?.isRunning);
  if (clients?.exitCode !== 0) lines.push('FAILED the Java program did not run to its end');
} catch (error) {
  lines.push(`FAILED ${(error as Error).stack}`);
} finally {
  await clients?.kill9();
  await cluster.end();
  folder.remove();
}
const report = [clients?.output, ...lines].join('\n');
const countOf = (pattern: RegExp): number => report.match(pattern)?.length ?? 0;
console.log(`${report}\n${countOf(/^ok /gm)} passed, ${countOf(/^FAILED /gm)} failed`);
process.exit(countOf(/^FAILED /gm) === 0 ? 0 : 1);
