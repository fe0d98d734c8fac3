import type { TopicCondition } from '../../common/contract/diagnosis.ts';
import { skipReplicating } from './actions.ts';
import { commandLine, counted, explained, type Finding, short, topicsText } from './findings.ts';
import { wholeTopic } from './subscription-list.ts';
import type { HasLasted } from './thresholds.ts';
import type { Viewer } from './viewer.ts';

export type ReplicationCondition = Extract<TopicCondition, { kind: 'replication' | 'stuck-migration' | 'unanswered-snapshots' }>;

interface Group {
  readonly kind: 'replication-stopped' | 'replication-lag' | 'stuck-migration' | 'unanswered-snapshots';
  readonly topics: Set<string>;
  /** The condition that has lasted longest speaks for the group. */
  longest: ReplicationCondition;
  forMs: number;
  backlog: number;
}

export function isOfReplication(condition: TopicCondition): condition is ReplicationCondition {
  return condition.kind === 'replication' || condition.kind === 'stuck-migration' || condition.kind === 'unanswered-snapshots';
}

/** One remote cluster can hold up thousands of topics, so those with the same remote and cause share a finding. */
export class ReplicationFindings {
  readonly #viewer: Viewer;
  readonly #hasLasted: HasLasted;
  readonly #groups = new Map<string, Group>();

  constructor(viewer: Viewer, hasLasted: HasLasted) {
    this.#viewer = viewer;
    this.#hasLasted = hasLasted;
  }

  add(condition: ReplicationCondition): void {
    const forMs = condition.forMs ?? 0;
    if (condition.kind === 'stuck-migration') {
      if (this.#hasLasted(forMs, 'migratingMs')) this.#join('stuck-migration', '', condition, forMs);
      return;
    }
    if (condition.kind === 'unanswered-snapshots') {
      if (this.#hasLasted(forMs, 'failureMs')) this.#join(condition.kind, condition.cluster, condition, forMs);
      return;
    }
    const { cluster, reason, stoppedMs, backlog, topic } = condition;
    // An entry that does not get through needs a decision of its own.
    const key = `${cluster} ${reason.code} ${reason.position === undefined ? '' : wholeTopic(topic)}`;
    if (this.#hasLasted(stoppedMs, 'failureMs')) this.#join('replication-stopped', key, condition, stoppedMs ?? 0);
    else if (backlog > 0 && this.#hasLasted(forMs, 'replicationLagMs')) this.#join('replication-lag', key, condition, forMs);
  }

  *findings(): Generator<Finding> {
    for (const group of this.#groups.values()) {
      const { kind, forMs, backlog } = group;
      const isCritical = kind === 'stuck-migration' || (kind === 'replication-stopped' && backlog > 0);
      yield { kind, severity: isCritical ? 'critical' : 'warning', forMs, describe: () => this.#describe(group) };
    }
  }

  #join(kind: Group['kind'], key: string, condition: ReplicationCondition, forMs: number): void {
    const group = this.#groups.getOrInsertComputed(`${kind} ${key}`, () => ({ kind, topics: new Set(), longest: condition, forMs, backlog: 0 }));
    group.topics.add(wholeTopic(condition.topic));
    if (condition.kind === 'replication') group.backlog += condition.backlog;
    if (forMs > group.forMs) Object.assign(group, { longest: condition, forMs });
  }

  #describe({ kind, topics, longest, backlog }: Group): ReturnType<Finding['describe']> {
    const topic = wholeTopic(longest.topic);
    const names = topicsText(topic, topics.size - 1);
    const command = commandLine('admin explain topic', short(topic));
    if (longest.kind === 'stuck-migration') {
      const summary = `The migration of ${names} is stuck: producers are refused`;
      return { subject: { topic }, summary, ...explained([longest.reason], [], command) };
    }
    if (longest.kind === 'unanswered-snapshots') {
      const summary = `Replicated subscriptions of ${names} do not advance in cluster ${longest.cluster}`;
      return { subject: { topic, cluster: longest.cluster }, summary, ...explained([longest.reason], [], command) };
    }
    const { cluster, cursor, reason } = longest;
    const waiting = backlog === 0 ? '' : `: ${counted(backlog, 'entry waits', 'entries wait')}`;
    const summary = `Replication of ${names} to cluster ${cluster} ${kind === 'replication-stopped' ? 'has stopped' : 'lags'}${waiting}`;
    const target = { topic: longest.topic, subscription: cursor };
    const actions = typeof reason.position === 'string' ? skipReplicating(this.#viewer, target, cluster, reason.position) : [];
    const wayOut =
      reason.wayOut ??
      `if the backlog does not shrink, check the link and the load of cluster ${cluster}, batch messages, or raise replicationProducerQueueSize`;
    return { subject: { topic, cluster }, summary, ...explained([{ ...reason, wayOut }], actions, command) };
  }
}
