import { entryId, ledgerId } from '@daybook/proto';
import { codecOf } from '../../../../common/codecs/decompress.ts';
import { isoTime } from '../../../../common/codecs/iso-time.ts';
import type { ReadEntry } from '../../../../common/contract/topic.ts';
import { withReadMemory } from '../../../../common/memory/message-memory.ts';
import { type UnpackWork, unpack } from '../../../../common/payloads/unpack.ts';
import type { Topic } from '../../../../topics/topic/topic.ts';
import { persistent } from '../../../../topics/topic/topic.ts';
import { Refused } from '../../../shared/error-mapping.ts';
import { type Answer, answerWith } from '../../answer.ts';
import type { Call } from '../../call.ts';
import { topicPath } from '../../call.ts';
import { atOwner, type JsonSchema, object, query, type Routes, tells } from '../../route.ts';
import { type RouteContext, singleTopic } from '../base/route-context.ts';
import { backlogPage } from './backlog-page.ts';
import { addScanRoutes } from './scan.ts';

export const rawMessage: JsonSchema = {
  type: 'string',
  contentMediaType: 'application/octet-stream',
  description: 'the payload, with metadata in X-Pulsar-… headers',
};
const count: JsonSchema = { type: 'string', pattern: '^\\d{1,15}$', title: 'whole number' };

/** Looking at messages without taking them. */
export function addPeekRoutes(routes: Routes, context: RouteContext): void {
  addScanRoutes(routes, context);
  routes
    .at(topicPath, 'consumer')
    .get(
      '/subscription/:subscription/peek',
      tells(
        'Lists unacknowledged messages as JSON, with batches unpacked; at most 1,000 entries or about 1 MiB per page',
        object('messages, next, nextIndex'),
        { ...atOwner, querystring: query({ start: count, startIndex: count, count }) },
      ),
      (call) => {
        const positive = (name: string) => Math.max(1, Number(call.query[name] ?? 1));
        const request = {
          subscription: call.subscription(),
          start: positive('start'),
          startIndex: Number(call.query.startIndex ?? 0),
          count: positive('count'),
        };
        return reading(context, call, (topic) => backlogPage(workOn(context, topic), topic, request));
      },
    )
    .get(
      '/subscription/:subscription/position/:number',
      tells('Peeks at the nth unacknowledged message of a subscription', rawMessage, {
        ...atOwner,
        params: query({ number: count }),
      }),
      (call) =>
        reading(context, call, async (topic) =>
          messageAnswer(
            context,
            topic,
            await persistent(topic, 'Peek messages').storage.peek(call.subscription(), Math.max(1, Number(call.parameter('number')))),
            'Message not found',
          ),
        ),
    )
    .get(
      '/ledger/:ledger/entry/:entry',
      tells('Returns a message by its id', rawMessage, { ...atOwner, params: query({ ledger: count, entry: count }) }),
      (call) => {
        const position = { ledgerId: ledgerId(Number(call.parameter('ledger'))), entryId: entryId(Number(call.parameter('entry'))) };
        return reading(context, call, async (topic) =>
          messageAnswer(context, topic, await persistent(topic, 'Get messages').read(position), 'Message id not found'),
        );
      },
    );
}

/** Runs `read` on the loaded topic, within the tenant's memory. */
export async function reading<T>(context: RouteContext, call: Call, read: (topic: Topic) => Promise<T>): Promise<T> {
  const topic = await singleTopic(context, call);
  return withReadMemory(context.broker.memory, topic.name.tenant, () => read(topic));
}

function workOn({ clock, broker }: RouteContext, { name }: Topic): UnpackWork {
  return { clock, owner: name.tenant, memory: broker.memory.delivering };
}

export async function messageAnswer(context: RouteContext, topic: Topic, found: ReadEntry | undefined, missing: string): Promise<Answer> {
  if (found?.message === undefined) throw new Refused(404, missing);
  const unpacked = codecOf(found.message.metadata) && (await unpack(workOn(context, topic), found.message));
  const { metadata, payload } = unpacked?.message ?? found.message;
  const { ledgerId: ledger, entryId: entry } = found.entry.position;
  const optional = {
    'X-Pulsar-event-time': metadata.eventTimeMs && isoTime(metadata.eventTimeMs),
    'X-Pulsar-deliver-at-time': metadata.deliverAtMs && isoTime(metadata.deliverAtMs),
    'X-Pulsar-partition-key': metadata.partitionKey && ascii(metadata.partitionKey),
    'X-Pulsar-partition-key-b64-encoded': metadata.isPartitionKeyBase64,
    'X-Pulsar-null-partition-key': metadata.isNullPartitionKey,
    'X-Pulsar-null-value': metadata.isNullValue,
    'X-Pulsar-Base64-ordering-key': base64(metadata.orderingKey),
    'X-Pulsar-Base64-schema-version': base64(metadata.schemaVersion),
    'X-Pulsar-Base64-schema-version-b64encoded': base64(metadata.schemaVersion),
    'X-Pulsar-highest-sequence-id': metadata.highestSequenceId,
    'X-Pulsar-txnid-most-bits': metadata.transactionMostBits,
    'X-Pulsar-txnid-least-bits': metadata.transactionLeastBits,
    'X-Pulsar-replicated-from': metadata.replicatedFrom && ascii(metadata.replicatedFrom),
    'X-Pulsar-uuid': metadata.uuid && ascii(metadata.uuid),
    'X-Pulsar-chunk-id': metadata.chunkId,
    'X-Pulsar-num-chunks-from-msg': metadata.chunksCount,
    'X-Pulsar-total-chunk-msg-size': metadata.totalChunkBytes,
    'X-Pulsar-num-batch-message': metadata.messagesInBatch,
    'X-Pulsar-batch-size': metadata.messagesInBatch && payload.length,
    'X-Pulsar-PROPERTY':
      metadata.properties.length === 0
        ? undefined
        : ascii(JSON.stringify(Object.fromEntries(metadata.properties.map(({ key, value }) => [key, value])))),
  };
  const headers: Record<string, string> = {
    'content-type': 'application/octet-stream',
    'X-Pulsar-Message-ID': `${ledger}:${entry}`,
    'X-Pulsar-publish-time': isoTime(metadata.publishTimeMs),
    'X-Pulsar-producer-name': ascii(metadata.producerName),
    'X-Pulsar-sequence-id': String(metadata.sequenceId),
    'X-Pulsar-Is-Encrypted': String(metadata.encryptionKeys.length > 0),
  };
  for (const [name, value] of Object.entries(optional)) if (value !== undefined) headers[name] = String(value);
  return answerWith(200, headers, payload);
}

function base64(bytes: Uint8Array | undefined): string | undefined {
  return bytes && Buffer.from(bytes).toString('base64');
}

/** Headers take nothing else; the escapes are those of JSON. */
function ascii(text: string): string {
  if (!/[^\x20-\x7e]/.test(text)) return text;
  // Properties can have megabytes, and a callback per character would hold the event loop.
  const out = Buffer.allocUnsafe(6 * text.length);
  let end = 0;
  for (let i = 0; i < text.length; i++) {
    const code = text.charCodeAt(i);
    if (code >= 0x20 && code <= 0x7e) out[end++] = code;
    else {
      out[end++] = 0x5c;
      out[end++] = 0x75;
      for (let shift = 12; shift >= 0; shift -= 4) out[end++] = '0123456789abcdef'.charCodeAt((code >> shift) & 15);
    }
  }
  return out.toString('latin1', 0, end);
}
