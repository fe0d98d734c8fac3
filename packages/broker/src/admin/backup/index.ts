export { decompressed, readableBatch } from '../../common/codecs/decompress.ts';
export type { CursorState, Definitions, EntryPage, EntryRange, LoadStatus, TextPairs, TopicEnd, TopicStart } from '../../common/contract/backups.ts';
export { backupErrors, holdLeaseMs, origin } from '../../common/contract/backups.ts';
export { decodePage, encodePayloads } from './page-format.ts';
