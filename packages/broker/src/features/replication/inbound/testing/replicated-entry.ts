import { encodeMessage, type MessageMetadata } from '@daybook/proto';
import { sourcePositionKey } from '@daybook/proto/internal';

/** An entry as the replicator of cluster `a` sends it. */
export function replicatedEntry(position: string | undefined, text = position ?? '', metadata: Partial<MessageMetadata> = {}): Buffer {
  const properties = position === undefined ? [] : [{ key: sourcePositionKey, value: position }];
  const lists = { properties, replicateTo: [], encryptionKeys: [], compactedBatchIndexes: [] };
  return encodeMessage({
    metadata: { producerName: 'p', sequenceId: 0n, publishTimeMs: 1000, replicatedFrom: 'a', ...lists, ...metadata },
    payload: Buffer.from(text),
  });
}
