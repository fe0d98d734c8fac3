import { levelTexts, type MessageRate, quotaOfRate } from '../../cluster/policies/message-rate.ts';
import type { Excess, Reason } from '../../common/contract/explanation.ts';
import type { ManagedLedger } from '../../storage/managed-ledger-api.ts';
import { isMigratingIn, loadingKey } from '../base/log-properties.ts';
import type { Producers } from './producers.ts';
import type { PublishControl } from './publish-control.ts';

export function beingLoaded({ properties }: Pick<ManagedLedger, 'properties'>): Reason {
  const [what, wayOut] = isMigratingIn(properties)
    ? ['a migration', 'finish it with daybook migrate --from URL --cut-over, or undo it with --abort']
    : ['a restore or import', 'wait for it, run it again if it was interrupted, or cancel an import: daybook import TOPIC --cancel'];
  return { code: 'being-loaded', text: `${what} into the topic has not finished: producers and consumers are refused`, wayOut };
}

export const sealedSegment: Reason = { code: 'sealed', text: 'the segment is sealed: its children take its keys', wayOut: undefined };

export const segmentWithoutConsumers: Reason = {
  code: 'no-consumers',
  text: 'no consumer is connected to this segment: ordered consumers connect only when they have received its parents',
  wayOut: 'connect a consumer, or acknowledge the messages in the parent segments',
};

/** Why producers of a topic wait or are refused; one reason at least. */
export function explainPublishing(
  log: ManagedLedger,
  control: PublishControl | undefined,
  { count: producersCount, migration }: Pick<Producers, 'count' | 'migration'>,
): Reason[] {
  if (log.properties.has(loadingKey)) return [beingLoaded(log)];
  if (migration !== undefined) return [migration.explain()];
  if (log.terminatedAt !== undefined) {
    return [{ code: 'terminated', text: 'the topic was terminated: it accepts no more messages', wayOut: 'publish to another topic' }];
  }
  const reasons: Reason[] = [];
  const excess = control?.quota?.excess;
  if (excess !== undefined) reasons.push({ ...backlogQuotaReason(excess), backlogBytes: control?.quota?.backlogBytes });
  const rate = control?.limitedBy;
  if (rate !== undefined) reasons.push(rateReason('publish', rate));
  const { state, pendingAppendsCount, writeFailure } = log.internalStats();
  if (state !== 'LedgerOpened' && writeFailure !== undefined) {
    reasons.push({
      code: 'storage',
      text: `${pendingAppendsCount} messages wait to be stored: ${writeFailure}`,
      wayOut: 'start the bookies that are missing, or add bookies; pending messages are then stored, or their producers get an error',
      pendingAppendsCount,
    });
  } else if (log.isFull) {
    reasons.push({
      code: 'append-memory',
      text: `${pendingAppendsCount} messages with ${log.pendingBytes} bytes are being stored and fill the write buffer: producers wait`,
      wayOut: 'the bookies are slow, or too few: check their disks',
      pendingAppendsCount,
      pendingBytes: log.pendingBytes,
    });
  }
  if (reasons.length > 0) return reasons;
  if (producersCount === 0) return [{ code: 'no-producers', text: 'no producer is connected', wayOut: 'connect a producer' }];
  return [{ code: 'taking', text: 'messages are accepted without delay', wayOut: undefined, producersCount }];
}

export function backlogQuotaReason({ action, detail, type, limit }: Excess): Reason {
  return {
    code: 'backlog-quota',
    text: `the backlog quota is exceeded: ${detail}; producers ${action === 'producer_request_hold' ? 'wait' : 'get errors'}`,
    wayOut: 'consume or expire the backlog, delete unused subscriptions, or raise the policy backlogQuota',
    policy: action,
    quotaType: type,
    limit,
  };
}

/** Why producers wait for a rate. Those of a non-persistent topic also wait for their tenant's dispatch rate. */
export function rateReason(direction: 'publish' | 'dispatch', rate: MessageRate): Reason {
  const { level, waitMs } = rate;
  const { quota } = quotaOfRate(direction, rate);
  const limit = quota === undefined ? `the publish rate limit of the ${levelTexts[level]}` : `the tenant's quota ${quota}`;
  return {
    code: 'publish-rate',
    text: `${limit} is reached for another ${waitMs} ms: producers wait`,
    wayOut:
      quota === undefined
        ? 'to go faster, raise the policy publishRate, the rates of the resource group, or the setting brokerPublisherThrottlingMaxMessageRate of the broker'
        : 'to go faster, ask a superuser to raise the quota',
    level,
    waitMs,
    ...(quota !== undefined && { quota }),
  };
}
