// node test/dist/pulsar-clients/chaos-main.js [SECONDS]
// Runs Java clients while brokers, bookies and ZooKeeper are killed in turn. Needs Maven and ports 26650 and 26651.
import { ChildProgram, pause, until } from '../chaos/processes.js';
import { killOrder, RealCluster } from '../chaos/real-cluster.js';
import { toolchains } from './toolchains.js';

const seconds = Number(process.argv[2] ?? 600);
const [java = '', ...words] = toolchains.java('Chaos.java');
const cluster = new RealCluster(console.log, ['--set', 'brokerServicePort=26650']);
let program: ChildProgram | undefined;
try {
  await cluster.start();
  await cluster.call('POST', 'namespaces/public/default/deduplication', 'true');
  await cluster.call('PUT', 'persistent/public/default/chaos/partitions', '4');
  const clients = new ChildProgram(java, [...words, 'pulsar://127.0.0.1:26650,127.0.0.1:26651', String(seconds)]);
  program = clients;
  await until('the clients are connected', 120_000, () => clients.output.includes('STARTED'));
  const endMs = performance.now() + seconds * 1000;
  for (let turn = 0; performance.now() < endMs && clients.isRunning; turn++) {
    const [role, index] = killOrder[turn % killOrder.length] ?? killOrder[0];
    cluster.kill(role, index);
    await pause(2000);
    await cluster.restartDead();
    await pause(15_000);
  }
  await until('the clients have exited', 300_000, () => !clients.isRunning);
  process.exitCode = clients.exitCode ?? 1;
} finally {
  console.log(program?.output);
  await program?.kill9();
  await cluster.end();
}
