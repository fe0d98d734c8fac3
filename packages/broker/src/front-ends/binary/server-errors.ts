import type { ServerError } from '@daybook/proto';
import { protoErrors } from '@daybook/proto';
import type { Logger } from '@daybook/runtime';
import { DaybookError } from '@daybook/runtime';
import { authErrors } from '../../common/contract/auth-errors.ts';
import { topicErrors } from '../../common/contract/errors.ts';
import { quotaErrors } from '../../common/contract/quotas.ts';
import { transactionErrors } from '../../common/contract/transactions.ts';
import { schemaErrors } from '../../common/schemas/errors.ts';
import { Refused, statusOf } from '../shared/error-mapping.ts';

/** A refusal that exists only in the binary protocol. */
export class Rejection extends Error {
  readonly error: ServerError;
  /** For the audit log. */
  readonly code: string;

  constructor(error: ServerError, message: string, code: string = error) {
    super(message);
    this.error = error;
    this.code = code;
  }
}

export interface Failure {
  readonly error: ServerError;
  readonly message: string;
}

const rows: readonly (readonly [ServerError, ...{ readonly code: string }[]])[] = [
  ['TopicNotFound', topicErrors.NOT_FOUND, topicErrors.NAMESPACE_NOT_FOUND, topicErrors.NOT_CREATED, schemaErrors.NOT_FOUND],
  ['SubscriptionNotFound', topicErrors.SUBSCRIPTION_NOT_FOUND],
  ['ProducerBusy', topicErrors.PRODUCER_BUSY, topicErrors.TAKEN, topicErrors.TOO_MANY_PRODUCERS],
  ['ProducerFenced', topicErrors.PRODUCER_FENCED],
  ['ConsumerBusy', topicErrors.CONSUMER_BUSY, topicErrors.TOO_MANY_CONSUMERS, topicErrors.TOO_MANY_CONSUMERS_OF_SUBSCRIPTION],
  ['NotAllowedError', topicErrors.TOO_MANY_SUBSCRIPTIONS, topicErrors.TOO_MANY_TOPICS, topicErrors.SUBSCRIBED_TOO_OFTEN],
  ['TransactionNotFound', transactionErrors.NOT_FOUND, transactionErrors.ID_INVALID, transactionErrors.NOT_OWNER, transactionErrors.NOT_OPEN],
  ['TransactionConflict', transactionErrors.CONFLICT],
  ['NotAllowedError', transactionErrors.TOO_MANY, transactionErrors.TOO_MANY_OF_ROLE, transactionErrors.QUOTA_REACHED],
  ['NotAllowedError', quotaErrors.QUOTA_REACHED, authErrors.USER_BUSY],
  ['ProducerBlockedQuotaExceededException', quotaErrors.STORAGE_QUOTA_REACHED],
  ['TopicTerminatedError', topicErrors.TERMINATED],
  ['MetadataError', topicErrors.SUBSCRIPTION_IN_USE],
  ['IncompatibleSchema', schemaErrors.INVALID, schemaErrors.INCOMPATIBLE, schemaErrors.REQUIRED, schemaErrors.UPDATES_DISABLED],
  ['AuthenticationError', authErrors.MISSING, authErrors.REFUSED, authErrors.TOO_MANY_FAILED],
  ['AuthorizationError', authErrors.FORBIDDEN, authErrors.NOT_FOR_USERS, authErrors.USER_LIMIT, authErrors.USER_REVOKED],
  ['InvalidTopicName', protoErrors.TOPIC_NAME_INVALID],
  ['ChecksumError', protoErrors.MESSAGE_CHECKSUM_MISMATCH],
];
const byCode = new Map(rows.flatMap(([error, ...ours]) => ours.map(({ code }) => [code, error] as const)));

/**
 * Clients retry by the error code. Permanent errors become `NotAllowedError`, on which all of them give up. Lookups pass
 * `MetadataError` for temporary ones, because `ServiceNotReady` there makes clients close a shared connection.
 */
export function failureOf(error: unknown, logger: Pick<Logger, 'error'>, temporary: ServerError = 'ServiceNotReady'): Failure {
  if (error instanceof Rejection) return { error: error.error, message: error.message };
  if (error instanceof Refused) return { error: error.status >= 500 ? temporary : 'NotAllowedError', message: error.message };
  if (error instanceof DaybookError) {
    const isPermanent = error.retry === 'never' && (statusOf(error) ?? 500) < 500;
    return { error: byCode.get(error.code) ?? (isPermanent ? 'NotAllowedError' : temporary), message: error.message };
  }
  logger.error({ error }, 'a binary-protocol request failed unexpectedly');
  return { error: 'UnknownError', message: "Unexpected error: see the broker's log" };
}
