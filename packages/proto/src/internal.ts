// Shared with Daybook's other packages. Not public API: any release may change it.

export { decodeSentBatch, masterKeyOffset } from './bookie/append-batch.js';
export { appendFrameParts, FrameAssembler, readPartFrameParts, streamFrame, streamOpening, streamPrefaces } from './bookie/stream-socket.js';
export { FrameSplitter } from './bookkeeper/frames.js';
export { crc32cFromDigest } from './entry.js';
export { wholeMurmur3 } from './key-hash.js';
export { type IndexedBatch, indexBatch } from './message/batch.js';
export { batchMentionsAny, mentionsAny } from './message/metadata-search.js';
export { bytesBeforePayload, exceedsPropertiesCount } from './message/metadata-size.js';
export { checksummedFrom, decodeMetadata, hasBrokerEntry, messageChecksum, needingDeduplication, withIdempotencyDigest } from './message/payload.js';
export { replicatedEntry, sourcePositionKey } from './message/replicated-entry.js';
export { scanMessageId } from './message-id-scan.js';
export { definesMessage, describedMessage, type ProtobufField, type ProtobufType } from './protobuf-descriptors.js';
export { type ClusterPosition, decodeMarker, encodeMarker, type SubscriptionMarker } from './pulsar/markers.js';
export { ReceiptEncoder } from './pulsar/receipts.js';
export { scalableNameOf, segmentText } from './scalable-names.js';
export { readInt64, readUint32, writeUint32 } from './wire/int64.js';
export { writeVarint } from './wire/varint.js';
