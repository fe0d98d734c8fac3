// Shared with Daybook's other packages. Not public API: any release may change it.

export { decodeSentBatch, masterKeyOffset } from './bookie/append-batch.ts';
export { appendFrameParts, FrameAssembler, readPartFrameParts, streamFrame, streamOpening, streamPrefaces } from './bookie/stream-socket.ts';
export { FrameSplitter } from './bookkeeper/frames.ts';
export { crc32cFromDigest } from './entry.ts';
export { wholeMurmur3 } from './key-hash.ts';
export { type IndexedBatch, indexBatch } from './message/batch.ts';
export { batchMentionsAny, mentionsAny } from './message/metadata-search.ts';
export { bytesBeforePayload, exceedsPropertiesCount } from './message/metadata-size.ts';
export { checksummedFrom, decodeMetadata, hasBrokerEntry, messageChecksum, needingDeduplication, withIdempotencyDigest } from './message/payload.ts';
export { replicatedEntry, sourcePositionKey } from './message/replicated-entry.ts';
export { scanMessageId } from './message-id-scan.ts';
export { definesMessage, describedMessage, type ProtobufField, type ProtobufType } from './protobuf-descriptors.ts';
export { type CancelledMessage, type ClusterPosition, decodeMarker, encodeMarker, type SubscriptionMarker } from './pulsar/markers.ts';
export { ReceiptEncoder } from './pulsar/receipts.ts';
export { scalableNameOf, segmentText } from './scalable-names.ts';
export { readInt64, readUint32, writeUint32 } from './wire/int64.ts';
export { writeVarint } from './wire/varint.ts';
