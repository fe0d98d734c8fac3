import assert from 'node:assert/strict';
import { type ObjectStore, purgeObject } from '../object-store.ts';

/** More than one part of a multipart upload. */
const large = (): Buffer => Buffer.alloc(9 * 1024 * 1024, 'a prime length...');

async function keysOf(items: AsyncIterable<{ key: string }>): Promise<string[]> {
  const keys: string[] = [];
  for await (const { key } of items) keys.push(key);
  return keys.sort();
}

async function assertNoTrace(store: ObjectStore, key: string): Promise<void> {
  await assert.rejects(store.get(key), { code: 'OBJECT_NOT_FOUND' });
  assert.deepEqual(await keysOf(store.unfinishedUploads(key)), []);
}

/** What every driver must do. The cases can share a store. */
export const objectStoreConformance: Readonly<Record<string, (store: ObjectStore) => Promise<void>>> = {
  async 'put, replace, read ranges, delete twice'(store) {
    const key = 'plain/ü %2F+=&.x';
    await store.put(key, []);
    assert.equal((await store.get(key)).length, 0);
    await store.put(key, [Buffer.from('01234'), Buffer.from('56789')]);
    const read = async (offset: number): Promise<string> => String(await store.get(key, { offset, bytes: 4 }));
    assert.deepEqual(await Promise.all([0, 3, 8, 10, 99].map(read)), ['0123', '3456', '89', '', '']);
    assert.deepEqual(await keysOf(store.list('plain/')), [key]);
    await store.delete(key);
    await store.delete(key);
    await assertNoTrace(store, key);
  },
  async 'an object of several parts comes back whole'(store) {
    const chunks = [Buffer.from('first'), large(), large()];
    await store.put('large', chunks);
    assert.ok((await store.get('large')).equals(Buffer.concat(chunks)));
    assert.deepEqual(await keysOf(store.unfinishedUploads('large')), []);
  },
  async 'list matches any prefix and gives sizes'(store) {
    for (const key of ['list/a/1', 'list/a/b/2', 'list/ab', 'list/c']) await store.put(key, [Buffer.from(key)]);
    assert.deepEqual(await keysOf(store.list('list/a')), ['list/a/1', 'list/a/b/2', 'list/ab']);
    assert.deepEqual(await keysOf(store.list('list/a/')), ['list/a/1', 'list/a/b/2']);
    assert.deepEqual(await keysOf(store.list('none/')), []);
    for await (const { key, bytes } of store.list('list/')) assert.equal(bytes, key.length);
  },
  async 'a failing source or a cancellation leaves nothing'(store) {
    const stop = new AbortController();
    function* chunks(midway: () => void): Generator<Buffer> {
      yield large();
      midway();
      yield large();
    }
    await assert.rejects(
      store.put(
        'failed',
        chunks(() => assert.fail('the source broke')),
      ),
      { message: 'the source broke' },
    );
    await assert.rejects(
      store.put(
        'failed',
        chunks(() => stop.abort()),
        stop.signal,
      ),
      { code: 'OBJECT_STORE_FAILED' },
    );
    await assertNoTrace(store, 'failed');
  },
  async 'an unfinished upload is listed only as such, and cannot complete once aborted'(store) {
    const key = 'unfinished/one';
    async function* chunks(): AsyncGenerator<Buffer> {
      yield large();
      assert.deepEqual(await keysOf(store.list('unfinished/')), []);
      assert.deepEqual(await keysOf(store.unfinishedUploads(key)), [key]);
      await purgeObject(store, key);
    }
    await assert.rejects(store.put(key, chunks()), { code: 'OBJECT_STORE_FAILED' });
    await assertNoTrace(store, key);
  },
  async 'invalid keys are rejected'(store) {
    for (const key of ['', '/a', 'a//b', 'a/../b', 'a/', '.a']) {
      for (const call of [() => store.put(key, []), () => store.get(key), () => store.delete(key)])
        await assert.rejects(call, { code: 'OBJECT_KEY_INVALID' });
    }
  },
};
