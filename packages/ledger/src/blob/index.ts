export type * from './blob-api.ts';
export type { BlobLabels } from './blob-format.ts';
export { type BlobStoreDependencies, createBlobStore } from './blob-store.ts';
