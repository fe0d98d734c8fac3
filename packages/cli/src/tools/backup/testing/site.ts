import { setTimeout as sleep } from 'node:timers/promises';
import { deflateSync } from 'node:zlib';
import type { BrokerConfig, Topic } from '@daybook/broker';
import { frontEndUnderTest, TestCluster, type UnderTestOptions } from '@daybook/broker/front-end/testing';
import { Client, type Message } from '@daybook/client';
import { LedgerIds } from '@daybook/metadata';
import { encodeMessage, joinBatch, type MessageMetadata, parseTopicName } from '@daybook/proto';
import { RealClock } from '@daybook/runtime/real';
import { BrokerCalls } from '../broker-calls.ts';
import type { Progress } from '../progress.ts';

export const topics = 'persistent/public/default';
export const namespace = 'namespaces/public/default';
export const silent: Progress = { tell: () => {}, warn: () => {} };

export async function until(isDone: () => Promise<boolean>): Promise<void> {
  for (const endMs = Date.now() + 20_000; !(await isDone()); await sleep(10)) if (Date.now() > endMs) throw new Error(`timed out: ${isDone}`);
}

/** The next `count` messages, and any that follow immediately. */
export async function take<M extends Message>(
  count: number,
  from: { receive(options: { timeoutMs: number }): Promise<M | undefined> },
): Promise<M[]> {
  const messages: M[] = [];
  for (;;) {
    const message = await from.receive({ timeoutMs: messages.length < count ? 10_000 : 50 });
    if (message === undefined) return messages;
    messages.push(message);
  }
}

export function entry(payload: string | Buffer, metadata: Partial<MessageMetadata> = {}): Buffer {
  const lists = { properties: [], replicateTo: [], encryptionKeys: [], compactedBatchIndexes: [] };
  return encodeMessage({
    payload: Buffer.from(payload),
    metadata: { producerName: 'p', sequenceId: 0n, publishTimeMs: 1000, ...lists, ...metadata },
  });
}

/** A compressed batch of `key=value` or `value` messages. */
export function batch(...messages: string[]): Buffer {
  const parts = messages.map((text) => text.split('=').reverse());
  const plain = joinBatch(
    parts.map(([value = '', key]) => ({ payload: Buffer.from(value), metadata: { properties: [], ...(key && { partitionKey: key }) } })),
  );
  return entry(deflateSync(plain), { messagesInBatch: messages.length, compression: 'ZLIB', uncompressedBytes: plain.length });
}

/** Lets a test act before each request, or make it fail. */
class InterceptedCalls extends BrokerCalls {
  before: (path: string) => unknown = () => {};

  override async bytes(method: string, path: string, body?: unknown): Promise<Buffer> {
    await this.before(path);
    return super.bytes(method, path, body);
  }

  /** Runs `act` before the `number`th request that matches. */
  at(pattern: RegExp, act: () => unknown, number = 1): void {
    let count = 0;
    this.before = (path) => pattern.test(path) && ++count === number && act();
  }
}

/** Takes its ledger ids from the metadata, where a restore advances them. */
function clusterWithStoredIds(t: { teardown(end: () => unknown): void }): TestCluster {
  const cluster = new TestCluster();
  const store = cluster.tree.openSession({ clock: new RealClock() });
  t.teardown(() => store.close());
  const ids = new LedgerIds(store);
  const connect = cluster.bookies.connect.bind(cluster.bookies);
  cluster.bookies.connect = (options) => {
    const connection = connect(options);
    connection.records.nextLedgerId = () => ids.next();
    return connection;
  };
  return cluster;
}

/** A cluster of two brokers in memory. */
export async function site(
  t: { teardown(end: () => unknown): void },
  settings: Partial<BrokerConfig> = {},
  token?: string,
  options: UnderTestOptions = {},
) {
  // Without a retention, tests can trim what they have consumed.
  const config = { defaultRetentionTimeInMinutes: 0, defaultRetentionSizeInMB: 0, ...settings };
  const first = await frontEndUnderTest(t, { ...options, config, cluster: clusterWithStoredIds(t) });
  const second = await frontEndUnderTest(t, { ...options, config, cluster: first.cluster });
  const connection = { url: `http://${first.base}`, ...(token && { token }) };
  const client = new Client(connection);
  t.teardown(() => client.close({ timeoutMs: 100 }));
  const load = async (topic: string): Promise<Topic> => {
    const name = parseTopicName(topic);
    return ((await first.broker.owner(name)).isSelf ? first : second).broker.topics.load(name, { create: true });
  };
  const texts = async (count: number, from: Parameters<typeof take>[1] & { close(): Promise<unknown> }): Promise<string[]> =>
    (await take(count, from).finally(() => from.close())).map(({ text }) => text);
  return {
    ...connection,
    client,
    load,
    admin: client.admin,
    broker: first.broker,
    frontEnd: first.frontEnd,
    calls: new InterceptedCalls({ ...connection, retryFor: 10 }),
    read: (count: number, topic: string, isCompacted = false) => texts(count, client.reader(topic, { startAfter: 'earliest', isCompacted })),
    backlog: (count: number, topic: string, subscription: string) => texts(count, client.consumer(topic, subscription, { type: 'Shared' })),
    async publish(topic: string, entries: readonly Buffer[]): Promise<void> {
      let storedCount = 0;
      const session = { published: (_: unknown, count: number) => (storedCount += count), publishFailed: () => {}, ended: () => {} };
      const producer = await (await load(topic)).addProducer(
        { caller: { role: undefined, address: '' }, producerName: undefined, initialSequenceId: undefined },
        session,
      );
      for (const one of entries) producer.publish(one);
      await until(async () => storedCount === entries.length);
      producer.close();
    },
    async stored(topic: string): Promise<Buffer[]> {
      const loaded = await load(topic);
      const numbers = Array.from({ length: loaded.internalStats().log.numberOfEntries }, (_, index) => index + 1);
      return Promise.all(numbers.map(async (number) => (await loaded.storage.examine('earliest', number))?.entry.payload as Buffer));
    },
    /** Moves the topic to the other broker, which closes its ledger, and trims it there. */
    async moveAndTrim(topic: string): Promise<void> {
      const name = parseTopicName(topic);
      const { base } = (await first.broker.owner(name)).isSelf ? second : first;
      await client.admin.call('PUT', `/admin/v2/${namespace}/${first.broker.topics.bundleOf(name)}/unload?destinationBroker=${base}`);
      await client.admin.call('POST', `/admin/v2/${topics}/${topic}/trim`);
    },
  };
}

/** Publishes in a transaction that stays open until the returned function commits or aborts it. */
export function openTransaction(client: Client, topic: string, text: string): Promise<(isCommitted: boolean) => Promise<void>> {
  return new Promise((opened, failed) => {
    const ended: Promise<void> = client.transaction(async (transaction) => {
      await transaction.send(client.producer(topic), text);
      await new Promise<void>((commit, abort) =>
        opened((isCommitted) => {
          (isCommitted ? commit : abort)();
          return isCommitted ? ended : ended.catch(() => {});
        }),
      );
    });
    ended.catch(failed);
  });
}

/** One entry of each kind that the broker treats specially. */
export const variedEntries: readonly Buffer[] = [
  entry('plain \u001b ü\n', { partitionKey: 'k', eventTimeMs: 5, sequenceId: 2n ** 63n + 1n, properties: [{ key: '__proto__', value: 'x' }] }),
  entry(Buffer.from([255, 0]), { orderingKey: Buffer.from([1]), properties: ['1', '2'].map((value) => ({ key: 'twice', value })) }),
  entry('', { isNullValue: true, schemaVersion: Buffer.alloc(0) }),
  entry('delayed', { deliverAtMs: 2 ** 43 }),
  ...[0, 1].map((chunkId) => entry(`chunk${chunkId}`, { uuid: 'u', chunkId, chunksCount: 2, totalChunkBytes: 12, uncompressedBytes: 12 })),
  entry('sealed', {
    messagesInBatch: 3,
    compression: 'LZ4',
    uncompressedBytes: 99,
    encryptionParameter: Buffer.from('iv'),
    encryptionKeys: [{ key: 'rsa', value: Buffer.from('key'), metadata: [{ key: 'v', value: '1' }] }],
  }),
  batch('a=1', '2'),
];
