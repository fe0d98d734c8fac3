import { decodeMessage, decodeMessageIdText, type EntryId, type LedgerId, stringifyJson } from '@daybook/proto';
import { isoTime } from '../../common/codecs/iso-time.js';
import type { MessageFacts } from '../../common/contract/topic.js';
import { type PublishTransport, RemoteProducer } from '../routing/remote-producer.js';
import type { ProducerListener, ProducerRequest } from '../routing/topic-owner.js';
import { Refused } from '../shared/error-mapping.js';
import type { LegacySession, LegacySocket } from './legacy-socket.js';

interface PublishResponse {
  readonly messageId?: string;
  readonly errorMsg?: string;
}

/** Publishes each message as a list of one: only lists carry sequence ids and are always answered in order. */
export function legacyProducer<Tag>(socket: LegacySocket, request: ProducerRequest, listener: ProducerListener<Tag>): LegacySession {
  const { producerName = '', initialSequenceId } = request;
  const transport: PublishTransport = {
    // Unless the client numbers its messages, the owner continues the sequence, which only it knows.
    send: (entry, facts) => socket.send(stringifyJson([membersOf(entry, facts, producer.isNumbered || initialSequenceId !== undefined)])),
    close: () => socket.close(),
  };
  const producer = new RemoteProducer({ producerName, topicEpoch: undefined, lastSequenceId: -1n, initialSequenceId }, transport, listener);
  let serial = 0;
  listener.attached(producer);
  return {
    received(frame) {
      const { messageId, errorMsg = '' } = (Array.isArray(frame) ? frame[0] : frame) as PublishResponse;
      const id = messageId === undefined ? undefined : decodeMessageIdText(messageId);
      if (id === undefined) producer.failed(serial++, new Refused(502, errorMsg));
      else producer.stored(serial++, Number(id.ledgerId) as LedgerId, Number(id.entryId) as EntryId);
      producer.reported({ isBlocked: false });
    },
    // The sequence and the topic epoch are unknown here, so the producer cannot continue on another broker.
    ended: (ending) => listener.ended(ending.kind === 'moved' ? { ...ending, kind: 'serviceRestart' } : ending),
  };
}

function membersOf(entry: Uint8Array, { sequenceId, eventTimeMs, deliverAtMs }: MessageFacts, isNumbered: boolean): object {
  const { metadata, payload } = decodeMessage(Buffer.from(entry));
  const { schemaVersion, encryptionParameter, compression, replicateTo } = metadata;
  return {
    payload: payload.toString('base64'),
    key: metadata.partitionKey,
    properties: Object.fromEntries(metadata.properties.map(({ key, value }) => [key, value])),
    replicationClusters: replicateTo.length > 0 ? replicateTo : undefined,
    sequenceId: isNumbered ? sequenceId : undefined,
    eventTime: eventTimeMs === undefined ? undefined : isoTime(eventTimeMs),
    deliverAt: deliverAtMs,
    schemaVersion: schemaVersion && Buffer.from(schemaVersion).readBigInt64BE(),
    encryptionParam: encryptionParameter && Buffer.from(encryptionParameter).toString('base64'),
    compressionType: compression,
    uncompressedMessageSize: compression && metadata.uncompressedBytes,
  };
}
