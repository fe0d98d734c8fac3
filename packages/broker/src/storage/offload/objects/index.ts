export { EntryObject, type ObjectContent, type WrittenObject, writeEntryObject } from './entry-object.ts';
export { type ListedObject, type ObjectStore, objectErrors } from './object-store.ts';
export { type ObjectStoreOptions, openObjectStore } from './open-store.ts';
export type { S3Options } from './s3-store.ts';
