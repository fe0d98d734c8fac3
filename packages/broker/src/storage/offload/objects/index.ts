export { EntryObject, type ObjectContent, type WrittenObject, writeEntryObject } from './entry-object.js';
export { type ListedObject, type ObjectStore, objectErrors } from './object-store.js';
export { type ObjectStoreOptions, openObjectStore } from './open-store.js';
export type { S3Options } from './s3-store.js';
