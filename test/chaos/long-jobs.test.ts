// Level: integration, alone

import { Client } from '@daybook/client';
import { withoutZooKeeper } from '@daybook/runtime/testing';
import t from 'tap';
import { LocalCluster } from '../cluster/local-cluster.ts';
import { pause, until } from '../cluster/processes.ts';

const jobsCount = 1000;
const workersCount = 4;

t.test(
  '1,000 extended jobs, a rolling restart and a killed broker → each is begun once, and none is told to stop',
  { timeout: 240_000, skip: withoutZooKeeper },
  async (t) => {
    const cluster = new LocalCluster({ log: (line) => t.comment(line) });
    t.teardown(() => cluster.end());
    await cluster.start();
    const clients = Array.from({ length: workersCount }, () => new Client(cluster.brokers.map(({ url }) => url)));
    t.teardown(() => Promise.all(clients.map((client) => client.close({ timeoutMs: 1_000 }))));
    const { admin } = clients[0];
    await admin.put('persistent/public/default/jobs/partitions', 4);
    await clients[0].producer('jobs', { isBatching: false }).sendAll(Array.from({ length: jobsCount }, (_, index) => `${index}`));

    const begun = [];
    const errors = [];
    let extendedCount = 0;
    let finishedCount = 0;
    let isDue = false;
    const handler = async (job) => {
      begun.push(job.text);
      job.signal.addEventListener('abort', () => errors.push(job.signal.reason));
      await job.extend(600_000);
      extendedCount++;
      while (!isDue) await pause(200);
      await job.extend(600_000);
      finishedCount++;
    };
    // The workers have room for every job, so one that is delivered again would be begun again.
    for (const client of clients) {
      const worker = client.consumer('jobs', 'workers', { type: 'Shared', start: 'earliest', prefetchCount: 0, ackTimeoutMs: 30_000 });
      void worker.run(handler, { concurrency: jobsCount, onError: (error) => errors.push(error) });
    }
    await until('all jobs are extended', 60_000, () => extendedCount >= jobsCount);

    const stats = async () => (await admin.get('persistent/public/default/jobs/partitioned-stats')).subscriptions.workers;
    const untilReclaimed = () =>
      until('the workers hold all jobs', 90_000, async () => (await stats().catch(() => ({}))).unackedMessages === jobsCount);
    for (const broker of cluster.brokers) {
      await broker.restart();
      await cluster.untilHealthy();
      await untilReclaimed();
    }
    const { httpUrl } = await admin.call('GET', '/lookup/v2/topic/persistent/public/default/jobs-partition-0');
    cluster.kill(
      'broker',
      cluster.brokers.findIndex(({ address }) => httpUrl.endsWith(address)),
    );
    await pause(1_000);
    await untilReclaimed();

    isDue = true;
    await until('the backlog is empty', 60_000, async () => (await stats()).msgBacklog === 0);
    t.same(errors, []);
    t.same([begun.length, new Set(begun).size, finishedCount], [jobsCount, jobsCount, jobsCount]);
  },
);
