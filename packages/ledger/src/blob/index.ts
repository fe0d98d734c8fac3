export type * from './blob-api.js';
export type { BlobLabels } from './blob-format.js';
export { type BlobStoreDependencies, createBlobStore } from './blob-store.js';
