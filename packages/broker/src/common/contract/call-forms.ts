import { decodeMessage } from '@daybook/proto';
import type { Caller, MessageFacts, MessageIds, SessionOrigin } from './topic.js';

// Normalizes the short call forms that release 0.1.0 introduced.

export function callerIn({ caller, remoteAddress = '' }: SessionOrigin): Caller {
  return caller ?? { role: undefined, address: remoteAddress };
}

export function idList(ids: MessageIds | readonly MessageIds[]): readonly MessageIds[] {
  return 'ledgerId' in ids ? [ids] : ids;
}

export function factsIn(entry: Uint8Array): MessageFacts {
  return decodeMessage(Buffer.from(entry.buffer, entry.byteOffset, entry.length)).metadata;
}
