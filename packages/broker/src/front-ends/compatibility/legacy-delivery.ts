import type { Compression, MessageMetadata, StoredMessage } from '@daybook/proto';
import { parseOffsetTime } from '../../common/codecs/iso-time.js';
import { schemaVersionBytes } from '../../common/contract/schemas.js';
import type { Delivery } from '../../common/contract/topic.js';
import { readEncryptionKeys } from '../shared/encryption.js';
import { parseMessageId } from '../shared/message-id-text.js';

/** A message as the WebSocket API delivers it. */
export interface MessageFrame {
  readonly messageId: string;
  readonly payload: string;
  readonly properties: Readonly<Record<string, string>>;
  readonly publishTime: string;
  readonly redeliveryCount: number;
  readonly eventTime?: string;
  readonly key?: string;
  readonly schemaVersion?: number;
  readonly encryptionContext?: {
    readonly keys: object;
    readonly param?: string;
    readonly algorithm?: string;
    readonly compressionType: Compression;
    readonly uncompressedMessageSize?: number;
    readonly batchSize?: number;
  };
}

/** The messages of a batch arrive one by one, each with its index in its position. */
export function deliveryOf(frame: MessageFrame): Delivery {
  const id = parseMessageId(frame.messageId);
  if (id.kind !== 'position') throw new Error(`${frame.messageId} is not the id of a message`);
  const { eventTime, schemaVersion, encryptionContext: encryption, redeliveryCount } = frame;
  const metadata = {
    ...{ producerName: '', sequenceId: 0n, replicateTo: [], compactedBatchIndexes: [] },
    properties: Object.entries(frame.properties).map(([key, value]) => ({ key, value })),
    publishTimeMs: parseOffsetTime(frame.publishTime),
    eventTimeMs: eventTime === undefined ? undefined : parseOffsetTime(eventTime),
    partitionKey: frame.key,
    schemaVersion: schemaVersion === undefined ? undefined : schemaVersionBytes(BigInt(schemaVersion)),
    encryptionKeys: (encryption && readEncryptionKeys(Buffer.from(JSON.stringify(encryption.keys)).toString('base64'))) ?? [],
    encryptionParameter: encryption?.param === undefined ? undefined : Buffer.from(encryption.param, 'base64'),
    encryptionAlgorithm: encryption?.algorithm,
    compression: encryption?.compressionType,
    uncompressedBytes: encryption?.uncompressedMessageSize,
    messagesInBatch: encryption?.batchSize,
  } as MessageMetadata;
  const payload = Buffer.from(frame.payload, 'base64');
  const message = { metadata, payload } as StoredMessage;
  return { entry: { position: id.position, payload }, message, redeliveryCount, messagesCount: 1, acknowledgedIndexes: [] };
}
