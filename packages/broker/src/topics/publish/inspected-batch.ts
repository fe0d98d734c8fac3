import { decodeMessage } from '@daybook/proto';
import { codecOf, decompress, isLoaded, loadCodec } from '../../common/codecs/decompress.ts';
import type { MessageFacts } from '../../common/contract/topic.ts';
import type { Work } from '../../common/contract/work.ts';
import { isSmall } from '../../common/payloads/unpack.ts';
import { inWorker } from '../../common/workers/in-worker.ts';

/** Returns what is stored in the entry's place. `decompressed` is undefined unless the entry is a compressed batch that can be read. */
export type Inspection = (entry: Uint8Array, facts: MessageFacts, decompressed: Buffer | undefined) => Uint8Array;

/** Decompresses a batch once for everything that looks into it. The result is a promise if that cannot be done at once. */
export function inspected(work: Work, entry: Uint8Array, facts: MessageFacts, inspect: Inspection): Uint8Array | Promise<Uint8Array> {
  if (facts.messagesInBatch === undefined || (facts.compression ?? 'NONE') === 'NONE') return inspect(entry, facts, undefined);
  const message = decodeMessage(Buffer.from(entry.buffer, entry.byteOffset, entry.length));
  const codec = codecOf(message.metadata);
  if (codec === undefined) return inspect(entry, facts, undefined);
  const size = message.metadata.uncompressedBytes ?? 0;
  if (isSmall(message) && isLoaded(codec)) return inspect(entry, facts, decompress(codec, message.payload, size));
  // The caller reuses the entry's memory.
  const copy = Buffer.from(entry);
  const { metadata, payload } = decodeMessage(copy);
  if (!isLoaded(codec)) return loadCodec(codec).then(() => inspected(work, copy, metadata, inspect));
  return inWorker(work, 'decompress', codec, payload, size).then((plain) => inspect(copy, metadata, plain));
}
