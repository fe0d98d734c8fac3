export { decompressed, readableBatch } from '../../common/codecs/decompress.js';
export type { CursorState, Definitions, EntryPage, EntryRange, LoadStatus, TextPairs, TopicEnd, TopicStart } from '../../common/contract/backups.js';
export { backupErrors, holdLeaseMs, origin } from '../../common/contract/backups.js';
export { decodePage, encodePayloads } from './page-format.js';
