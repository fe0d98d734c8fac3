export type * from '../contract/backups.js';
export { backupErrors, holdLeaseMs, origin } from '../contract/backups.js';
export { decompressed, readableBatch } from '../payloads/decompress.js';
export { decodePage, encodePayloads } from './page-format.js';
