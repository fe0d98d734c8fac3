import type { OutgoingMessage } from '@daybook/proto';
import type { MessageFacts } from '../../common/contract/topic.ts';
import type { TransactionId } from '../../common/contract/transactions.ts';

interface Encryption {
  readonly parameter?: string | undefined;
  readonly compression?: string | undefined;
  readonly uncompressedBytes?: number | undefined;
}

/**
 * One message of a client that leaves it to us to write Pulsar's bytes, as an encoder takes it. One instance is filled again and again by all sessions: nothing may
 * keep it.
 */
export class PublishRequest implements MessageFacts, OutgoingMessage {
  /** The session sets these four. */
  producerName = '';
  sequenceId = 0n;
  publishTimeMs = 0;
  encryptionKeys: readonly unknown[] | undefined = undefined;
  /** What the client wants `sequenceId` to be. Only messages of a list are asked; Pulsar's frames have the member, and it means nothing there. */
  ownSequenceId: bigint | undefined = undefined;
  /** What the client did to the payload, as it says it: for producers with encryption keys. */
  encryption: Encryption = none;
  schemaVersion: Uint8Array | undefined = undefined;
  /** In the list that it came with. */
  place = 0;
  /** Echoed in the answer; undefined: none. */
  context: string | undefined = undefined;
  /** Good until the next message is read. */
  payload: Uint8Array = empty;
  partitionKey: string | undefined = undefined;
  /** Without a prototype, so that any name is just a name. */
  properties: Readonly<Record<string, string>> | undefined = undefined;
  replicateTo: readonly string[] | undefined = undefined;
  eventTimeMs: number | undefined = undefined;
  deliverAtMs: number | undefined = undefined;

  transaction: TransactionId | undefined = undefined;
  idempotencyKey: string | undefined = undefined;
  /** The session derives it from the key. */
  idempotencyDigest: string | undefined = undefined;
  needsDeduplication = false;

  get key(): string | undefined {
    return this.partitionKey;
  }

  clear(): void {
    this.encryption = none;
    this.schemaVersion = undefined;
    this.context = undefined;
    this.payload = empty;
    this.partitionKey = undefined;
    this.properties = undefined;
    this.replicateTo = undefined;
    this.eventTimeMs = undefined;
    this.deliverAtMs = undefined;
    this.transaction = undefined;
    this.idempotencyKey = undefined;
    this.idempotencyDigest = undefined;
  }
}

const empty = new Uint8Array(0);
const none: Encryption = {};
