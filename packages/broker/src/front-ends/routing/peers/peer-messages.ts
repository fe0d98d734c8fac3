import type { EntryId, LedgerId, Position } from '@daybook/proto';
import { DaybookError, type Retry } from '@daybook/runtime';
import type { CallRequest } from '../../../common/contract/calls.ts';
import type { Failure } from '../../../common/contract/dead-letters.ts';
import type { StoredId } from '../../../common/contract/idempotency.ts';
import type { Attempt, WorkerNotice, WorkerReport } from '../../../common/contract/jobs.ts';
import type { Delivery, InitialPosition, MessageIds, SeekTarget, SubscribeOptions, UndeliverableReport } from '../../../common/contract/topic.ts';
import { EntryDelivery } from '../../../features/subscriptions/base/decoded-entry.ts';
import type { StoredEntry } from '../../../storage/managed-ledger-api.ts';
import type { Turn } from '../../shared/earlier-sessions.ts';
import { Refused } from '../../shared/error-mapping.ts';
import type { PresenceReceipt, PresenceUpdate } from '../../shared/presence-update.ts';
import type { Ending, ProducerRequest, Question } from '../topic-owner.ts';

/** Brokers reach each other through their HTTP ports, which already have TLS and failure detection. */
export const peerPath = '/ws/internal/peer';

/** The channel for requests that concern no open producer or consumer. */
export const serviceChannel = 0;

/** The owner stops delivering to a consumer when so many bytes have not been `consumed`. */
export const deliveryWindowBytes = 1024 * 1024;

/**
 * What brokers send each other, as `name(body): result`. Bodies and results travel as JSON, entries as attachments. Any message
 * can be sent as a request or one-way. Brokers of different releases meet here: only add messages and optional fields.
 */
export interface PeerMessages {
  // To the service channel.
  openProducer(body: OpenChannel & { request: Omit<ProducerRequest, 'initialSequenceId'> }): void;
  openConsumer(body: OpenChannel & { options: SubscribeOptions }): void;
  admin(request: CallRequest): unknown;
  presence(update: PresenceUpdate): PresenceReceipt;

  // To the owner of a producer's or consumer's topic.
  /** With the entries. */
  publish(body: { needsOrder: boolean }): void;
  permit(count: number): void;
  resizeWindow(size: number): number | null;
  consumed(bytes: number): void;
  acknowledge(ids: readonly WireId[]): void;
  acknowledgeUpTo(ids: readonly WireId[]): void;
  negativeAcknowledge(body: { ids: readonly WireId[]; delayMs: number | undefined; failure?: Failure | undefined }): void;
  extend(body: { id: WireId; timeoutMs: number; attempt?: Attempt | undefined }): boolean;
  /** Only if `openConsumer` had a `worker`. */
  report(report: WorkerReport): void;
  undeliverable(report: UndeliverableReport): void;
  seek(to: SeekTarget): Position | null;
  query(question: Question): boolean;
  hasOtherConsumers(body: null): boolean;
  unsubscribe(body: null): void;
  close(body: { isClean: boolean }): void;

  // From the owner.
  producerAttached(body: { producerName: string; topicEpoch: number | undefined; lastSequenceId: string; payloadBytesMax: number }): void;
  /** `originals` has the ids for the duplicates among the outcomes, by serial number. */
  published(body: {
    outcomes: readonly Outcome[];
    originals?: Record<number, StoredId> | undefined;
    isBlocked: boolean;
    payloadBytesMax: number;
  }): void;
  /** Repeated when a seek or reset moves a non-durable subscription. */
  starting(start: InitialPosition): void;
  /** Only if `openConsumer` had an `origin`. */
  originTold(body: { origin: string; isChanged: boolean }): void;
  consumerAttached(body: null): void;
  prefetchExpired(position: Position): void;
  notice(notice: WorkerNotice): void;
  missed(body: null): void;
  /** Only if `openConsumer` had `hasPositionNotices`. */
  passed(position: Position): void;
  /** The same for `hasEndNotice`. */
  reachedEnd(body: null): void;
  /** With one entry per delivery. */
  deliver(deliveries: readonly WireDelivery[]): void;
  /** To the service channel, with one entry for each of `added`. */
  deliverShared(frame: SharedFrame): void;
  discard(isReset: boolean): void;
  ended(ending: Ending): void;
}

export interface OpenChannel {
  /** Chosen by the broker that opened the connection, and never reused on it. */
  readonly channelId: number;
  readonly topic: string;
  readonly create: boolean;
  readonly turn: Turn | undefined;
}

/** Deliveries for many channels: `shared-deliveries.ts`. */
export interface SharedFrame {
  /** The entries that get the next serial numbers. */
  readonly added: readonly (readonly [LedgerId, EntryId])[];
  /** Each of a group's channels gets all of its deliveries, whose entries have these serial numbers. */
  readonly groups: readonly { serials: readonly number[]; deliveries: readonly WireDelivery[]; channelIds: readonly number[] }[];
  /** No later frame names an earlier entry. */
  readonly keptFrom: number;
}

export type MessageName = keyof PeerMessages;
export type Body<N extends MessageName> = Parameters<PeerMessages[N]>[0];
export type Result<N extends MessageName> = ReturnType<PeerMessages[N]>;
export type Handlers = { readonly [N in MessageName]?: (body: Body<N>, attachments: readonly Buffer[]) => Result<N> | Promise<Result<N>> };

export type Outcome = readonly [serial: number, LedgerId, EntryId] | readonly [serial: number, WireError];
export type WireDelivery = readonly [
  LedgerId,
  EntryId,
  redeliveryCount: number,
  messagesCount: number,
  acknowledgedIndexes?: readonly number[],
  mustRunAlone?: true,
];
export type WireId = readonly [LedgerId, EntryId, batchIndexes?: readonly number[], batchSize?: number];
export type WireError = { readonly code: string; readonly message: string } & ({ readonly retry: Retry } | { readonly status: number });

export function toWireDelivery({ entry, redeliveryCount, messagesCount, acknowledgedIndexes, mustRunAlone }: Delivery): WireDelivery {
  const { ledgerId, entryId } = entry.position;
  if (mustRunAlone) return [ledgerId, entryId, redeliveryCount, messagesCount, acknowledgedIndexes, true];
  if (acknowledgedIndexes.length === 0) return [ledgerId, entryId, redeliveryCount, messagesCount];
  return [ledgerId, entryId, redeliveryCount, messagesCount, acknowledgedIndexes];
}

export function deliveryOf([, , redeliveryCount, messagesCount, acknowledgedIndexes, mustRunAlone]: WireDelivery, entry: StoredEntry): Delivery {
  const delivery = new EntryDelivery(entry);
  delivery.redeliveryCount = redeliveryCount;
  delivery.messagesCount = messagesCount;
  delivery.mustRunAlone = mustRunAlone === true;
  if (acknowledgedIndexes !== undefined) delivery.acknowledgedIndexes = acknowledgedIndexes;
  return delivery;
}

export function toWireId({ ledgerId, entryId, batchIndexes, batchSize = 0 }: MessageIds): WireId {
  return batchIndexes === undefined ? [ledgerId, entryId] : [ledgerId, entryId, batchIndexes, batchSize];
}

export function fromWireId([ledgerId, entryId, batchIndexes, batchSize]: WireId): MessageIds {
  return batchIndexes === undefined ? { ledgerId, entryId } : { ledgerId, entryId, batchIndexes, batchSize };
}

export function toWireError(error: unknown): WireError {
  if (error instanceof DaybookError) return { code: error.code, message: error.message, retry: error.retry };
  const { code, message, status } = error instanceof Refused ? error : new Refused(500, 'an unexpected error, see the log of the broker');
  return { code, message, status };
}

export function fromWireError(error: WireError): Error {
  return 'retry' in error ? new DaybookError(error.code, error.retry, error.message) : new Refused(error.status, error.message, error.code);
}
