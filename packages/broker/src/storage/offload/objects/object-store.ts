import { defineErrors } from '@daybook/runtime';

export const objectErrors = defineErrors('OBJECT', {
  NOT_FOUND: {
    retry: 'later',
    text: (key: string) => `the object ${key} is missing: mount or configure the right folder or bucket, or restore the object`,
  },
  CORRUPT: { retry: 'later', text: (key: string, detail: string) => `the object ${key} is corrupt (${detail}): restore it from a copy` },
  NEWER_FORMAT: {
    retry: 'never',
    text: (key: string, version: number) => `the object ${key} has format version ${version}: upgrade Daybook to read it`,
  },
  STORE_FAILED: { retry: 'later', text: (action: string, why: string) => `the object store could not ${action}: ${why}` },
  KEY_INVALID: { retry: 'never', text: (key: string) => `${key} is not a valid object key: no segment may be empty or start with a dot` },
});

export interface ByteRange {
  readonly offset: number;
  /** At least 1. */
  readonly bytes: number;
}

export interface ListedObject {
  readonly key: string;
  readonly bytes: number;
}

export interface UnfinishedUpload {
  readonly key: string;
  readonly id: string;
}

export type Chunks = AsyncIterable<Uint8Array> | Iterable<Uint8Array>;

/**
 * A bucket or a folder. Keys are segments joined by `/`, and no key may be a folder of another.
 * Every call can reject with `OBJECT_STORE_FAILED`, after which a write may or may not have taken effect.
 */
export interface ObjectStore {
  /** `s3://bucket` or an absolute path. Contains no secret. */
  readonly location: string;
  /** A folder may be an empty mount point that only looks like the store. */
  readonly isFolder?: boolean;
  /** Creates or replaces an object atomically and durably, in bounded memory. An error from `chunks` is rethrown unchanged. */
  put(key: string, chunks: Chunks, stop?: AbortSignal): Promise<void>;
  /** The whole object, or as much of the range as exists. Rejects with `OBJECT_NOT_FOUND`. */
  get(key: string, range?: ByteRange, stop?: AbortSignal): Promise<Buffer>;
  /** The objects whose keys start with `prefix`, in no particular order. */
  list(prefix: string, stop?: AbortSignal): AsyncIterable<ListedObject>;
  /** A missing object is not an error. */
  delete(key: string, stop?: AbortSignal): Promise<void>;
  /**
   * For a store that can keep versions: deletes those of the deleted objects whose keys start with `prefix` and pass `isUnwanted`.
   * Resolves with the reason if any stays, or may stay.
   */
  eraseVersions?(prefix: string, isUnwanted: (key: string) => boolean, stop?: AbortSignal): Promise<string | undefined>;
  /** Running or interrupted uploads. MinIO finds them only if `prefix` is the whole key, so record a key before uploading to it. */
  unfinishedUploads(prefix: string, stop?: AbortSignal): AsyncIterable<UnfinishedUpload>;
  /** Frees the upload's data and makes its `put` fail. A missing upload is not an error. */
  abortUpload(upload: UnfinishedUpload, stop?: AbortSignal): Promise<void>;
  close(): void;
}

export function checkKey(key: string): void {
  if (key.split('/').some((segment) => segment === '' || segment.startsWith('.'))) throw objectErrors.KEY_INVALID(JSON.stringify(key));
}

/** Removes an object and its unfinished uploads. The uploads go first, so that none can complete after the deletion. */
export async function purgeObject(store: ObjectStore, key: string, stop?: AbortSignal): Promise<void> {
  for await (const upload of store.unfinishedUploads(key, stop)) if (upload.key === key) await store.abortUpload(upload, stop);
  await store.delete(key, stop);
}
