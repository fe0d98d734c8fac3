import assert from 'node:assert/strict';
import { type ObjectStore, type ObjectStoreOptions, openObjectStore } from '@daybook/broker/objects';
import { pause, until } from '../cluster/processes.ts';
import { withStore } from './driver-cases.ts';
import type { S3Cases } from './s3-server.ts';
import { TieredBroker, waitMs } from './tiered-broker.ts';

interface Source {
  receive(options: { timeoutMs: number }): Promise<{ text: string } | undefined>;
  close(): Promise<unknown>;
}

async function take(source: Source, count: number): Promise<string[]> {
  const texts: string[] = [];
  while (texts.length < count)
    texts.push((await source.receive({ timeoutMs: waitMs }))?.text ?? assert.fail(`only ${texts.length} messages arrived`));
  await source.close();
  return texts;
}

/** Without the target's marker. */
async function keysOf(items: AsyncIterable<{ key: string }>): Promise<string[]> {
  const keys: string[] = [];
  for await (const { key } of items) if (!key.startsWith('ledgers/target-')) keys.push(key);
  return keys;
}

async function withBroker(to: ObjectStoreOptions, run: (broker: TieredBroker, store: ObjectStore) => Promise<void>): Promise<void> {
  const store = await openObjectStore(to);
  await TieredBroker.use(to, (broker) => run(broker, store)).finally(() => store.close());
}

/** Expects four intact objects, and leaves them so. */
async function checkScan({ client: { admin } }: TieredBroker, store: ObjectStore): Promise<void> {
  const scan = async (namespace: string): Promise<unknown[]> => {
    const path = `/admin/v2/namespaces/${namespace}/scanOffloadedLedgers`;
    const { objects, ...counts } = (await admin.call('GET', path)) as { objects: { status: string; name: string }[] };
    return [counts, objects.flatMap(({ status, name }) => (status === 'OK' ? [] : `${status} ${name}`)).sort()];
  };
  await admin.call('PUT', '/admin/v2/namespaces/public/def');
  assert.deepEqual(await scan('public/default'), [{ total: 4, errors: 0, unknown: 0 }, []]);
  assert.deepEqual(await scan('public/def'), [{ total: 0, errors: 0, unknown: 0 }, []]);
  const [key = ''] = await keysOf(store.list(''));
  const content = await store.get(key);
  await store.put('ledgers/9-stray', [content]);
  await store.delete(key);
  assert.deepEqual(await scan('public/default'), [{ total: 5, errors: 1, unknown: 1 }, [`MISSING ${key}`, 'UNKNOWN ledgers/9-stray']]);
  await store.put(key, [content]);
  await store.delete('ledgers/9-stray');
}

/** Every way of reading works on offloaded partitions, batches and transactions after a restart. Deletion empties the store. */
export function offloadRoundTrip(to: ObjectStoreOptions): Promise<void> {
  return withBroker(to, async (broker, store) => {
    const { client } = broker;
    await broker.call('PUT', 'parts/partitions', 3);
    for (const topic of ['parts', 'plain']) await broker.call('PUT', `${topic}/subscription/s`, 'earliest');
    const parts = client.producer('parts');
    const plain = client.producer('plain');
    const many = Array.from({ length: 500 }, (_, index) => `m${index}`).sort();
    await Promise.all(many.map((text, index) => parts.send(text, { key: `k${index >> 5}` })));
    await plain.send('old', { key: 'a' });
    await pause(5);
    const middleMs = Date.now();
    await client.transaction((tx) => tx.send(plain, 'committed', { key: 'a' }));
    await assert.rejects(
      client.transaction((tx) => tx.send(plain, 'aborted', { key: 'a' }).then(() => assert.fail('abort'))),
      { message: 'abort' },
    );
    await plain.send('last', { key: 'b' });
    for (const topic of ['parts', 'plain']) await broker.offload(topic);
    assert.equal((await keysOf(store.list(''))).length, 4);
    await broker.restart();
    await checkScan(broker, store);

    assert.deepEqual((await take(client.consumer('parts', 's'), many.length)).sort(), many);
    assert.deepEqual(await take(client.reader('plain', { startAfter: 'earliest' }), 3), ['old', 'committed', 'last']);
    assert.match(await broker.admin('subscriptions', 'peek', 'plain', 's'), /old/);
    await broker.call('POST', `plain/subscription/s/resetcursor/${middleMs}`);
    assert.deepEqual(await take(client.consumer('plain', 's'), 2), ['committed', 'last']);
    await broker.call('PUT', 'plain/compaction');
    await until('compacted', waitMs, async () => (await broker.call<{ status: string }>('GET', 'plain/compaction')).status === 'SUCCESS');
    assert.deepEqual(await take(client.reader('plain', { startAfter: 'earliest', isCompacted: true }), 2), ['committed', 'last']);
    assert.match(await (await fetch(`${broker.url}/metrics`)).text(), /daybook_storage_tier_bytes\{.*tier="offloaded".*\} [1-9]/);

    await Promise.all([parts.close(), plain.close()]);
    for (const path of ['parts/partitions', 'plain']) await broker.call('DELETE', `${path}?force=true`);
    await until('the objects are deleted', waitMs, async () => (await keysOf(store.list(''))).length === 0);
  });
}

const large = Array.from({ length: 30 }, (_, index) => String(index).padEnd(1_000_000, '.'));

/** Returns the key of the multipart upload once it has begun. */
async function beginUpload(broker: TieredBroker, store: ObjectStore): Promise<string> {
  await broker.call('PUT', 'large/subscription/s', 'earliest');
  const producer = broker.client.producer('large');
  for (const text of large) await producer.send(text);
  await producer.close();
  await broker.call('PUT', 'large/offload?keepBytes=0', { ledgerId: Number.MAX_SAFE_INTEGER });
  let keys: string[] = [];
  await until('the upload has begun', waitMs, async () => {
    keys = await keysOf(store.unfinishedUploads(''));
    return keys.length > 0;
  });
  return keys[0] as string;
}

/** Replaces the target by an empty one. `accept` gets the location of the marker that the error names. */
export function swappedTarget(to: ObjectStoreOptions, accept: (marker: string) => Promise<unknown>): Promise<void> {
  return withBroker(to, async (broker, store) => {
    for (const topic of ['old', 'new']) {
      await broker.call('PUT', `${topic}/subscription/s`, 'earliest');
      await broker.client.producer(topic).send(topic);
    }
    await broker.offload('old');
    for await (const { key } of store.list('')) await store.delete(key);
    const refusal = await broker.admin('topics', 'offload', 'new');
    const marker = /not this cluster's offload target.* (\S+\/ledgers\/target-[\w-]+)/.exec(refusal)?.[1] ?? assert.fail(refusal);
    assert.deepEqual(await keysOf(store.list('')), []);
    await accept(marker);
    await broker.untilStatus('new', ({ bookieBytes }) => bookieBytes === 0);
    assert.deepEqual(await take(broker.client.consumer('new', 's'), 1), ['new']);
  });
}

export const offloadCases: S3Cases = {
  'an emptied bucket gets no ledgers until it is accepted': (bucket) =>
    swappedTarget(bucket, (marker) => withStore(bucket, (store) => store.put(marker.slice(store.location.length + 1), []))),
  'offloaded topics are read in every way, and deleted': offloadRoundTrip,
  'kill -9 during a multipart upload loses nothing and leaves nothing': (bucket) =>
    withBroker(bucket, async (broker, store) => {
      const key = await beginUpload(broker, store);
      await broker.restart();
      await broker.offload('large');
      assert.deepEqual(await keysOf(store.unfinishedUploads(key)), []);
      assert.equal((await keysOf(store.list(''))).length, 1);
      assert.ok((await take(broker.client.consumer('large', 's'), large.length)).every((text, index) => text === large[index]));
    }),
  'a frozen bucket blocks neither publishing nor deleting a topic, and the upload is removed afterwards': (bucket, server) =>
    withBroker(bucket, async (broker, store) => {
      const key = await beginUpload(broker, store);
      server.process.pause();
      try {
        const producer = broker.client.producer('large');
        await producer.send('meanwhile');
        await producer.close();
        await broker.call('DELETE', 'large?force=true');
      } finally {
        server.process.resume();
      }
      await until(
        'nothing is left',
        waitMs,
        async () => [...(await keysOf(store.unfinishedUploads(key))), ...(await keysOf(store.list('')))].length === 0,
      );
      assert.ok(!broker.process?.output.includes(bucket.credentials?.secretAccessKey ?? ''));
    }),
};
