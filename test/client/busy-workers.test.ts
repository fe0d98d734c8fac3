import { until } from '@daybook/runtime/testing';
import t from 'tap';
import { createTopic } from './shapes.ts';
import { topics, twoBrokers } from './two-brokers.ts';

const keys = ['ann', 'bob', 'cy', 'di', 'ed', 'flo'];

for (const options of [{}, { prefetchCount: 0 }, { ackTimeoutMs: 3_600_000 }, { concurrencyPerKey: 1 }]) {
  t.test(`a worker of several partitions and topics runs one long job, with ${JSON.stringify(options)} → none is stalled`, async (t) => {
    const { admin, client } = await twoBrokers(t);
    await createTopic(admin, 't', 'partitioned');
    for (const name of ['t', 'other']) for (const key of keys) await client.producer(name).send('job', { key });
    const stalled = async () => {
      const { problems } = await admin.get('broker-stats/cluster/problems?minAgeSeconds=0');
      return problems.filter(({ kind }) => kind === 'stalled-subscription').length;
    };
    const consumer = client.consumer(['t', 'other'], 's', { type: 'Shared', start: 'earliest', ...options });
    await consumer.ready();
    t.equal(await stalled(), 2, 'no handler runs yet');
    const { promise, resolve } = Promise.withResolvers<void>();
    void consumer.run(() => promise);
    await until(async () => (await stalled()) === 0);
    const { reasons } = await admin.get(`${topics}/other/subscription/s/explain`);
    t.same(
      reasons.filter(({ code, wayOut }) => wayOut !== undefined && code !== 'key-limit'),
      [],
    );
    resolve();
  });
}
