import { FolderStore } from './folder-store.ts';
import type { ObjectStore } from './object-store.ts';
import type { S3Options } from './s3-store.ts';

export type ObjectStoreOptions = { readonly folder: string } | S3Options;

/** Makes no request. The S3 library is loaded only for a bucket. */
export async function openObjectStore(options: ObjectStoreOptions): Promise<ObjectStore> {
  if ('folder' in options) return new FolderStore(options.folder);
  const { S3Store } = await import('./s3-store.ts');
  return new S3Store(options);
}
