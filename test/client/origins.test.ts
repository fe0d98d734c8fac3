import { Client, type ClientOptions, type ConsumerMessage } from '@daybook/client';
import { initialiseCluster } from '@daybook/metadata';
import { RealRandom } from '@daybook/runtime/real';
import { until } from '@daybook/runtime/testing';
import t, { type Test } from 'tap';
import { WebSocket } from 'ws';
import { TcpProxy } from '../chaos/tcp-proxy.ts';
import { numbers, take, textsOf, topics, twoBrokers } from './two-brokers.ts';

const named = (prefix: string, count: number): string[] => numbers(count).map((number) => prefix + number);

/** Two clusters of the same name, which hand out the same message ids. `roaming` is a client whose address leads to either. */
async function setUp(t: Test, options: Partial<ClientOptions> = {}) {
  const east = await twoBrokers(t);
  const west = await twoBrokers(t);
  for (const { first } of [east, west]) await initialiseCluster(first.store, new RealRandom());
  let target = east;
  const proxy = await TcpProxy.start(() => Number(target.first.base.split(':')[1]));
  t.teardown(() => proxy.close());
  const events: string[] = [];
  const roaming = new Client({ url: `http://127.0.0.1:${proxy.port}`, onConnection: ({ kind }) => events.push(kind), ...options });
  t.teardown(() => roaming.close({ timeoutMs: 100 }));
  const duringOutage = async (work: () => unknown): Promise<void> => {
    events.length = 0;
    proxy.set('reset');
    await until(() => events.includes('lost'));
    await work();
    proxy.set('none');
    await until(() => events.includes('connected'), 'the client has reconnected', 60_000);
  };
  const failOver = (work: () => unknown = () => undefined): Promise<void> =>
    duringOutage(() => {
      target = west;
      return work();
    });
  return { east, west, roaming, events, duringOutage, failOver };
}

/** Creates the topic `t` on the second broker, and publishes one entry for each text. */
async function fill(cluster: Awaited<ReturnType<typeof twoBrokers>>, partitions: number, texts: string[]): Promise<void> {
  if (partitions > 0) await cluster.admin.put(`${topics}/t/partitions`, partitions);
  await cluster.admin.put(`${topics}/t/subscription/s`);
  await cluster.moveTo(cluster.second);
  await publish(cluster, texts);
}

async function publish({ client }: { client: Client }, texts: string[], topic = 't'): Promise<void> {
  const producer = client.producer(topic, { isBatching: false });
  await Promise.all(texts.map((text) => producer.send(text)));
  await producer.close();
}

for (const [eastPartitions, westPartitions] of [
  [0, 0],
  [3, 3],
  [0, 3],
  [70, 70],
  [70, 0],
]) {
  t.test(`failover from ${eastPartitions} to ${westPartitions} partitions skips nothing`, async (t) => {
    const { east, west, roaming, events, failOver } = await setUp(t);
    await fill(east, eastPartitions, named('e', 12));
    await fill(west, westPartitions, named('w', 12));
    const consumer = roaming.consumer('t', 's');
    const late = roaming.consumer('t', 'missing-in-west');
    const transient = roaming.consumer('t', 'transient', { isDurable: false });
    const reader = roaming.reader('t', { startAfter: 'earliest' });
    const latest = roaming.reader('t');
    await Promise.all([late.ready(), transient.ready(), latest.ready(), take(12, reader)]);
    const held = (await take(12, consumer)) as ConsumerMessage[];
    for (const message of held.slice(0, 4)) message.ack();
    await failOver(() => {
      held[4].ack();
      held[5].ackUpToHere();
    });
    await until(() => events.filter((kind) => kind === 'reset').length === 5);
    held[6].ack();
    held[7].nack({ delayMs: 60_000 });
    held[8].ackUpToHere();
    await t.rejects(consumer.seek(held[11]), { code: 'REFUSED', message: /another cluster/ });
    await t.rejects(
      roaming.transaction((transaction) => transaction.ack(held[11])),
      { code: 'REFUSED', message: /was reset/ },
    );
    const all = await Promise.all([consumer, late, transient, reader, latest].map((from) => take(12, from)));
    for (const messages of all) t.same(textsOf(messages).sort(), named('w', 12).sort());
    await consumer.close();
    t.equal((await take(12, west.client.consumer('t', 's'))).length, 12, 'nothing was acknowledged');
  });
}

t.test('a table view takes the values of the other cluster, although their ids are the same', async (t) => {
  const { east, west, roaming, failOver } = await setUp(t, { WebSocket });
  await east.client.producer('t').send('1', { key: 'a' });
  await east.client.producer('t').send('1', { key: 'only-east' });
  await west.client.producer('t').send('2', { key: 'a' });
  const table = roaming.tableView('t');
  await table.ready();
  await failOver();
  await until(() => table.get('a') === 2);
  t.same([...table], [['a', 2]]);
});

t.test('a recreated topic is read from its start, and a recreated subscription gets no old acknowledgement', async (t) => {
  const { east, roaming, events, duringOutage } = await setUp(t);
  await fill(east, 0, ['old']);
  const consumer = roaming.consumer(['t'], 'late');
  await consumer.ready();
  await publish(east, ['seen']);
  const [seen] = (await take(1, consumer)) as ConsumerMessage[];
  await duringOutage(async () => {
    await east.admin.delete(`${topics}/t/subscription/late?force=true`);
    await east.admin.put(`${topics}/t/subscription/late`, 'earliest');
    await east.admin.put(`${topics}/t/unload`);
    seen.ackUpToHere();
  });
  t.same(textsOf(await take(2, consumer)), ['old', 'seen']);
  await duringOutage(async () => {
    await until(async () => (await east.admin.get(`${topics}/t/stats`)).subscriptions.late.consumers.length === 0);
    await east.admin.delete(`${topics}/t`);
    await publish(east, ['new']);
  });
  t.same(textsOf(await take(1, consumer)), ['new']);
  t.ok(events.includes('reset'));
});

t.test("a resent message is not taken for stored because another cluster knows its producer's name", async (t) => {
  const { west, roaming, failOver } = await setUp(t);
  await west.admin.post('namespaces/public/default/deduplication', true);
  const other = west.client.producer('t', { name: 'p' });
  await other.send('w', { sequenceId: Number.MAX_SAFE_INTEGER - 1 });
  await other.close();
  const producer = roaming.producer('t', { name: 'p' });
  await producer.send('first');
  const sent = t.rejects(producer.send('in flight'), { code: 'SEND_FAILED' });
  // The frame is sent at the end of this turn, and the proxy is cut before it can pass on a receipt.
  await new Promise(setImmediate);
  await failOver();
  await sent;
});

t.test('a reader resumes in more partitions than a URL has room for', async (t) => {
  const { east, roaming, events, duringOutage } = await setUp(t, { connectTimeoutMs: 60_000, timeoutMs: 60_000 });
  await east.admin.put(`${topics}/t/partitions`, 1200);
  const reader = roaming.reader('t');
  await reader.ready();
  await publish(east, named('a', 50), 't-partition-1199');
  t.equal((await take(50, reader)).length, 50);
  await duringOutage(() => publish(east, named('b', 50), 't-partition-1198'));
  t.same(textsOf(await take(50, reader)).sort(), named('b', 50).sort());
  t.notOk(events.includes('reset'));
});

t.test('a refusal reaches a consumer that resumes with frames', async (t) => {
  const { east, west, roaming, events, failOver } = await setUp(t);
  for (const cluster of [east, west]) await fill(cluster, 70, []);
  await west.admin.post('namespaces/public/default/subscriptionTypesEnabled', ['Shared']);
  const consumer = roaming.consumer('t', 's');
  await consumer.ready();
  await failOver(() => events.push('connected'));
  await t.rejects(consumer.receive(), { code: 'REFUSED', message: /Exclusive/ });
});

t.test('the broker ignores foreign ids until the client confirms the reset', async (t) => {
  const { east, west } = await setUp(t);
  await fill(east, 0, ['e']);
  await fill(west, 0, ['w']);
  const connect = async ({ first }: typeof east, query: string) => {
    const socket = new WebSocket(`ws://${first.base}/ws/v2/consumer/${topics}/t/s${query}`, ['daybook.origins']);
    t.teardown(() => socket.terminate());
    const told: Record<string, unknown> = {};
    socket.on('message', (data) => Object.assign(told, JSON.parse(String(data))));
    await until(() => told.attached === true && told.messageId !== undefined);
    return { socket, told };
  };
  const backlog = async (): Promise<number> => (await west.admin.get(`${topics}/t/stats`)).subscriptions.s.msgBacklog;
  const { socket, told } = await connect(west, `?origins=${(await connect(east, '')).told.origin}`);
  t.equal(told.isReset, true);
  const { messageId } = told;
  for (const command of [{ messageId }, { type: 'acknowledgeCumulative', messageId }, { type: 'isEndOfTopic' }]) socket.send(JSON.stringify(command));
  await until(() => 'endOfTopic' in told);
  t.equal(await backlog(), 1);
  for (const command of [{ type: 'confirmReset' }, { messageId }]) socket.send(JSON.stringify(command));
  await until(async () => (await backlog()) === 0);
});

t.test('a commit after a failover fails, although the new cluster has committed a transaction with that id', async (t) => {
  const { west, roaming, failOver } = await setUp(t);
  const committed = new Set<string>();
  const outcome = roaming.transaction(async (transaction) => {
    await transaction.send(roaming.producer('t'), 'only in east');
    await until(async () => committed.add(await west.client.transaction(({ id }) => id)).has(transaction.id));
    await failOver();
  });
  await t.rejects(outcome, { code: 'REFUSED', status: 409, message: /begun in another cluster/ });
});
