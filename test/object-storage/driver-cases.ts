import assert from 'node:assert/strict';
import { inspect } from 'node:util';
import { S3 } from '@aws-sdk/client-s3';
import { type ObjectStore, openObjectStore, type S3Options } from '@daybook/broker/objects';
import { objectStoreConformance } from '@daybook/broker/testing';
import { forEachOf } from '@daybook/runtime';
import type { S3Cases } from './s3-server.ts';

export async function withStore(options: S3Options, use: (store: ObjectStore) => Promise<void>): Promise<void> {
  const store = await openObjectStore(options);
  await use(store).finally(() => store.close());
}

async function withClient(
  { bucket, endpoint = '', region = '', credentials }: S3Options,
  use: (client: S3, bucket: string) => Promise<void>,
): Promise<void> {
  const client = new S3({ endpoint, region, forcePathStyle: true, ...(credentials && { credentials: { ...credentials } }) });
  await use(client, bucket).finally(() => client.destroy());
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
  'deleting in a versioned bucket frees all versions of that key': (bucket) =>
    withClient(bucket, async (client, Bucket) => {
      await client.putBucketVersioning({ Bucket, VersioningConfiguration: { Status: 'Enabled' } });
      await withStore(bucket, async (store) => {
        for (const key of ['a', 'a', 'ab', 'hidden']) await store.put(key, [Buffer.from(key)]);
        // As after a crash between the two steps of a deletion.
        await client.deleteObject({ Bucket, Key: 'hidden' });
        for (const key of ['a', 'hidden', 'never']) await store.delete(key);
        await store.put('earlier', [Buffer.from('earlier')]);
        await client.deleteObject({ Bucket, Key: 'earlier' });
        assert.equal(await store.eraseVersions?.('', () => true), undefined);
      });
      const { Versions = [], DeleteMarkers = [] } = await client.listObjectVersions({ Bucket });
      assert.deepEqual(
        [...Versions, ...DeleteMarkers].map(({ Key }) => Key),
        ['ab'],
      );
    }),
  'a bucket with Object Lock passes the same cases, and keeps what is locked': (options) =>
    withClient(options, async (client, name) => {
      const Bucket = `${name}-locked`;
      await client.createBucket({ Bucket, ObjectLockEnabledForBucket: true });
      const Rule = { DefaultRetention: { Mode: 'GOVERNANCE', Days: 1 } } as const;
      await client.putObjectLockConfiguration({ Bucket, ObjectLockConfiguration: { ObjectLockEnabled: 'Enabled', Rule } });
      await withStore({ ...options, bucket: Bucket, skipsPartHashes: true }, async (store) => {
        for (const run of Object.values(objectStoreConformance)) await run(store);
        assert.match(String(await store.eraseVersions?.('plain/', () => true)), /refuses to delete a version/);
      });
      assert.equal((await client.listObjectVersions({ Bucket, Prefix: 'plain/' })).Versions?.length, 2);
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
