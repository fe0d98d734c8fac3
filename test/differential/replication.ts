// Replicates between Daybook and a real Pulsar that deduplicates, and checks what each has stored. Needs Java.

import assert from 'node:assert/strict';
import { cpSync, rmSync, statSync } from 'node:fs';
import { isDeepStrictEqual } from 'node:util';
import { PulsarClient, type PulsarConnection } from '@daybook/broker/internal';
import { decodeMessage, encodeMessage, joinBatch, type MessageMetadata, type PulsarFrame, type StoredMessage } from '@daybook/proto';
import { RealClock } from '@daybook/runtime/real';
import { type Server, startDaybook, startPulsar } from '../bench/servers.ts';
import { until } from '../cluster/processes.ts';

type Message = Partial<MessageMetadata> & { readonly payload: Buffer };

const waitMaxMs = 60_000;
const topics = 'persistent/geo/shop';
const texts = (prefix: string, count: number): Message[] =>
  Array.from({ length: count }, (_, index) => ({ payload: Buffer.from(`${prefix}${index}`) }));
const textsOf = (messages: readonly { payload: Buffer }[]): string => messages.map(({ payload }) => payload.toString()).join();

async function admin<T>({ httpUrl }: Server, method: string, path: string, body?: unknown): Promise<T> {
  const headers = { 'content-type': 'application/json' };
  const response = await fetch(`${httpUrl}/admin/v2/${path}`, {
    method,
    headers,
    body: JSON.stringify(body),
    signal: AbortSignal.timeout(waitMaxMs),
  });
  const text = await response.text();
  assert.ok(response.ok, `${method} ${path}: ${response.status} ${text}`);
  return JSON.parse(text || 'null') as T;
}

/** Runs `use` with the id of a new producer or consumer, and the frames that it gets. */
async function attached<T>(
  { serviceUrl }: Server,
  topic: string,
  use: (connection: PulsarConnection, id: bigint, frames: readonly PulsarFrame[]) => Promise<T>,
): Promise<T> {
  const access = { brokerUrls: [serviceUrl], restUrls: [], tls: { rejectUnauthorized: true }, token: undefined, listenerName: undefined };
  const client = new PulsarClient('test', { clock: new RealClock(), clientVersion: 'test', frameBytesMax: 6 << 20, access: async () => access });
  try {
    const connection = await client.connectionFor(topic);
    const frames: PulsarFrame[] = [];
    return await use(connection, connection.attach({ frame: (frame) => frames.push(frame), closed: () => {} }), frames);
  } finally {
    client.close();
  }
}

/** By default all with one sequence id, which the older form of deduplication would take for duplicates. */
function publish(local: string, messages: readonly Message[], server = daybook): Promise<void> {
  const topic = `persistent://geo/shop/${local}`;
  return attached(server, topic, async (connection, producerId, frames) => {
    await connection.request('PRODUCER', { topic, producerId });
    const common = { producerName: 'p', sequenceId: 0n, properties: [], replicateTo: [], encryptionKeys: [], compactedBatchIndexes: [] };
    for (const { payload, ...own } of messages) {
      const metadata = { ...common, publishTimeMs: Date.now(), ...own };
      connection.send('SEND', { producerId, sequenceId: metadata.sequenceId }, encodeMessage({ metadata, payload }));
    }
    await until('the receipts', waitMaxMs, () => frames.filter(({ type }) => type === 'SEND_RECEIPT').length === messages.length);
  });
}

async function reaches(local: string, code: string): Promise<void> {
  let reason: { code: string } | undefined;
  const isReached = async (): Promise<boolean> => {
    const { replication } = await admin<{ replication?: { b: { reasons: [{ code: string }] } } }>(daybook, 'GET', `${topics}/${local}/explain`);
    reason = replication?.b.reasons[0];
    return reason?.code === code;
  };
  await until(code, waitMaxMs, isReached).catch(() => assert.fail(`${code} expected: ${JSON.stringify(reason)}`));
}

/** Everything that Pulsar has, once Daybook has nothing more to send. */
async function replicated(local: string): Promise<StoredMessage[]> {
  await reaches(local, 'caught-up');
  return storedIn(pulsar, local);
}

/** Waits until Pulsar's replicator is connected and has nothing more to send. */
async function pulsarHasSent(local: string): Promise<void> {
  await until("Pulsar's replicator has caught up", waitMaxMs, async () => {
    type Stats = { replication: { a?: { connected: boolean; replicationBacklog: number } } };
    const { a } = (await admin<Stats>(pulsar, 'GET', `${topics}/${local}/stats`)).replication;
    return a?.connected === true && a.replicationBacklog === 0;
  });
}

async function storedIn(server: Server, local: string): Promise<StoredMessage[]> {
  const { numberOfEntries } = await admin<{ numberOfEntries: number }>(server, 'GET', `${topics}/${local}/internalStats`);
  const topic = `persistent://geo/shop/${local}`;
  return attached(server, topic, async (connection, consumerId, frames) => {
    const reader = { subscription: `reader-${Date.now()}`, subType: 'Exclusive', durable: false, initialPosition: 'Earliest' } as const;
    await connection.request('SUBSCRIBE', { topic, consumerId, ...reader });
    connection.send('FLOW', { consumerId, messagePermits: 1_000_000 });
    await until('the messages', waitMaxMs, () => frames.length >= numberOfEntries);
    return frames.map(({ payload }) => decodeMessage(payload));
  });
}

type Backlogs = { subscriptions: Record<string, { msgBacklog: number } | undefined> };

/** The first entries of subscription `s` that are not acknowledged, as one text. */
async function peeked({ httpUrl }: Server, local: string): Promise<string> {
  const peek = (number: number): Promise<Response> =>
    fetch(`${httpUrl}/admin/v2/${topics}/${local}/subscription/s/position/${number}`, { signal: AbortSignal.timeout(waitMaxMs) });
  return (await Promise.all(Array.from({ length: 20 }, async (_, index) => (await peek(index + 1)).text()))).join();
}

const checks: Record<string, () => Promise<void>> = {
  async 'batches, chunks and delayed messages arrive unchanged, on their partition'() {
    await admin(daybook, 'PUT', `${topics}/parts/partitions`, 1);
    await admin(daybook, 'POST', `${topics}/parts/partitions`, 2);
    const batch = joinBatch(texts('batched', 3).map(({ payload }) => ({ metadata: { properties: [], payloadBytes: payload.length }, payload })));
    const chunk = { payload: Buffer.alloc(3_000_000, 7), uuid: 'u', chunksCount: 2, totalChunkBytes: 6_000_000 };
    const sent: Message[] = [
      { payload: Buffer.from(batch), messagesInBatch: 3 },
      { ...chunk, chunkId: 0 },
      { ...chunk, chunkId: 1 },
      { payload: Buffer.from('later'), deliverAtMs: Date.now() + 3_600_000, partitionKey: 'key' },
    ];
    await publish('parts-partition-1', [...sent, { payload: Buffer.from('local'), replicateTo: ['__local__'] }]);
    const received = await replicated('parts-partition-1');
    assert.equal(received.length, sent.length);
    for (const [index, { payload, ...own }] of sent.entries()) {
      const { metadata, payload: arrived } = received[index] as StoredMessage;
      assert.ok(arrived.equals(payload));
      assert.deepEqual({ ...metadata, ...own, replicatedFrom: 'a' }, metadata);
    }
  },

  async 'an incompatible schema pauses, and then gets the version number that it has in Pulsar'() {
    const upload = (server: Server, type: string): Promise<unknown> =>
      admin(server, 'POST', 'schemas/geo/shop/typed/schema', { type, schema: '', properties: {} });
    await upload(pulsar, 'INT32');
    await upload(daybook, 'STRING');
    await publish('typed', [{ payload: Buffer.from('text'), schemaVersion: Buffer.alloc(8) }]);
    await reaches('typed', 'schema-refused');
    await admin(pulsar, 'PUT', 'namespaces/geo/shop/schemaCompatibilityStrategy', 'ALWAYS_COMPATIBLE');
    assert.equal((await replicated('typed'))[0]?.metadata.schemaVersion?.at(-1), 1);
  },

  async 'schema versions reach Pulsar oldest first, whichever is used first'() {
    for (const server of [daybook, pulsar]) await admin(server, 'PUT', 'namespaces/geo/shop/schemaCompatibilityStrategy', 'BACKWARD');
    for (const names of [['x', 'y', 'z'], ['x', 'y'], ['x']]) {
      const schema = JSON.stringify({ type: 'record', name: 'Order', fields: names.map((name) => ({ name, type: 'int' })) });
      await admin(daybook, 'POST', 'schemas/geo/shop/evolved/schema', { type: 'AVRO', schema, properties: {} });
    }
    const versions = [1, 2, 0];
    await publish(
      'evolved',
      versions.map((version) => ({ payload: Buffer.from('x'), schemaVersion: Buffer.alloc(8).fill(version, 7) })),
    );
    assert.deepEqual(
      (await replicated('evolved')).map(({ metadata }) => metadata.schemaVersion?.at(-1)),
      versions,
    );
  },

  async 'kill -9 of the source stores no duplicate, and a source that was rolled back loses nothing'() {
    const first = texts('first', 3000);
    const second = texts('second', 5);
    const third = texts('third', 10);
    const copy = `${daybook.folder}-copy`;
    const restart = async (meanwhile: () => void): Promise<void> => {
      await daybook.process.kill9();
      meanwhile();
      await daybook.launch();
    };
    await publish('orders', first);
    await restart(() => {});
    await reaches('orders', 'caught-up');
    await admin(daybook, 'PUT', `${topics}/orders/unload`);
    try {
      await restart(() => cpSync(daybook.folder, copy, { recursive: true, filter: (path) => !statSync(path).isSocket() }));
      for (const message of second) await publish('orders', [message]).then(() => admin(daybook, 'PUT', `${topics}/orders/unload`));
      assert.equal(textsOf(await replicated('orders')), textsOf([...first, ...second]));
      await restart(() => {
        rmSync(daybook.folder, { recursive: true });
        cpSync(copy, daybook.folder, { recursive: true });
      });
    } finally {
      rmSync(copy, { recursive: true, force: true });
    }
    await publish('orders', third);
    assert.equal(textsOf(await replicated('orders')), textsOf([...first, ...second, ...third]));
    const stats = await admin<{ publishers: unknown[] }>(pulsar, 'GET', `${topics}/orders/stats`);
    assert.deepEqual(stats.publishers, []);
  },

  async 'Pulsar replicates back: it creates partitions, and kill -9 of the receiver stores no duplicate'() {
    await admin(pulsar, 'PUT', 'clusters/a', { serviceUrl: daybook.httpUrl, brokerServiceUrl: daybook.serviceUrl });
    await admin(pulsar, 'POST', 'tenants/geo', { adminRoles: [], allowedClusters: ['a', 'b'] });
    await admin(pulsar, 'POST', 'namespaces/geo/shop/replication', ['a', 'b']);
    await admin(pulsar, 'PUT', `${topics}/back/partitions`, 1);
    const local = 'back-partition-0';
    await pulsarHasSent(local);
    const sent = texts('back', 10_000).map((message, index) => ({ ...message, sequenceId: BigInt(index) }));
    const publishing = publish(local, sent, pulsar);
    await until('some have arrived', waitMaxMs, async () => {
      const { replication } = await admin<{ replication: { b?: { msgInCount: number } } }>(daybook, 'GET', `${topics}/${local}/stats`);
      return Number(replication.b?.msgInCount) > 0;
    });
    await daybook.process.kill9();
    await Promise.all([daybook.launch(), publishing]);
    await pulsarHasSent(local);
    assert.equal(textsOf(await storedIn(daybook, local)), textsOf(sent));
    assert.equal((await replicated(local)).length, sent.length, 'nothing returns');
  },

  async 'a replicated subscription follows its consumer, from Daybook to Pulsar and from Pulsar to Daybook'() {
    for (const [local, active, standby] of [
      ['led-by-daybook', daybook, pulsar],
      ['led-by-pulsar', pulsar, daybook],
    ] as const) {
      const topic = `persistent://geo/shop/${local}`;
      const subscribe = (connection: PulsarConnection, consumerId: bigint) =>
        connection
          .request('SUBSCRIBE', { topic, consumerId, subscription: 's', subType: 'Exclusive', replicateSubscriptionState: true })
          .then(() => connection.send('FLOW', { consumerId, messagePermits: 1000 }));
      for (const server of [standby, active]) await admin(server, 'PUT', `${topics}/${local}/subscription/other`);
      await attached(active, topic, async (connection, consumerId, frames) => {
        await subscribe(connection, consumerId);
        await publish(local, texts('consumed', 5));
        await until('the messages', waitMaxMs, () => frames.length === 5);
        const messageId = frames.flatMap(({ type, command }) => (type === 'MESSAGE' ? [command.messageId] : []));
        connection.send('ACK', { consumerId, ackType: 'Individual', messageId });
        await until('the standby has followed', waitMaxMs, async () => {
          const { s, other } = (await admin<Backlogs>(standby, 'GET', `${topics}/${local}/stats?getPreciseBacklog=true`)).subscriptions;
          // Pulsar counts markers in both backlogs.
          return (
            s !== undefined && other !== undefined && other.msgBacklog - s.msgBacklog >= 5 && !(await peeked(standby, local)).includes('consumed')
          );
        });
      });
      await publish(local, texts('left', 3));
      const received = await attached(standby, topic, async (connection, consumerId, frames) => {
        await subscribe(connection, consumerId);
        await until('the rest', waitMaxMs, () => frames.length >= 3);
        return frames.map(({ payload }) => decodeMessage(payload));
      });
      assert.equal(textsOf(received), textsOf(texts('left', 3)));
    }
  },

  async 'global policies cross both ways'() {
    const path = (policy: string): string => `${topics}/back/${policy}?isGlobal=true`;
    const arrives = (server: Server, policy: string, value: unknown): Promise<unknown> =>
      until(`${policy} in ${server.name}`, waitMaxMs, async () => isDeepStrictEqual(await admin(server, 'GET', path(policy)), value));
    const retention = { retentionTimeInMinutes: -1, retentionSizeInMB: -1 };
    await admin(daybook, 'POST', path('messageTTL'), 86_400);
    await arrives(pulsar, 'messageTTL', 86_400);
    await admin(pulsar, 'POST', path('retention'), retention);
    await arrives(daybook, 'retention', retention);
    await admin(pulsar, 'DELETE', path('messageTTL'));
    await arrives(daybook, 'messageTTL', null);
  },
};

// Child processes are stopped on exit, which a signal would bypass.
for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => process.exit(1));

const [daybook, pulsar] = await Promise.all([startDaybook(['clusterName=a']), startPulsar(['clusterName=b', 'brokerDeduplicationEnabled=true'])]);
let failedCount = 0;
try {
  await admin(daybook, 'PUT', 'clusters/b', { serviceUrl: pulsar.httpUrl, brokerServiceUrl: pulsar.serviceUrl });
  for (const [server, allowedClusters] of [
    [pulsar, ['b']],
    [daybook, ['a', 'b']],
  ] as const) {
    await admin(server, 'PUT', 'tenants/geo', { adminRoles: [], allowedClusters });
    await admin(server, 'PUT', 'namespaces/geo/shop', { replication_clusters: allowedClusters });
    await admin(server, 'POST', 'namespaces/geo/shop/retention', { retentionTimeInMinutes: -1, retentionSizeInMB: -1 });
  }
  for (const [name, check] of Object.entries(checks)) {
    const startMs = performance.now();
    try {
      await check();
      console.log(`PASS ${name} (${Math.round(performance.now() - startMs)} ms)`);
    } catch (error) {
      failedCount++;
      console.log(`FAIL ${name}: ${(error as Error).message.slice(-2000)}`);
    }
  }
} finally {
  await Promise.all([daybook.stop(), pulsar.stop()]);
}
console.log(`${Object.keys(checks).length - failedCount} passed, ${failedCount} failed`);
process.exitCode = failedCount === 0 ? 0 : 1;
