// Run by network-faults.test.ts, in a network namespace of its own.
import { Client } from '@daybook/client';
import { until } from '@daybook/runtime/testing';
import t from 'tap';
import type { Member } from '../cluster/member.ts';
import { isHealthy, pause } from '../cluster/processes.ts';
import { PartitionedCluster } from './partitioned-cluster.ts';

/** Longer than a session, and than a broker takes to withdraw. */
const outageMs = 16_000;

const cluster = new PartitionedCluster();
t.teardown(() => cluster.end());
await cluster.start();
const { brokers } = cluster;
const [first, second] = brokers as [Member, Member];

type Teardown = { teardown(end: () => unknown): void };

function clientOf(test: Teardown, ...preferred: Member[]): Client {
  const client = new Client(preferred.map(({ url }) => url));
  test.teardown(() => client.close({ timeoutMs: 1_000 }));
  return client;
}

let topicsCount = 0;

/** Returns a new topic of the given broker. */
async function topicOf(client: Client, owner: Member): Promise<string> {
  const namespace = `public/n${++topicsCount}`;
  await client.admin.put(`namespaces/${namespace}`, { bundles: { numBundles: 32 } });
  for (let number = 0; number < 200; number++) {
    const { httpUrl } = (await client.admin.call('GET', `/lookup/v2/topic/persistent/${namespace}/t${number}`)) as { httpUrl: string };
    if (httpUrl === owner.url) return `persistent://${namespace}/t${number}`;
  }
  throw new Error(`no topic is assigned to ${owner.url}`);
}

/** A broker that withdraws closes all its connections once, including one that carries this request. */
async function get({ url }: Member, path: string): Promise<{ status: number; text: string }> {
  const attempt = async () => {
    const response = await fetch(url + path, { signal: AbortSignal.timeout(10_000) });
    return { status: response.status, text: await response.text() };
  };
  return attempt().catch(() => pause(500).then(attempt));
}

async function isCutOff(broker: Member): Promise<boolean> {
  return /^daybook_broker_cut_off 1$/m.test((await get(broker, '/metrics')).text);
}

for (const from of ['zookeeper', 'bookies'] as const) {
  t.test(`the owner is cut off from ${from} → its consumer moves to the other broker and gets every message once`, async (t) => {
    t.teardown(() => cluster.heal());
    const viaOwner = clientOf(t, first, second);
    const topic = await topicOf(viaOwner, first);
    const consumer = viaOwner.consumer(topic, 's', { start: 'earliest' });
    await consumer.ready();
    const received = new Set<string>();
    void consumer.run(({ text }) => void received.add(text));
    const producer = clientOf(t, second).producer(topic);
    await producer.send('before');
    await until(() => received.has('before'));

    cluster.cut(first, from);
    const cutMs = performance.now();
    const sent = ['before'];
    while (performance.now() - cutMs < 60_000 && !(await isCutOff(first))) {
      sent.push(String(sent.length));
      await producer.send(sent.at(-1) as string);
      await pause(100);
    }
    sent.push('after');
    await producer.send('after');
    await until(() => received.size === sent.length);
    t.comment(`served again ${Math.round(performance.now() - cutMs)} ms after the cut`);
    t.equal((await get(first, '/readyz')).status, 503);
    const reader = clientOf(t, second).reader(topic, { startAfter: 'earliest' });
    for (const text of sent) t.equal((await reader.receive({ timeoutMs: 30_000 }))?.text, text);
  });
}

t.test('both brokers are cut off from the bookies → neither withdraws', async (t) => {
  const producer = clientOf(t, first).producer(await topicOf(clientOf(t, first), first));
  await producer.send('before');
  for (const broker of brokers) cluster.cut(broker, 'bookies');
  let hasWithdrawn = false;
  const watch = async (): Promise<void> => {
    for (const broker of brokers) hasWithdrawn ||= await isCutOff(broker);
  };
  for (const endMs = performance.now() + outageMs; performance.now() < endMs; await pause(250)) await watch();
  t.equal(await isHealthy(first.url), false);
  await cluster.heal();
  await watch();
  t.equal(hasWithdrawn, false);
  await t.resolves(producer.send('after'));
});

t.test('both brokers are cut off from ZooKeeper → neither withdraws, and transactions across both go on', async (t) => {
  t.teardown(() => cluster.heal());
  const client = clientOf(t, first);
  const topics = [await topicOf(client, first), await topicOf(client, second)];
  const producers = topics.map((topic) => client.producer(topic));
  const consumers = topics.map((topic) => client.consumer(topic, 's', { start: 'earliest' }));
  const transact = async (text: string): Promise<void> => {
    await client.transaction(async (tx) => void (await Promise.all(producers.map((producer) => tx.send(producer, text)))));
    const messages = await Promise.all(consumers.map((consumer) => consumer.receive({ timeoutMs: 30_000 })));
    t.strictSame(
      messages.map((message) => message?.text),
      [text, text],
    );
    await client.transaction(async (tx) => {
      for (const message of messages) if (message !== undefined) await tx.ack(message);
    });
  };
  await transact('before');
  for (const broker of brokers) cluster.cut(broker, 'zookeeper');
  for (const endMs = performance.now() + outageMs; performance.now() < endMs; await pause(500)) await transact(String(performance.now()));
  t.equal((await get(first, '/readyz')).status, 503, 'the partition is in effect');
  t.strictSame(await Promise.all(brokers.map(isCutOff)), [false, false]);
});
