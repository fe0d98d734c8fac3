export { bytesOfBase64 } from './base64.js';
export {
  type AppendAcknowledgement,
  type AppendReply,
  type AppendRequest,
  appendRequestBytesDefault,
  appendStreamVersion,
} from './bookie/append.js';
export {
  type AppendBatch,
  type BatchHead,
  batchBytesDefault,
  batchBytesMax,
  decodeAppendBatch,
  encodeAppendBatchOfEntries,
  entriesCountMax,
} from './bookie/append-batch.js';
export { AppendBatchBuilder } from './bookie/append-batch-builder.js';
export { clusterProof, clusterProofHeader, isClusterProof } from './bookie/cluster-proof.js';
export { type Addressed, type BookieIdentity, isSameIdentity } from './bookie/identity.js';
export { awaitLacTimeoutMsMax, explicitLacBytesMax } from './bookie/queries.js';
export { encodeReadPart, type NumberedRead, partsOfReply, type ReadPart, readEntriesCountMax, readPartBytesMax } from './bookie/read.js';
export * from './bookie/service.js';
export { type BookieMethod, bookieMessageBytesMax, bookieServiceDefinition } from './bookie/service-definition.js';
export { type BookieEndpoint, decodeBookieServiceInfo, encodeBookieServiceInfo } from './bookie-service-info.js';
export * as bookkeeper from './bookkeeper/index.js';
export { type Cookie, decodeCookie, encodeCookie } from './cookie.js';
export { createDigest, type Digest } from './digest.js';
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
} from './entry.js';
export { protoErrors } from './errors.js';
export * from './ids.js';
export { hasLoneSurrogate, parseJson, stringifyJson } from './json.js';
export { javaStringHash, mixed, murmur3 } from './key-hash.js';
export type * from './ledger-metadata.js';
export { decodeLedgerMetadata, encodeLedgerMetadata } from './ledger-metadata.js';
export { JsonSyntaxError, type LiteralJson, NumberText, parseLiteralJson, unescapedText } from './literal-json.js';
export * from './managed-ledger-records.js';
export { masterKey, masterKeyBytes } from './master-key.js';
export { type BatchedMessage, batchIn, batchMessagesMax, joinBatch, type SingleMessageMetadata } from './message/batch.js';
export { batchedBytesMax, encodeSharedBatch, encodeSharedPlainBatch, plainBatchBytesMax } from './message/batch-encoder.js';
export { MessageEncoder, type OutgoingMessage } from './message/encoder.js';
export { type Compression, compressionNumbers, type EncryptionKey, type KeyValue, type MessageMetadata } from './message/metadata.js';
export { decodeMessage, encodeMessage, inTransaction, type StoredMessage, verifyMessageChecksum } from './message/payload.js';
export { MessageFormat } from './message-format.js';
export * from './message-id.js';
export type { Command, CommandType, ServerError, WireMessageId, WireSchema } from './pulsar/commands.js';
export { decodePulsarFrame, encodePulsarFrame, type PulsarFrame } from './pulsar/frame.js';
export { storesAnyOf, storesEntry } from './striping.js';
export { topicHash } from './topic-hash.js';
export * from './topic-name.js';
