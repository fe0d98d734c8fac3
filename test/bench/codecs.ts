// node test/bench/codecs.ts: what is on the way of each message, by our own codecs and by protobufjs. The figures of docs/adr/0002-libraries.md.
import { join } from 'node:path';
import {
  bookieServiceDefinition,
  decodeMessage,
  encodeMessage,
  encodeMessageIdText,
  MessageEncoder,
  MessageFormat,
  messageIdOf,
  messageIdText,
} from '@daybook/proto';
import protobuf from 'protobufjs';
import { root } from '../root.ts';

const files = ['message/message.proto', 'bookie/bookie.proto'].map((file) => join(root, 'packages/proto/src', file));
const types = protobuf.loadSync(files);
const metadataType = types.lookupType('daybook.message.MessageMetadata');
const requestType = types.lookupType('daybook.bookie.v1.AppendRequest');
const partType = types.lookupType('daybook.bookie.v1.StreamedReadReply');
const idType = protobuf
  .parse('syntax = "proto2"; message Id { required uint64 l = 1; required uint64 e = 2; optional int32 s = 6; }')
  .root.lookupType('Id');

const encoder = new MessageEncoder('standalone-3-17');
const properties = { trace: 'abcdef0123', kind: 'order' };
const outgoing = { sequenceId: 1234, publishTimeMs: 1_795_972_064_649, key: 'key-7', properties, payload: Buffer.alloc(1024, 1) };
const entry = encoder.encode(outgoing);
const message = decodeMessage(entry);
const metadata = entry.subarray(10, entry.length - 1024);
const entries = Array.from({ length: 50 }, () => entry);
const batches = [Buffer.alloc(1024, 1)];
const { append, streamedRead } = bookieServiceDefinition;
const batchFormat = new MessageFormat('bookie', 'AppendRequest');
const appended = append.requestSerialize({ kind: 'batches', firstSequence: 1000, batches });

const cases: Record<string, [ours: () => unknown, theirs: () => unknown]> = {
  'message of 1 KiB, written': [() => encoder.encodeShared(outgoing), () => encodeMessage(message)],
  'metadata of a message, read': [
    () => decodeMessage(entry),
    () => metadataType.toObject(metadataType.decode(metadata), { longs: BigInt, arrays: true }),
  ],
  'id of a message, as text': [
    () => messageIdText(52 as never, 7 as never, -1, -1, 0),
    () => Buffer.from(idType.encode({ l: 52, e: 7, s: 0 }).finish()).toString('base64'),
  ],
  'batch of 1 KiB, written': [
    () => append.requestSerialize({ kind: 'batches', firstSequence: 1000, batches }),
    () => requestType.encode({ firstSequence: 1000, batches }).finish(),
  ],
  'batch of 1 KiB, read': [() => append.requestDeserialize(appended), () => batchFormat.decode(appended)],
  '50 entries read, written': [
    () => streamedRead.responseSerialize({ number: 5, isLast: true, code: 'OK', entries }),
    () => partType.encode({ number: 5, isLast: true, code: 0, entries }).finish(),
  ],
};

if (messageIdText(52 as never, 7 as never, -1, -1, 0) !== encodeMessageIdText(messageIdOf(52n, 7n))) throw new Error('the codecs do not agree');
for (const [name, both] of Object.entries(cases)) {
  const [ours, theirs] = both.map((run) => {
    const rounds = Array.from({ length: 40 }, () => {
      const start = performance.now();
      for (let i = 0; i < 2_000; i++) run();
      return ((performance.now() - start) * 1e6) / 2_000;
    });
    return Math.min(...rounds);
  });
  console.log(`${name.padEnd(34)} own ${ours?.toFixed(0).padStart(6)} ns   protobufjs ${theirs?.toFixed(0).padStart(6)} ns`);
}
