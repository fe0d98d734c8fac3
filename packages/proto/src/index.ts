export { bytesOfBase64 } from './base64.ts';
export {
  type AppendAcknowledgement,
  type AppendReply,
  type AppendRequest,
  appendRequestBytesDefault,
  appendStreamVersion,
} from './bookie/append.ts';
export {
  type AppendBatch,
  type BatchHead,
  batchBytesDefault,
  batchBytesMax,
  decodeAppendBatch,
  encodeAppendBatchOfEntries,
  entriesCountMax,
} from './bookie/append-batch.ts';
export { AppendBatchBuilder } from './bookie/append-batch-builder.ts';
export { clusterProof, clusterProofHeader, isClusterProof } from './bookie/cluster-proof.ts';
export { type Addressed, type BookieIdentity, isSameIdentity } from './bookie/identity.ts';
export { awaitLacTimeoutMsMax, explicitLacBytesMax } from './bookie/queries.ts';
export { encodeReadPart, type NumberedRead, partsOfReply, type ReadPart, readEntriesCountMax, readPartBytesMax } from './bookie/read.ts';
export * from './bookie/service.ts';
export { type BookieMethod, bookieMessageBytesMax, bookieServiceDefinition } from './bookie/service-definition.ts';
export { type BookieEndpoint, decodeBookieServiceInfo, encodeBookieServiceInfo } from './bookie-service-info.ts';
export * as bookkeeper from './bookkeeper/index.ts';
export { type Cookie, decodeCookie, encodeCookie } from './cookie.ts';
export { createDigest, type Digest } from './digest.ts';
export {
  decodeEntry,
  decodeExplicitLac,
  type Entry,
  encodeEntry,
  encodeExplicitLac,
  entryBytes,
  entryEntryId,
  entryHeaderBytes,
  entryLastAddConfirmed,
  entryLedgerId,
  entryLength,
  entryPayloadBytesMax,
  explicitLacOf,
  messageMetadataBytesMax,
  messagePayloadBytesMax,
} from './entry.ts';
export { protoErrors } from './errors.ts';
export * from './ids.ts';
export { hasLoneSurrogate, parseJson, stringifyJson } from './json.ts';
export { javaStringHash, mixed, murmur3 } from './key-hash.ts';
export type * from './ledger-metadata.ts';
export { decodeLedgerMetadata, encodeLedgerMetadata } from './ledger-metadata.ts';
export { JsonSyntaxError, type LiteralJson, NumberText, parseLiteralJson, unescapedText } from './literal-json.ts';
export * from './managed-ledger-records.ts';
export { masterKey, masterKeyBytes } from './master-key.ts';
export { type BatchedMessage, batchIn, batchMessagesMax, joinBatch, type SingleMessageMetadata } from './message/batch.ts';
export { batchedBytesMax, encodeSharedBatch, encodeSharedPlainBatch, plainBatchBytesMax } from './message/batch-encoder.ts';
export { MessageEncoder, type OutgoingMessage } from './message/encoder.ts';
export { type Compression, compressionNumbers, type EncryptionKey, type KeyValue, type MessageMetadata } from './message/metadata.ts';
export { decodeMessage, encodeMessage, inTransaction, type StoredMessage, verifyMessageChecksum } from './message/payload.ts';
export { MessageFormat } from './message-format.ts';
export * from './message-id.ts';
export type { Command, CommandType, ServerError, WireMessageId, WireSchema } from './pulsar/commands.ts';
export { decodePulsarFrame, encodePulsarFrame, type PulsarFrame } from './pulsar/frame.ts';
export { storesAnyOf, storesEntry } from './striping.ts';
export { topicHash } from './topic-hash.ts';
export * from './topic-name.ts';
