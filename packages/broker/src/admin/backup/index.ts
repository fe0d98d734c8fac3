export { decompressed, readableBatch } from '../../common/codecs/decompress.ts';
export type {
  CursorState,
  Definitions,
  EntryPage,
  EntryRange,
  KeysPage,
  LoadStatus,
  TextPairs,
  TopicEnd,
  TopicStart,
  TransactionCut,
  TransactionMark,
} from '../../common/contract/backups.ts';
export { backupErrors, holdLeaseMs, noTransactions, origin } from '../../common/contract/backups.ts';
export { atCut, committedIn, withoutAcknowledgements } from './backup-cut.ts';
export { decodePage, encodePayloads } from './page-format.ts';
