import { batchMessagesMax, type Position } from '@daybook/proto';
import { topicErrors } from '../../common/contract/errors.ts';
import type { MessageIds } from '../../common/contract/topic.ts';
import type { TopicFeature } from '../../common/contract/topic-feature.ts';
import type {
  ParticipantCalls,
  ParticipantReport,
  TransactionalAck,
  TransactionCallBody,
  TransactionUse,
} from '../../common/contract/transactions.ts';
import { checkParticipant, coordinatorOf, isCoordinatorTopic } from '../../common/contract/transactions.ts';
import type { AbortedWord } from '../../features/transactions/aborted-entries.ts';
import { Coordinator } from '../../features/transactions/coordinator.ts';
import type { RecoveredParticipant } from '../../features/transactions/participant-recovery.ts';
import { recoverParticipant } from '../../features/transactions/participant-recovery.ts';
import type { ParticipatingTopic } from '../../features/transactions/topic-participant.ts';
import { isAnyAcknowledged, TopicParticipant } from '../../features/transactions/topic-participant.ts';
import type { TransactionHost } from '../../features/transactions/transaction-host.ts';
import type { ManagedLedger } from '../../storage/managed-ledger-api.ts';
import { lastStable } from '../../storage/visibility.ts';
import { withBatchSize } from '../base/start-position.ts';

/** Opens a topic's participant or coordinator on first use, and closes it with the topic. */
export class TopicTransactions implements ParticipantCalls, TopicFeature {
  /** Undefined until a transaction uses the topic. */
  participant: TopicParticipant | undefined;
  readonly #host: TransactionHost;
  readonly #topic: ParticipatingTopic;
  readonly #log: ManagedLedger;
  #opening: Promise<TopicParticipant> | undefined;
  #coordinator: Promise<Coordinator> | undefined;
  #closing: Promise<void> | undefined;

  constructor(host: TransactionHost, topic: ParticipatingTopic, log: ManagedLedger, recovered: RecoveredParticipant | undefined) {
    this.#host = host;
    this.#topic = topic;
    this.#log = log;
    this.participant = recovered && new TopicParticipant(host, topic, log, recovered);
  }

  coordinator(): Promise<Coordinator> {
    this.#topic.assertOpen();
    this.#coordinator ??= Coordinator.open(this.#host, this.#topic, this.#log).catch((error: Error) => this.#openFailed(error));
    return this.#coordinator;
  }

  /** See {@link TopicParticipant.admit}. */
  admit(use: TransactionUse): Promise<void> | undefined {
    return this.participant === undefined ? this.#participantFor(use).then((opened) => opened.admit(use)) : this.participant.admit(use);
  }

  async acknowledge(request: TransactionalAck): Promise<void> {
    const participant = this.participant ?? (await this.#participantFor(request, request.subscription));
    const ids: MessageIds[] = [];
    for (const given of request.ids) {
      const { ledgerId, entryId, batchIndexes: indexes, batchSize: claimed = 0 } = await withBatchSize(this.#log, given);
      const batchSize = Math.min(claimed, batchMessagesMax);
      const batchIndexes = indexes?.filter((index) => index >= 0 && index < batchSize);
      if (batchIndexes === undefined) ids.push({ ledgerId, entryId });
      else if (batchIndexes.length > 0) ids.push({ ledgerId, entryId, batchIndexes, batchSize });
    }
    await participant.acknowledge({ ...request, ids });
  }

  /** Writes even if it knows nothing of the transaction, because that may mean that the topic has a newer owner. */
  async complete(body: TransactionCallBody<'complete'>): Promise<void> {
    await (this.participant ?? (await this.#open())).complete(body);
  }

  /** Hides entries that a restore is about to write. No entry up to `upTo` will belong to a transaction. */
  async markAborted(words: readonly AbortedWord[], upTo: Position): Promise<void> {
    const { state, stateLog } = this.participant ?? (await this.#open());
    for (const word of words) stateLog.add({ type: 'aborted', word });
    stateLog.add(state.checkpoint(upTo));
    await stateLog.flush();
  }

  async inspect({ id = '', subscription, message }: TransactionCallBody<'inspect'>): Promise<ParticipantReport> {
    const state = this.participant?.state;
    const report = { lastStable: lastStable(this.#log), first: state?.published.get(id)?.positions[0] };
    if (subscription === undefined) return { ...report, openCount: state?.published.size ?? 0, cumulativeAck: undefined, messageState: undefined };
    const { cursor } = this.#topic.subscriptions.get(subscription);
    const reserved = state?.reserved.get(subscription);
    const stateOf = (one: MessageIds): ParticipantReport['messageState'] => {
      if (isAnyAcknowledged(cursor, one)) return 'acknowledged';
      return reserved?.conflictWith({ id, subscription, message: one, isCumulative: false }) === undefined ? 'free' : 'reserved';
    };
    return {
      ...report,
      openCount: [...(state?.pendingAcks.values() ?? [])].filter((acks) => acks.some((ack) => ack.subscription === subscription)).length,
      cumulativeAck: reserved?.cumulative?.id === id ? reserved.cumulative.message : undefined,
      messageState: message && stateOf(await withBatchSize(this.#log, message)),
    };
  }

  /** The log of the coordinator or participant; undefined if the topic has neither. */
  async stateLog(): Promise<ManagedLedger | undefined> {
    return (isCoordinatorTopic(this.#topic.name) ? await this.coordinator() : this.participant)?.stateLog.log;
  }

  stop(error: Error): void {
    void this.close(error);
  }

  /** Idempotent, and never rejects. */
  close(error: Error): Promise<void> | undefined {
    this.#closing ??= (this.participant?.close(error) ?? (this.#opening ?? this.#coordinator)?.then((opened) => opened.close(error)))?.catch(
      () => {},
    );
    return this.#closing;
  }

  /** Only a valid transaction may give the topic a state log. */
  async #participantFor({ id, role }: TransactionUse, subscription?: string): Promise<TopicParticipant> {
    checkParticipant(this.#topic.name);
    await this.#host.transactions.call(coordinatorOf(id), 'enlist', { id, role, topic: this.#topic.name.full, subscription });
    return this.#open();
  }

  #open(): Promise<TopicParticipant> {
    this.#topic.assertOpen();
    this.#opening ??= recoverParticipant(this.#host, this.#log).then(
      (recovered) => {
        this.participant = new TopicParticipant(this.#host, this.#topic, this.#log, recovered);
        return this.participant;
      },
      (error: Error) => this.#openFailed(error),
    );
    return this.#opening;
  }

  #openFailed(cause: Error): never {
    this.#topic.lose(cause);
    throw topicErrors.UNAVAILABLE(this.#topic.name.full, cause.message, { cause });
  }
}
