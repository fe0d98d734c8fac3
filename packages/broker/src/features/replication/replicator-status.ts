import { errorCode, isoTime } from '@daybook/runtime';
import type { Reason } from '../../common/contract/explanation.ts';
import type { ReplicatorStatus } from '../../common/contract/replication.ts';
import type { SubscriptionReading } from '../../common/contract/topic.ts';
import { noReplicationStats, type ReplicationStats } from '../../common/contract/topic-stats.ts';
import { type ManagedLedger, positionText } from '../../storage/managed-ledger-api.ts';
import { isHeld } from '../../storage/visibility.ts';
import { replicationErrors } from './errors.ts';
import { isQuotaRefusal, isRefusalOf, remoteErrors, remoteStatusOf, serverErrorOf } from './remote/errors.ts';
import type { TopicReplicator } from './topic-replicator.ts';

type Condition = Pick<ReplicatorStatus, 'state' | 'cause' | 'sinceMs'>;

export function replicatorStatus(replicator: TopicReplicator, log: ManagedLedger, wallMs: number): ReplicatorStatus {
  const { remoteCluster, cursor, oldestMs } = replicator;
  const oldestAgeMs = oldestMs === undefined ? undefined : Math.max(0, Math.round(wallMs - oldestMs));
  return { remoteCluster, ...conditionOf(replicator, log), backlog: cursor.backlog, oldestAgeMs };
}

/** What only a superuser can correct. The full texts name addresses, files and roles from the cluster's record. */
const operatorCauses: Readonly<Record<string, string>> = {
  'remote-unreachable': 'cannot be reached',
  'cluster-invalid': 'has an invalid record',
  'remote-denies': "refuses the replicator's credentials",
};

/** A cause without the details of the remote's record, which only superusers may read. */
export function causeForTenants(cause: Reason, cluster: string): Reason {
  const what = operatorCauses[cause.code];
  if (what === undefined) return { ...cause, text: cause.text.replace(/\b(pulsar(\+ssl)?|https?):\/\/\S*[^\s:]/g, `cluster ${cluster}`) };
  return { code: cause.code, text: `cluster ${cluster} ${what}`, wayOut: 'ask a superuser, who sees the details' };
}

export function unansweredSnapshots(cluster: string, localCluster: string, unansweredMs: number): Reason {
  return {
    code: 'snapshots-unanswered',
    text: `cluster ${cluster} does not answer snapshot requests, so replicated subscriptions do not advance there`,
    wayOut:
      `check that cluster ${cluster} replicates the topic back without lag, that each cluster is registered in the other under its clusterName ` +
      `(${localCluster}, ${cluster}), and that both records list the sender's role in replicatorRoles; the next message then starts a new snapshot`,
    unansweredMs,
  };
}

export function outboundStats(replicator: TopicReplicator, { monoMs, wallMs }: { monoMs: number; wallMs: number }): ReplicationStats {
  const { sent, expired, session, cursor, oldestMs = wallMs } = replicator;
  const { countPerSecond, bytesPerSecond } = sent.rate(monoMs);
  return {
    ...noReplicationStats,
    msgRateOut: countPerSecond,
    msgThroughputOut: bytesPerSecond,
    msgOutCount: sent.messagesCount,
    bytesOutCount: sent.bytesCount,
    msgRateExpired: expired.rate(monoMs).countPerSecond,
    msgExpiredCount: expired.messagesCount,
    replicationBacklog: cursor.backlog,
    connected: replicator.isConnected,
    replicationDelayInSeconds: Math.max(0, Math.floor((wallMs - oldestMs) / 1000)),
    outboundConnection: session?.producer?.description,
    outboundConnectedSince: session && isoTime(session.connectedSinceMs),
  };
}

/** For `internalStats`. */
export function replicatorReading({ cursor, readUpTo, sent, isConnected }: TopicReplicator, log: ManagedLedger): SubscriptionReading {
  return {
    position: readUpTo,
    entriesSinceMarkDelete: log.countBetween(cursor.markDelete, readUpTo),
    isWaitingForAppend: log.countBetween(readUpTo, log.lastConfirmed) === 0,
    isReading: false,
    isReadingAgain: false,
    acknowledgedCount: sent.messagesCount,
    hasConsumers: isConnected,
  };
}

function conditionOf(replicator: TopicReplicator, log: ManagedLedger): Condition {
  const { remoteCluster: cluster, cursor, entryTrouble, connectionTrouble, isConnected } = replicator;
  const isConnectionTroubled = connectionTrouble !== undefined && (!isConnected || cursor.backlog > 0);
  if (entryTrouble !== undefined && (isConnected || !isConnectionTroubled)) {
    const position = positionText(entryTrouble.position);
    const skip = `skip the entry: POST .../subscription/${cursor.name}/skip/${position}`;
    const cause = { ...entryCause(entryTrouble.error, cluster, skip), text: entryTrouble.error.message, position };
    return { state: 'paused', cause, sinceMs: entryTrouble.sinceMs };
  }
  if (isConnectionTroubled) {
    const { error, sinceMs } = connectionTrouble;
    return { state: 'disconnected', cause: { ...connectionCause(error, cluster), text: error.message }, sinceMs };
  }
  const flowing = (state: Condition['state'], code: string, text: string, wayOut?: string): Condition => ({
    state,
    cause: { code, text, wayOut },
    sinceMs: replicator.session?.connectedSinceMs,
  });
  if (!isConnected) return flowing('connecting', 'connecting', `connecting to cluster ${cluster}`);
  if (cursor.backlog === 0) return flowing('caught-up', 'caught-up', `cluster ${cluster} has confirmed every message`);
  if (isHeld(log, log.next(cursor.markDelete)))
    return flowing('waiting', 'open-transaction', 'an open transaction holds the next message', 'commit or abort it, or wait for its timeout');
  if (replicator.rate !== undefined && replicator.rate.roomCount(1) < log.countBetween(replicator.readUpTo, log.lastConfirmed))
    return flowing('waiting', 'rate-limited', 'the policy replicatorDispatchRate limits the rate', 'raise or remove the policy');
  return flowing('replicating', 'replicating', `${replicator.session?.entries.length} entries await their receipts from cluster ${cluster}`);
}

function entryCause(error: Error, cluster: string, skip: string): Pick<Reason, 'code' | 'wayOut'> {
  switch (errorCode(error)) {
    case replicationErrors.SCHEMA_REFUSED.code:
      return { code: 'schema-refused', wayOut: `upload the schema in cluster ${cluster} or relax its schema policies, or ${skip}` };
    case replicationErrors.ENTRY_REFUSED.code:
      return { code: 'entry-refused', wayOut: `raise the limit in cluster ${cluster}, or ${skip}` };
    case replicationErrors.ENTRY_UNREADABLE.code:
      return { code: 'entry-unreadable', wayOut: `check the bookies and tiered storage, or ${skip}` };
    default:
      return { code: 'retrying', wayOut: "check both brokers' logs if it lasts" };
  }
}

function connectionCause(error: Error, cluster: string): Pick<Reason, 'code' | 'wayOut'> {
  const record = `the record of cluster ${cluster}`;
  const refusal = serverErrorOf(error);
  const status = remoteStatusOf(error);
  if (remoteErrors.CLUSTER_INVALID.is(error)) return { code: 'cluster-invalid', wayOut: `correct ${record}` };
  if (replicationErrors.PARTITIONS_DIFFER.is(error))
    return { code: 'partitions-differ', wayOut: `give the topic the same partitions in cluster ${cluster}, or make it scalable in both` };
  if (refusal === 'NotAllowedError' && isRefusalOf('wrongCluster', error))
    return { code: 'cluster-invalid', wayOut: `correct the addresses in ${record}, and register each cluster under its own, distinct clusterName` };
  const setToken = `set a token that cluster ${cluster} accepts: daybook admin clusters update ${cluster} --remote-token file:PATH`;
  if (refusal === 'AuthenticationError' || status === 401) return { code: 'remote-denies', wayOut: setToken };
  if (refusal === 'AuthorizationError')
    return { code: 'remote-denies', wayOut: `grant the replicator's role produce in cluster ${cluster}, or ${setToken}` };
  if (status === 403)
    return {
      code: 'remote-denies',
      wayOut: `in cluster ${cluster}, create the partitioned topic, or grant the replicator's role produce and make it an admin of the tenant`,
    };
  if (isQuotaRefusal(error)) return { code: 'remote-quota', wayOut: `reduce the backlog or raise the quota in cluster ${cluster}` };
  if (remoteErrors.REFUSED.is(error) && isRefusalOf('missingNamespace', error))
    return { code: 'remote-refuses', wayOut: `create the tenant and the namespace in cluster ${cluster}` };
  if (refusal !== undefined || (status !== undefined && status < 500))
    return { code: 'remote-refuses', wayOut: `check the topic and its namespace in cluster ${cluster}` };
  return { code: 'remote-unreachable', wayOut: `check that cluster ${cluster} is up, the network, and ${record}` };
}
