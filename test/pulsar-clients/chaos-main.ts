// node test/pulsar-clients/chaos-main.ts [SECONDS]
// Runs Java clients and transactional money transfers while brokers, bookies and ZooKeeper are killed in turn.
// Needs Maven and ports 26650 and 26651.

import { killOrder } from '../cluster/cluster.ts';
import { LocalCluster } from '../cluster/local-cluster.ts';
import { ChildProgram, pause, until } from '../cluster/processes.ts';
import { toolchains } from './toolchains.ts';
import { TransferWorkload } from './transfers.ts';

const seconds = Number(process.argv[2] ?? 600);
const [java = '', ...words] = toolchains.java('Chaos');
const cluster = new LocalCluster({ log: console.log, flags: ['--set', 'brokerServicePort=26650'] });
const [, ...bankWords] = toolchains.java('Transfers');
const serviceUrl = 'pulsar://127.0.0.1:26650,127.0.0.1:26651';
const programs: ChildProgram[] = [];
let transfers: TransferWorkload | undefined;
try {
  await cluster.start();

  await cluster.call('PUT', 'persistent/public/default/chaos/partitions', '4');
  await cluster.call('POST', 'persistent/public/default/chaos/deduplicationEnabled', 'true');
  transfers = new TransferWorkload(cluster);
  await transfers.start();
  const clients = new ChildProgram(java, [...words, serviceUrl, String(seconds)]);
  // The clients' totals are printed last, where `npm run test:long` looks for a summary.
  programs.push(new ChildProgram(java, [...bankWords, serviceUrl]), clients);
  await until('the clients are connected', 120_000, () => programs.every(({ output }) => output.includes('STARTED')));
  const ordering = transfers.order(seconds * 1000);
  // It is awaited below. After an earlier failure, its rejection would hide that and skip the cleanup.
  ordering.catch(() => undefined);
  const endMs = performance.now() + seconds * 1000;
  for (let turn = 0; performance.now() < endMs && clients.isRunning; turn++) {
    const [role, index] = killOrder[turn % killOrder.length] ?? killOrder[0];
    cluster.kill(role, index);
    await pause(2000);
    await cluster.restartKilled();
    await pause(15_000);
  }
  await until('the clients have exited', 300_000, () => !clients.isRunning);
  await ordering;
  process.exitCode = (await transfers.audit()) ? (clients.exitCode ?? 1) : 1;
} finally {
  for (const program of programs) {
    console.log(program.output);
    await program.kill9();
  }
  await transfers?.close().catch(console.error);
  await cluster.end();
}
