import assert from 'node:assert/strict';
import { inspect } from 'node:util';
import { type ObjectStore, openObjectStore, type S3Options } from '@daybook/broker/objects';
import { objectStoreConformance } from '@daybook/broker/testing';
import { forEachOf } from '@daybook/runtime';
import type { S3Cases } from './s3-server.js';

export async function withStore(options: S3Options, use: (store: ObjectStore) => Promise<void>): Promise<void> {
  const store = await openObjectStore(options);
  await use(store).finally(() => store.close());
}

export const driverCases: S3Cases = {
  ...Object.fromEntries(Object.entries(objectStoreConformance).map(([name, run]) => [name, (bucket: S3Options) => withStore(bucket, run)])),
  'a listing of more than one page is complete': (bucket) =>
    withStore({ ...bucket, pageSize: 3 }, async (store) => {
      const keys = new Set(Array.from({ length: 10 }, (_, index) => `k${index}`));
      await forEachOf(keys, 8, (key) => store.put(key, []));
      for await (const { key } of store.list('')) assert.ok(keys.delete(key));
      assert.equal(keys.size, 0);
    }),
  'a missing bucket is not reported as a missing object': (bucket) =>
    withStore({ ...bucket, bucket: 'missing' }, (store) => assert.rejects(store.get('a'), { code: 'OBJECT_STORE_FAILED', message: /NoSuchBucket/ })),
  'wrong credentials are reported but not shown': (bucket) =>
    withStore({ ...bucket, credentials: { accessKeyId: 'wrong-id', secretAccessKey: 'wrong-secret' } }, async (store) => {
      const shown = inspect(await store.get('a').catch((error: Error) => error), { depth: 9 });
      assert.match(shown, /InvalidAccessKeyId/);
      assert.doesNotMatch(shown, /wrong-/);
    }),
  'a server that does not respond times out': (bucket, server) =>
    withStore({ ...bucket, requestTimeoutMs: 200 }, async (store) => {
      server.process.pause();
      await assert.rejects(store.get('a'), /no response within 200 ms/).finally(() => server.process.resume());
    }),
};
