import { encodeMessage, joinBatch, type KeyValue } from '@daybook/proto';
import { below, type Random } from '@daybook/runtime';
import { type MessageFilter, Subject } from '../../../common/filters/message-filter.ts';

export interface KeyedMessage {
  readonly partitionKey?: string;
  readonly properties: KeyValue[];
}

export interface KeyedEntry {
  readonly payload: Buffer;
  /** Undefined if no filter can read it. */
  readonly messages: readonly KeyedMessage[] | undefined;
}

const common = { producerName: 'p', sequenceId: 0n, publishTimeMs: 1, encryptionKeys: [], replicateTo: [], compactedBatchIndexes: [] };

export const testFilters: readonly string[] = [
  "key = 'k0'",
  "key = 'k7'",
  "key = 'nobody'",
  "key IN ('k3', 'k11', 'k19')",
  "properties.tag = 't1' AND key IN ('k0', 'k2', 'k5')",
  "key = 'k9' OR properties.tag = 't2'",
  "key = 'k0' AND NOT properties.tag EXISTS",
  "key STARTS WITH 'k1'",
];

export function single(message: KeyedMessage, bytes = 1): KeyedEntry {
  return { payload: encodeMessage({ metadata: { ...common, ...message }, payload: Buffer.alloc(bytes, 'x') }), messages: [message] };
}

export function batch(messages: readonly KeyedMessage[]): KeyedEntry {
  const payload = joinBatch(messages.map((message) => ({ metadata: message, payload: Buffer.from('x') })) as never);
  return { payload: encodeMessage({ metadata: { ...common, properties: [], messagesInBatch: messages.length }, payload }), messages };
}

export function keyed(partitionKey: string): KeyedMessage {
  return { partitionKey, properties: [] };
}

/** The key `k0` is frequent, and the others are rare. */
export function randomMessage(random: Random): KeyedMessage {
  const number = below(random, 4) === 0 ? 0 : below(random, 40);
  return {
    ...(number < 35 && { partitionKey: `k${number}` }),
    properties: below(random, 3) === 0 ? [{ key: 'tag', value: `t${below(random, 8)}` }] : [],
  };
}

export function randomEntry(random: Random): KeyedEntry {
  return below(random, 8) > 0 ? single(randomMessage(random)) : batch(Array.from({ length: 1 + below(random, 4) }, () => randomMessage(random)));
}

/** The indexes of its messages that match. */
export function matchesIn({ messages = [] }: KeyedEntry, filter: MessageFilter): number[] {
  return messages.flatMap((message, index) => (filter.matches(new Subject(message)) ? index : []));
}
