import assert from 'node:assert/strict';
import type { S3Options } from '@daybook/broker/objects';
import { daybook, loseCluster, withStandalone } from '../chaos/lose-cluster.ts';
import { withStore } from './driver-cases.ts';
import type { S3Cases } from './s3-server.ts';
import { TieredBroker } from './tiered-broker.ts';

const locationOf = ({ bucket, endpoint }: S3Options): string[] => [`s3://${bucket}/daybook/`, '--s3-endpoint', String(endpoint)];

export const backupCases: S3Cases = {
  'a destroyed cluster is restored into a standalone, and that into a new cluster': (bucket) =>
    loseCluster(locationOf(bucket), { isRoundTrip: true }),

  async 'offloaded messages are restored without their tier, and a missing object is refused'(bucket, server) {
    const location = locationOf(bucket);
    const texts = [...'abcdefghij'].map((letter) => letter.repeat(1024 * 1024));
    await TieredBroker.use(await server.createBucket(`${bucket.bucket}-tier`), async (broker) => {
      await broker.call('PUT', 'a/subscription/s');
      await broker.client.producer('a').sendAll(texts);
      await broker.offload('a');
      await broker.restart();
      await daybook('backup', ...location, '--url', broker.url);
      assert.match(await daybook('backup', ...location, '--url', broker.url, '--keep', '1'), /\(0 B copied\)\. Deleted 1 older backup/);
    });
    await withStandalone(async (url, client) => {
      await daybook('restore', ...location, '--url', url);
      const consumer = client.consumer('a', 's');
      for (const text of texts) assert.ok((await consumer.receive({ timeoutMs: 30_000 }))?.text === text);
    });
    await withStore(bucket, async (store) => {
      for await (const { key } of store.list('daybook/data/')) await store.delete(key);
    });
    await assert.rejects(daybook('restore', ...location, '--check'), /nothing was written: the object .* is missing/);
  },
};
