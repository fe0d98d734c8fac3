import { decodeMessage } from '@daybook/proto';
import type { MessageFacts } from '../contract/topic.ts';

export function factsIn(entry: Uint8Array): MessageFacts {
  return decodeMessage(Buffer.from(entry.buffer, entry.byteOffset, entry.length)).metadata;
}
