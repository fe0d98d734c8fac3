import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { ignoredFields } from '@daybook/broker/testing';
import t from 'tap';
import { root } from '../root.ts';

type Fields = Record<string, readonly [number, unknown]>;
const { commandTable } = (await import(pathToFileURL(join(root, 'packages/proto/src/pulsar/commands.ts')).href)) as {
  commandTable: Record<string, readonly [number, Fields]>;
};

const consumer = ['requests', 'consumer-session', 'transactions'];
const producer = ['requests', 'producer-session'];
const upTo = (last: number): number[] => Array.from({ length: last }, (_, index) => index + 1);

/** What clients send: the field numbers in Pulsar 4.0.8 and those of scalable topics in 5.0.1, and the files in broker/src/front-ends/binary that handle the message. */
const messages: Record<string, readonly [numbers: readonly number[], files: readonly string[]]> = {
  CONNECT: [upTo(11), ['connection', 'relay']],
  AUTH_RESPONSE: [upTo(3), ['connection']],
  LOOKUP: [upTo(8), ['lookups']],
  PARTITIONED_METADATA: [upTo(6), ['lookups']],
  PRODUCER: [upTo(13), producer],
  SEND: [upTo(9), producer],
  CLOSE_PRODUCER: [upTo(4), producer],
  SUBSCRIBE: [upTo(19), consumer],
  FLOW: [upTo(2), consumer],
  ACK: [upTo(8), consumer],
  REDELIVER_UNACKNOWLEDGED_MESSAGES: [upTo(3), consumer],
  SEEK: [upTo(4), consumer],
  UNSUBSCRIBE: [upTo(3), consumer],
  CLOSE_CONSUMER: [upTo(4), consumer],
  CONSUMER_STATS: [[1, 4], consumer],
  GET_LAST_MESSAGE_ID: [upTo(2), consumer],
  GET_TOPICS_OF_NAMESPACE: [upTo(5), ['topic-lists']],
  WATCH_TOPIC_LIST: [upTo(5), ['requests', 'topic-lists']],
  WATCH_TOPIC_LIST_CLOSE: [upTo(2), ['requests']],
  GET_SCHEMA: [upTo(3), ['schemas']],
  GET_OR_CREATE_SCHEMA: [upTo(3), ['schemas']],
  TC_CLIENT_CONNECT_REQUEST: [upTo(3), ['transactions']],
  NEW_TXN: [upTo(4), ['transactions']],
  ADD_PARTITION_TO_TXN: [upTo(5), ['transactions']],
  ADD_SUBSCRIPTION_TO_TXN: [upTo(5), ['transactions']],
  END_TXN: [upTo(5), ['transactions']],
  SCALABLE_TOPIC_LOOKUP: [upTo(3), ['layout-session']],
  SCALABLE_TOPIC_CLOSE: [[1], ['scalable-sessions']],
  SCALABLE_TOPIC_SUBSCRIBE: [upTo(6), ['group-member']],
  SCALABLE_TOPIC_UNSUBSCRIBE: [upTo(2), ['requests', 'scalable-sessions']],
  WATCH_SCALABLE_TOPICS: [upTo(4), ['scalable-watches']],
  WATCH_SCALABLE_TOPICS_CLOSE: [[1], ['scalable-sessions']],
  WATCH_TC_ASSIGNMENTS: [[1], ['scalable-watches']],
  WATCH_TC_ASSIGNMENTS_CLOSE: [[1], ['scalable-sessions']],
  FeatureFlags: [[...upTo(6), 8, 9], ['connection']],
  AuthData: [upTo(2), ['connection']],
  KeySharedMeta: [[1, 3, 4, 5], consumer],
  MessageIdData: [upTo(7), ['message-ids']],
  Schema: [[1, 3, 4, 5], ['../../common/schemas/wire-schema']],
};

const nested: Record<string, unknown> = {
  FeatureFlags: commandTable.CONNECT[1].featureFlags[1],
  AuthData: commandTable.AUTH_RESPONSE[1].response[1],
  KeySharedMeta: commandTable.SUBSCRIBE[1].keySharedMeta[1],
  MessageIdData: commandTable.ACK[1].messageId[1],
  Schema: commandTable.PRODUCER[1].schema[1],
};

/** Without comments and string literals. */
function codeOf(file: string): string {
  return readFileSync(join(root, `packages/broker/src/front-ends/binary/${file}.ts`), 'utf8').replace(/\/\*[\s\S]*?\*\/|\/\/.*|'[^'\n]*'/g, '');
}

t.test('every field that a client can send is named in its handler, or listed as ignored', async (t) => {
  const unaccounted: string[] = [];
  for (const [message, [numbers, files]] of Object.entries(messages)) {
    const known = Object.entries((nested[message] ?? commandTable[message][1]) as Fields);
    const code = files.map(codeOf).join('\n');
    for (const number of new Set([...numbers, ...known.map(([, [id]]) => id)])) {
      const name = known.find(([, [id]]) => id === number)?.[0];
      const isRead = name !== undefined && new RegExp(`\\b${name}\\b`).test(code);
      if (!isRead && !ignoredFields.some((row) => row.message === message && number in row.fields)) unaccounted.push(`${message}.${name ?? number}`);
    }
  }
  t.same(unaccounted, []);
});

t.test('the lists have every command that the broker handles, and only real fields', async (t) => {
  const dispatch = ['connection', 'requests', 'transactions', 'scalable-sessions'].map((file) =>
    readFileSync(join(root, `packages/broker/src/front-ends/binary/${file}.ts`), 'utf8'),
  );
  const handled = new Set([...dispatch.join().matchAll(/type === '(\w+)'/g)].map(([, type]) => type));
  // These have no fields, or are refused as a whole.
  for (const type of ['PING', 'END_TXN_ON_PARTITION', 'END_TXN_ON_SUBSCRIPTION']) handled.delete(type);
  t.same([...handled, ...Object.keys(nested)].sort(), Object.keys(messages).sort());
  for (const { message, fields } of ignoredFields) for (const number of Object.keys(fields)) t.ok(messages[message][0].includes(Number(number)));
});
