import { parseTopicName } from '@daybook/proto';
import { cuttingOverKey } from '../../cluster/policies/auto-creation.ts';
import { deletionMarkKey, isBeingDeleted } from '../../cluster/policies/deletion-mark.ts';
import type { Policies } from '../../cluster/policies/namespace-policies.ts';
import { finding } from './cluster-findings.ts';
import { commandLine, counted, type Finding } from './findings.ts';
import { placementReason } from './placement-findings.ts';
import type { HasLasted } from './thresholds.ts';
import type { Viewer } from './viewer.ts';

/** What can keep a whole namespace from storing messages. */
export interface NamespaceFacts {
  readonly name: string;
  readonly policies: Readonly<Policies>;
  /** Why its record cannot be read. */
  readonly failure?: string | undefined;
  /** Its isolation policy allows none of the live brokers. */
  readonly hasNoBroker?: boolean;
  /** Of a namespace that is being deleted. */
  readonly topicsCount?: number | undefined;
}

export interface NamespaceJudging {
  readonly viewer: Viewer;
  readonly hasLasted: HasLasted;
  readonly nowMs: number;
  placementObstacle(policies: Readonly<Policies>): string | undefined;
}

/** The problem of every namespace that has no placement policy. */
export function defaultPlacementFindings({ viewer, placementObstacle }: NamespaceJudging): Finding[] {
  const obstacle = placementObstacle({});
  if (obstacle === undefined) return [];
  const { text: cause, wayOut: remedy = '' } = placementReason(obstacle, viewer.isSuperuser);
  return [finding('failing-writes', 'critical', null, { summary: 'The cluster cannot store messages', cause, remedy })];
}

export function namespaceFinding(facts: NamespaceFacts, judging: NamespaceJudging): Finding | undefined {
  const { name, policies, failure, hasNoBroker } = facts;
  const { viewer, placementObstacle } = judging;
  if (!viewer.administers(name.slice(0, name.indexOf('/'))) && !viewer.may('topic user', parseTopicName(`${name}/any`))) return undefined;
  const subject = { namespace: name };
  const refusing = (cause: string, remedy: string = ''): Finding =>
    finding('failing-writes', 'critical', null, { subject, summary: `Namespace ${name} cannot store messages`, cause, remedy });
  if (failure !== undefined) return refusing(failure, 'restore its record in the metadata store');
  if (isBeingDeleted(policies)) return deletionFinding(facts, judging);
  if (hasNoBroker)
    return refusing('its isolation policy allows none of the live brokers', 'start a broker that the policy names, or change the policy');
  const obstacle = (policies.persistence ?? policies.bookieAffinityGroup) === undefined ? undefined : placementObstacle(policies);
  if (obstacle !== undefined) {
    const { text, wayOut } = placementReason(obstacle, viewer.isSuperuser);
    return refusing(text, wayOut);
  }
  if (policies[cuttingOverKey] !== true) return undefined;
  const words = { summary: `Namespace ${name} refuses new topics`, cause: 'it is being cut over', remedy: 'finish or abort daybook migrate' };
  return finding('stuck-migration', 'warning', null, { subject, ...words });
}

function deletionFinding({ name, policies, topicsCount }: NamespaceFacts, { hasLasted, nowMs }: NamespaceJudging): Finding {
  const forMs = Math.max(0, nowMs - Number(policies[deletionMarkKey]));
  return finding('unfinished-deletion', hasLasted(forMs, 'deletionMs') ? 'warning' : 'info', forMs, {
    subject: { namespace: name },
    summary: `Namespace ${name} is being deleted${topicsCount === undefined ? '' : `: ${counted(topicsCount, 'topic is', 'topics are')} left`}`,
    cause: 'its forced deletion has begun, so nothing can be created in it',
    remedy: 'wait, because the brokers retry every minute; if the number does not fall, their logs give the cause',
    command: commandLine('admin call GET', `namespaces/${name}/topics`),
  });
}
