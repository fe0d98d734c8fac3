import { parseTopicName } from '@daybook/proto';
import { bytesText, eachInSteps } from '@daybook/runtime/internal';
import { quotaCeilings } from '../../cluster/policies/backlog-quota.ts';
import type { Survey, SurveyedSubscription, TopicCondition } from '../../common/contract/diagnosis.ts';
import type { Reason } from '../../common/contract/explanation.ts';
import type { QuotaName, QuotaValues } from '../../common/contract/quotas.ts';
import type { TransactionReport } from '../../common/contract/transactions.ts';
import { reasonsOf } from '../../features/subscriptions/reasons.ts';
import { backlogQuotaReason } from '../../topics/publish/explain-publishing.ts';
import * as actions from './actions.ts';
import { commandLine, counted, explained, type Finding, short, topicsText } from './findings.ts';
import { isOfReplication, type ReplicationCondition, ReplicationFindings } from './replication-findings.ts';
import { rowOf, troubleOf, type WholeSubscription, wholeSubscriptions, wholeTopic } from './subscription-list.ts';
import type { HasLasted } from './thresholds.ts';
import { lastingObstacles } from './topic-watch.ts';
import type { Viewer } from './viewer.ts';

type OwnCondition = Exclude<TopicCondition, ReplicationCondition>;

/** More subscriptions of one topic without consumers are one problem. */
const separateFindingsMax = 10;

export interface Judging {
  readonly viewer: Viewer;
  readonly hasLasted: HasLasted;
}

/** A job for `inSlices`. The partitions of a topic share one finding. */
export function* surveyFindings(surveys: readonly Survey[], judging: Judging): Generator<void, Finding[]> {
  const findings: Finding[] = [];
  const add = (finding: Finding | undefined): unknown => finding !== undefined && findings.push(finding);
  const subscriptions = yield* wholeSubscriptions(surveys.map((survey) => survey.subscriptions));
  const unattended = new Map<string, Finding[]>();
  yield* eachInSteps(subscriptions, 500, (whole) => {
    const finding = subscriptionFinding(whole, judging);
    if (finding?.kind !== 'no-consumers') add(finding);
    else if (unattended.get(whole.topic)?.push(finding) === undefined) unattended.set(whole.topic, [finding]);
  });
  yield* eachInSteps(unattended, 500, ([topic, all]) => findings.push(...(all.length > separateFindingsMax ? [manyUnattended(topic, all)] : all)));
  const merged = new Map<string, OwnCondition>();
  const replication = new ReplicationFindings(judging.viewer, judging.hasLasted);
  const merge = (condition: TopicCondition): void => (isOfReplication(condition) ? replication.add(condition) : mergeCondition(merged, condition));
  for (const { conditions } of surveys) yield* eachInSteps(conditions, 500, merge);
  yield* eachInSteps(replication.findings(), 500, add);
  yield* eachInSteps(merged.values(), 500, (condition) => add(conditionFinding(condition, judging)));
  return findings;
}

function subscriptionFinding(whole: WholeSubscription, { viewer, hasLasted }: Judging): Finding | undefined {
  const trouble = troubleOf(whole, hasLasted);
  if (trouble === undefined) return undefined;
  const { kind, forMs, worst, partsCount } = trouble;
  const describe: Finding['describe'] = () => {
    const { topic, subscription, backlog, rateIn, ackRate } = rowOf(whole, hasLasted);
    const subject = { topic, subscription };
    const name = `Subscription ${subscription} of ${short(topic)}`;
    const dueCount = whole.parts.reduce((count, { delayedCount = 0 }) => count - delayedCount, backlog);
    const waiting = `${counted(dueCount, 'message')} ${dueCount === 1 ? 'waits' : 'wait'}`;
    const command = commandLine('admin explain subscription', short(topic), subscription);
    const clear = actions.clearBacklog(viewer, subject);
    const where = partsCount < whole.parts.length ? ` on ${counted(partsCount, 'partition')}` : '';
    if (kind === 'no-consumers') {
      const { cause, remedy } = explained(reasonsOf([{ kind }]), [...clear, ...actions.deleteSubscription(viewer, subject)]);
      const text = `${remedy.text}, or delete the subscription if it is no longer used`;
      return { subject, summary: `${name} has no consumers${where}: ${waiting}`, cause, remedy: { ...remedy, text } };
    }
    const reasons = (worst.reasons ?? []).map((reason) => forOperator(ofWhole(reason, worst, whole), viewer));
    const offered = reasons.flatMap((reason) => actions.against(viewer, { ...subject, partition: worst.topic }, reason));
    const all = [...new Map(offered.map((action) => [action.label, action])).values(), ...clear];
    const isStalled = kind === 'stalled-subscription';
    const own: Reason = isStalled
      ? { code: kind, text: 'its consumers acknowledge nothing', wayOut: "check the consumers' logs" }
      : { code: kind, text: `${rateIn} messages arrive per second, and ${ackRate} are acknowledged`, wayOut: 'add consumers, or make them faster' };
    const isExplained = isStalled && reasons.some(({ code }) => lastingObstacles.includes(code));
    const summary = `${name} is ${isStalled ? 'stalled' : 'falling behind'}${where}: ${waiting}`;
    return { subject, summary, ...explained(isExplained ? reasons : [own, ...reasons], all, command) };
  };
  return { kind, severity: kind === 'stalled-subscription' ? 'critical' : 'warning', forMs, describe };
}

/** The numbers in a reason are those of one partition. They become a sum if all partitions have the reason, and otherwise name that partition. */
function ofWhole(reason: Reason, worst: SurveyedSubscription, { parts }: WholeSubscription): Reason {
  if (parts.length === 1) return reason;
  const heldCounts = parts.map(({ reasons }) => Number(reasons?.find(({ code }) => code === 'all-delivered')?.heldCount));
  const heldCount = heldCounts.reduce((sum, count) => sum + count);
  if (reason.code === 'all-delivered' && heldCount > 0) return reasonsOf([{ kind: 'all-delivered', heldCount }])[0] as Reason;
  return { ...reason, text: `on partition ${parseTopicName(worst.topic).partition}, ${reason.text}` };
}

function manyUnattended(topic: string, all: readonly Finding[]): Finding {
  const describe: Finding['describe'] = () => ({
    subject: { topic },
    summary: `${counted(all.length, 'subscription')} of ${short(topic)} have a backlog and no consumers`,
    cause: 'nobody is connected to them, which is normal if each belongs to one user',
    remedy: {
      text: 'for users, issue user tokens or set the subscriptionAuthMode Private; otherwise start the consumers, or delete the subscriptions',
      command: commandLine('admin topics show', short(topic)),
      actions: [],
    },
  });
  const forMs = all.reduce<number | null>((longest, one) => ((one.forMs ?? -1) > (longest ?? -1) ? one.forMs : longest), null);
  return { kind: 'no-consumers', severity: 'warning', forMs, describe };
}

/** `explain` also addresses the authors of clients. A remedy names only what its viewer can do. */
function forOperator(reason: Reason, { isSuperuser }: Viewer): Reason {
  const { code, wayOut } = reason;
  if (actions.heldByConsumers.includes(code)) {
    const release = isSuperuser ? 'restart or disconnect the consumers' : 'restart the consumers or unload the topic';
    return { ...reason, wayOut: `${release}, so that their unacknowledged messages are delivered again` };
  }
  const own = wayOut?.replace(/^acknowledge messages, or /, '');
  return { ...reason, wayOut: isSuperuser ? own?.replace('ask a superuser to ', '') : own };
}

/** Adds a condition to those of its kind and whole topic. */
function mergeCondition(merged: Map<string, OwnCondition>, condition: OwnCondition): void {
  const topic = wholeTopic(condition.topic);
  const key = `${condition.kind} ${topic}`;
  const known = merged.get(key);
  const longest = known !== undefined && (known.forMs ?? 0) >= (condition.forMs ?? 0) ? known : condition;
  const sum = known?.kind === 'dead-letters' && condition.kind === 'dead-letters' && { count: known.count + condition.count };
  // The raised quota has to suffice for the fullest partition.
  const fullest =
    known?.kind === 'backlog-quota' && condition.kind === 'backlog-quota' && (known.excess.used > condition.excess.used ? known : condition);
  merged.set(key, { ...(fullest || longest), ...sum, topic, forMs: longest.forMs });
}

function conditionFinding(condition: OwnCondition, { viewer, hasLasted }: Judging): Finding | undefined {
  const { kind, topic, forMs } = condition;
  const subject = { topic };
  switch (kind) {
    case 'dead-letters': {
      if (condition.isBeingHandled && !hasLasted(forMs ?? 0, 'deadLettersMs')) return undefined;
      const { count, redriveError } = condition;
      const describe: Finding['describe'] = () => ({
        subject,
        summary: `${counted(count, 'dead letter')} ${count === 1 ? 'waits' : 'wait'} in ${short(topic)}`,
        cause: `a consumer failed to process ${count === 1 ? 'this message' : 'these messages'} within its redelivery limit${redriveError ? `; the last redrive reported: ${redriveError}` : ''}`,
        remedy: {
          text: 'inspect the messages and fix the consumer, then redrive them, or discard them',
          command: commandLine('admin dead-letters redrive', short(topic)),
          actions: actions.againstDeadLetters(viewer, topic),
        },
      });
      return { kind, severity: 'warning', forMs, describe };
    }
    case 'backlog-quota': {
      const describe: Finding['describe'] = () => {
        const { excess, slowest, slowestRemote } = condition;
        const { type, used, limit } = excess;
        const detail = type === 'message_age' ? excess.detail : `${bytesText(used)} are unacknowledged, and the limit is ${bytesText(limit)}`;
        const subscription = slowest !== undefined && viewer.may('consumer', parseTopicName(topic), slowest) ? slowest : undefined;
        const clear = subscription === undefined ? [] : actions.clearBacklog(viewer, { topic, subscription });
        const ceiling = quotaCeilings(condition.retention)[type];
        const reason = backlogQuotaReason({ ...excess, detail });
        const retention = type === 'message_age' ? counted(ceiling, 'second') : bytesText(ceiling);
        const wayOut = ceiling > 2 * used ? reason.wayOut : `${reason.wayOut}, which must stay below the topic's retention of ${retention}`;
        const { cause, remedy } = explained(
          [{ ...reason, ...(wayOut !== undefined && { wayOut }) }],
          [...actions.raiseBacklogQuota(viewer, topic, excess, ceiling), ...clear],
        );
        const summary = `The backlog quota of ${short(topic)} stops its producers`;
        const last = slowestRemote ? `replication to cluster ${slowestRemote}` : subscription && `subscription ${subscription}`;
        return { subject, summary, cause: last === undefined ? cause : `${cause}; ${last} is furthest behind`, remedy };
      };
      return { kind, severity: 'critical', forMs, describe };
    }
    default: {
      if (!hasLasted(forMs, 'failureMs')) return undefined;
      const isWrite = kind === 'failing-writes';
      const describe: Finding['describe'] = () => ({
        subject,
        summary: `${short(topic)} cannot ${isWrite ? 'store messages' : 'offload to tiered storage'}`,
        ...explained([condition.reason], [], commandLine('admin explain topic', short(topic))),
      });
      return { kind, severity: isWrite ? 'critical' : 'warning', forMs, describe };
    }
  }
}

/** Names only the topics that the viewer may see. */
export function transactionFinding(report: TransactionReport, nowMs: number, { viewer, hasLasted }: Judging): Finding | undefined {
  const { id: transaction, role, openedMs, timeoutMs, outcome } = report;
  const forMs = Math.max(0, nowMs - openedMs);
  if (!hasLasted(forMs, 'transactionMs')) return undefined;
  const visible = report.participants.filter(({ topic, subscription }) =>
    viewer.may(subscription === undefined ? 'topic user' : 'consumer', parseTopicName(topic), subscription),
  );
  const published = visible.filter(({ subscription }) => subscription === undefined);
  const isHolding = published.length > 0;
  const [topic, ...others] = new Set((isHolding ? published : visible).map((participant) => wholeTopic(participant.topic)));
  if (topic === undefined) return undefined;
  const describe: Finding['describe'] = () => {
    const subject = { transaction, topic };
    const summary = `Transaction ${transaction} ${isHolding ? 'blocks' : 'holds acknowledgements on'} ${topicsText(topic, others.length)}`;
    if (outcome !== undefined) {
      const cause = `it is ${outcome}, but one of its topics has not recorded that yet`;
      return { subject, summary, cause, remedy: { text: 'make its topics available; the coordinator keeps retrying', actions: [] } };
    }
    const reasons = reasonsOf([{ kind: isHolding ? 'open-transaction' : 'pending-acknowledgement', transaction }]);
    const { cause, remedy } = explained(reasons, actions.abortTransaction(viewer, transaction));
    const owner = viewer.isSuperuser && role !== undefined ? `; role ${role} began it` : '';
    return { subject, summary, cause: `${cause}${owner}; it times out in ${Math.max(0, Math.ceil((timeoutMs - forMs) / 60_000))} min`, remedy };
  };
  return { kind: 'blocking-transaction', severity: isHolding ? 'critical' : 'warning', forMs, describe };
}

/** `reason` comes from `TenantQuotas.explain`. */
export function tenantQuotaFinding(tenant: string, quotas: QuotaValues, reason: Reason, viewer: Viewer): Finding {
  const reached = { quota: reason.quota as QuotaName, used: Number(reason.used) };
  const isSize = reached.quota === 'maxStoredBytes';
  const text = isSize
    ? `it stores ${bytesText(reached.used)}, and the limit is ${bytesText(Number(reason.limit))}: producers get errors`
    : reason.text;
  return {
    kind: 'tenant-quota',
    severity: isSize ? 'critical' : 'warning',
    forMs: null,
    describe: () => ({
      subject: { tenant },
      summary: `Tenant ${tenant} has reached its quota ${reached.quota}`,
      ...explained(
        [forOperator({ ...reason, text }, viewer)],
        actions.raiseTenantQuota(viewer, tenant, quotas, reached),
        commandLine('admin tenants usage', tenant),
      ),
    }),
  };
}
