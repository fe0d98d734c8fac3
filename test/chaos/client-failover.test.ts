// Level: integration, alone

import { Client } from '@daybook/client';
import { withoutZooKeeper } from '@daybook/runtime/testing';
import t from 'tap';
import { LocalCluster } from '../cluster/local-cluster.ts';
import { pause, until } from '../cluster/processes.ts';

const options = { timeout: 180_000, skip: withoutZooKeeper };

t.test(
  'client: the broker of its topic is killed → it goes on with the other one before the session expires; no call fails, each message is stored once, in order',
  options,
  async (t) => {
    // Longer than the waits below, so a failover that needs the session to expire fails the test.
    const cluster = new LocalCluster({ log: (line) => t.comment(line), flags: ['--set', 'metadataSessionTimeoutMs=60000'] });
    t.teardown(() => cluster.end());
    await cluster.start();
    const client = new Client(cluster.brokers.map(({ url }) => url));
    t.teardown(() => client.close({ timeoutMs: 1_000 }));
    await client.admin.post('namespaces/public/default/deduplication', true);
    const producer = client.producer('t');
    const consumer = client.consumer('t', 's', { start: 'earliest' });
    await consumer.ready();
    const received = new Set<string>();
    const consuming = consumer.run(({ text }) => void received.add(text));
    const storedMs: number[] = [];
    let isStopped = false;
    let sentCount = 0;
    const publish = async () => {
      while (!isStopped) {
        await producer.send(String(sentCount++));
        storedMs.push(performance.now());
      }
    };
    const publishing = Promise.all(Array.from({ length: 20 }, publish));
    for (let round = 0; round < 2; round++) {
      const before = storedMs.length;
      await until('messages are stored', 30_000, () => storedMs.length > before + 2_000);
      const { httpUrl } = (await client.admin.call('GET', '/lookup/v2/topic/persistent/public/default/t')) as { httpUrl: string };
      const killedMs = cluster.kill(
        'broker',
        cluster.brokers.findIndex(({ address }) => httpUrl.endsWith(address)),
      );
      await until('messages are stored again', 30_000, () => (storedMs.at(-100) ?? 0) > killedMs + 100);
      const gapMs = (storedMs.find((atMs) => atMs > killedMs + 50) as number) - killedMs;
      t.comment(`${Math.round(gapMs)} ms after the kill the next message was stored`);
      await pause(500);
      await cluster.restartKilled();
    }
    isStopped = true;
    await publishing;
    t.equal(storedMs.length, sentCount);
    const reader = client.reader('t', { startAfter: 'earliest' });
    for (let number = 0; number < sentCount; number++) {
      const text = (await reader.receive())?.text;
      if (text !== String(number)) throw new Error(`${text} came in place of ${number}`);
    }
    t.equal(await reader.receive({ timeoutMs: 500 }), undefined, 'and none twice');
    await until('the consumer has all', 30_000, () => received.size === sentCount);
    await consumer.close();
    await consuming;
  },
);
