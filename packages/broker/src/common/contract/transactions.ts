import { type Position, parseTopicName, partitionedTopicOf, partitionOf, type TopicName } from '@daybook/proto';
import { DaybookError } from '@daybook/runtime';
import { topicErrors } from './errors.ts';
import { defineRequestErrors } from './request-errors.ts';
import type { MessageFacts, MessageIds } from './topic.ts';

/** `coordinator:number`. Pulsar calls the two parts the most and least significant bits. */
export type TransactionId = string;
export type TransactionOutcome = 'committed' | 'aborted';

export const transactionErrors = defineRequestErrors('TRANSACTION', {
  DISABLED: { status: 405, retry: 'never', text: () => 'Transactions are not enabled: set transactionCoordinatorEnabled' },
  ID_INVALID: { status: 400, retry: 'never', text: (text: string) => `${text} is not a transaction id: expected two numbers, such as 0:17` },
  NOT_FOUND: { status: 404, retry: 'never', text: (id: string) => `Transaction ${id} not found: it has ended, or never began` },
  NOT_OPEN: { status: 409, retry: 'never', text: (id: string, state: string) => `Transaction ${id} is no longer open: it has ${state}` },
  NOT_OWNER: { status: 403, retry: 'never', text: (id: string) => `Transaction ${id} belongs to another role` },
  CONFLICT: {
    status: 409,
    retry: 'never',
    text: (id: string, message: string, why: string) => `Transaction ${id} cannot acknowledge message ${message}: ${why}`,
  },
  TIMEOUT_INVALID: {
    status: 400,
    retry: 'never',
    text: (maxMs: number) => `A transaction's timeout must be 1 to ${maxMs} ms (setting transactionMaxTimeoutMs)`,
  },
  TOO_MANY: {
    status: 429,
    retry: 'later',
    text: (max: number) => `The coordinator already has ${max} open transactions (setting maxActiveTransactionsPerCoordinator)`,
  },
  TOO_MANY_OF_ROLE: {
    status: 429,
    retry: 'later',
    text: (role: string, count: number, max: number) =>
      `Role ${role} has ${count} open transactions, and the rest of the coordinator's ${max} are reserved for other roles: commit or abort some (setting maxActiveTransactionsPerCoordinator)`,
  },
  QUOTA_REACHED: {
    status: 429,
    retry: 'later',
    text: (reached: string) => `${reached}. Commit or abort some, or ask a superuser to raise the quota`,
  },
  TOO_LARGE: { status: 413, retry: 'never', text: (id: string, limit: string) => `Transaction ${id} exceeds the limit of ${limit}` },
  COORDINATOR_TOPIC: {
    status: 405,
    retry: 'never',
    text: () => 'This topic holds the transaction coordinators: it cannot be deleted or used in a transaction',
  },
});

/** True if a transaction was refused, as opposed to a failure of storage or of a broker. */
export function isTransactionRefusal(error: unknown): boolean {
  return error instanceof DaybookError && error.code.startsWith('TRANSACTION_');
}

/** Partition n hosts coordinator n, which is owned, moved and fenced with it. */
export const coordinatorsTopic: TopicName = parseTopicName('persistent://pulsar/system/transaction_coordinator_assign');

export function isCoordinatorTopic(name: TopicName): boolean {
  return partitionedTopicOf(name).full === coordinatorsTopic.full;
}

/** Throws unless transactions may use this topic. */
export function checkParticipant(name: TopicName): void {
  if (name.domain !== 'persistent') throw topicErrors.NOT_PERSISTENT('A transaction');
  if (isCoordinatorTopic(name)) throw transactionErrors.COORDINATOR_TOPIC();
}

/** Undefined for a valid id. */
export function transactionIdFault(id: string): Error | undefined {
  return /^(0|[1-9]\d{0,3}):(0|[1-9]\d{0,14})$/.test(id) ? undefined : transactionErrors.ID_INVALID(JSON.stringify(id.slice(0, 60)));
}

export function transactionIdParts(id: TransactionId): [coordinator: number, number: number] {
  const fault = transactionIdFault(id);
  if (fault !== undefined) throw fault;
  return id.split(':').map(Number) as [number, number];
}

export function coordinatorOf(id: TransactionId): TopicName {
  return partitionOf(coordinatorsTopic, transactionIdParts(id)[0]);
}

/** The transaction in which a message was published. */
export function transactionOf({
  transactionMostBits: most,
  transactionLeastBits: least,
}: Pick<MessageFacts, 'transactionMostBits' | 'transactionLeastBits'>): TransactionId | undefined {
  return most === undefined || least === undefined ? undefined : `${most}:${least}`;
}

export interface TransactionUse {
  readonly id: TransactionId;
  /** Must be the role that began the transaction, or a superuser. */
  readonly role: string | undefined;
}

/** A topic that a transaction publishes to, or a subscription on which it acknowledges. */
export interface Participant {
  readonly topic: string;
  readonly subscription?: string | undefined;
}

export interface TransactionalAck extends TransactionUse {
  readonly subscription: string;
  readonly ids: readonly MessageIds[];
  readonly isCumulative: boolean;
}

/** Each result is durable when it is returned. */
export interface CoordinatorCalls {
  begin(body: { role: string | undefined; timeoutMs?: number | undefined }): Promise<TransactionId>;
  /** The participant will be told the outcome. Idempotent. */
  enlist(body: TransactionUse & Participant): Promise<void>;
  /** Idempotent for recent transactions. */
  end(body: TransactionUse & { outcome: TransactionOutcome; isByOperator?: boolean }): Promise<void>;
  /** Those of `ids` whose outcome the topic will never be told. */
  orphans(body: { topic: string; ids: readonly TransactionId[] }): Promise<TransactionId[]>;
  /** Lists one unfinished transaction, or the oldest `countMax`. */
  describe(body: { id?: TransactionId; countMax: number; tenant?: string }): Promise<CoordinatorReport>;
}

export interface ParticipantCalls {
  /** Reserves all of the messages until the transaction ends, or none: `TRANSACTION_CONFLICT`. */
  acknowledge(body: TransactionalAck): Promise<void>;
  /** Applies a decision. Durable when it resolves, and idempotent. */
  complete(body: { id: TransactionId; outcome: TransactionOutcome }): Promise<void>;
  inspect(body: { id?: TransactionId; subscription?: string | undefined; message?: MessageIds }): Promise<ParticipantReport>;
}

export type TransactionCalls = CoordinatorCalls & ParticipantCalls;
export type TransactionCallBody<N extends keyof TransactionCalls> = Parameters<TransactionCalls[N]>[0];

/** A call as it travels between brokers, as JSON. */
/** Transactions as any broker offers them. Front ends check permissions on topics first. */
export interface Transactions {
  /** Creates the first coordinator if necessary. `TRANSACTION_DISABLED`. */
  coordinatorsCount(): Promise<number>;
  /** Calls a coordinator or a participant on whichever broker serves its topic, and waits for one that is moving. */
  call<N extends keyof TransactionCalls>(topic: TopicName, name: N, body: TransactionCallBody<N>): ReturnType<TransactionCalls[N]>;
}

export interface TransactionReport {
  readonly id: TransactionId;
  readonly role: string | undefined;
  readonly openedMs: number;
  readonly timeoutMs: number;
  /** Set while the participants are being told. */
  readonly outcome: TransactionOutcome | undefined;
  readonly participants: readonly Participant[];
}

export interface CoordinatorReport {
  readonly nextNumber: number;
  readonly unfinishedCount: number;
  /** The open transactions that use topics of the tenant that was asked about. */
  readonly tenantCount?: number;
  /** Oldest first. */
  readonly transactions: readonly TransactionReport[];
}

export interface ParticipantReport {
  readonly lastStable: Position;
  /** Transactions with pending acknowledgements on the subscription; without one, with published messages. */
  readonly openCount: number;
  /** The first message that the transaction has published. */
  readonly first: Position | undefined;
  readonly cumulativeAck: Position | undefined;
  readonly messageState: 'reserved' | 'acknowledged' | 'free' | undefined;
}
