export { EntryObject, type ObjectContent, type WrittenObject, writeEntryObject } from './entry-object.js';
export type { ObjectDescription } from './entry-object-format.js';
export {
  type ByteRange,
  type Chunks,
  type ListedObject,
  type ObjectStore,
  objectErrors,
  purgeObject,
  type UnfinishedUpload,
} from './object-store.js';
export { type ObjectStoreOptions, openObjectStore } from './open-store.js';
export type { S3Options } from './s3-store.js';
