import type { AutoRecovery } from '@daybook/ledger/repair';
import { type BookieTopology, deleteKey, type MetadataStore, paths } from '@daybook/metadata';
import {
  type BookieScaling,
  isScalingStale,
  readBookieScaling,
  rebalanceRateDefault,
  updatePlacementFacts,
  writeBookieScaling,
} from '@daybook/metadata/internal';
import { DaybookError, type Metrics, TaskSet } from '@daybook/runtime';
import type { ApiFailure } from '../../common/kubernetes-api.ts';
import { decideScaling, historyMs, rateWindowMs, type ScalingPolicy, type ScalingVerdict } from './decide-scaling.ts';
import { BookieObserver, type LedgerNeeds } from './observe-bookies.ts';
import type { ReadScale } from './stateful-set-scale.ts';
import type { Sample } from './zone-loads.ts';

export interface AutoscalerOptions {
  readonly mode: BookieScaling['mode'];
  readonly policy: ScalingPolicy;
  readonly setName: string;
  readonly readScale: ReadScale;
}

export interface AutoscalerParts {
  readonly recovery: Pick<AutoRecovery, 'tools' | 'isAuditor'>;
  readonly store: MetadataStore;
  readonly topology: BookieTopology;
  readonly metrics: Metrics;
}

const stepMsMax = 10_000;
const decisionsMax = 20;
/** An upgrade that grows the volumes deletes the StatefulSet for a moment. */
const unreadableMsMax = 60_000;

/** Evaluates while this process is the auditor. Without options, it only removes what an earlier autoscaler has recorded. */
export function startAutoscaler(parts: AutoscalerParts, options: AutoscalerOptions | undefined): { close(): Promise<void> } {
  const { clock, logger } = parts.recovery.tools;
  const autoscaler = options && new Autoscaler(parts, options);
  const stepMs = Math.min(stepMsMax, Math.max(1_000, (options?.policy.lookaheadMs ?? Number.POSITIVE_INFINITY) / 60));
  const tasks = new TaskSet((error) => {
    throw error;
  });
  tasks.run('bookie autoscaling', async (stop) => {
    for (; !stop.aborted; await clock.sleep(stepMs, stop)) {
      try {
        if (autoscaler !== undefined) await autoscaler.step(stop);
        else if (parts.recovery.isAuditor) return await forget(parts.store);
      } catch (error) {
        if (!(error instanceof DaybookError)) throw error;
        if (!stop.aborted) logger.warn({ error }, 'bookie autoscaling was interrupted; retrying');
      }
    }
  });
  return { close: () => tasks.close() };
}

async function forget(store: MetadataStore): Promise<void> {
  await updatePlacementFacts(store, () => ({ crowded: [] }));
  await deleteKey(store, paths.bookieScaling);
}

class Autoscaler {
  readonly #parts: AutoscalerParts;
  readonly #options: AutoscalerOptions;
  readonly #observer: BookieObserver;
  /** Starts empty in each term, so a new auditor waits for the whole delay before it scales down. */
  #history: Sample[] = [];
  #needs: LedgerNeeds & { untilMs: number } = { count: 0, untilMs: 0 };
  #rebalanced = { replicas: 0, untilMs: 0 };
  #record: BookieScaling | undefined;
  #unreadableSinceMs: number | undefined;

  constructor(parts: AutoscalerParts, options: AutoscalerOptions) {
    this.#parts = parts;
    this.#options = options;
    this.#observer = new BookieObserver(parts.recovery.tools, parts.topology, options.setName);
    // Every autorecovery process exports the auditor's values, and none exports outdated ones. Without a label, a missing value would show as 0.
    const gauge = (name: string, help: string, field: 'desired' | 'daysUntilFull'): void => {
      parts.metrics.computedGauge({
        name,
        help,
        labels: ['statefulset'],
        collect: (set) => {
          if (this.#record === undefined || isScalingStale(this.#record, parts.recovery.tools.clock.wallMs())) return;
          const value = this.#record[field];
          if (value !== undefined) set(value, { statefulset: options.setName });
        },
      });
    };
    gauge('daybook_bookies_desired', 'The number of bookies that autoscaling wants', 'desired');
    gauge(
      'daybook_bookies_days_until_full',
      'Days until the bookies of a zone become read-only; absent while disk use does not grow',
      'daysUntilFull',
    );
  }

  async step(stop: AbortSignal): Promise<void> {
    const { store, recovery } = this.#parts;
    this.#record = await readBookieScaling(store);
    if (!recovery.isAuditor) {
      this.#history = [];
      return;
    }
    const evaluation = await this.#evaluate(stop);
    this.#record = { mode: this.#options.mode, atMs: recovery.tools.clock.wallMs(), decisions: this.#record?.decisions ?? [], ...evaluation };
    await writeBookieScaling(store, this.#record);
  }

  async #evaluate(stop: AbortSignal): Promise<Pick<BookieScaling, 'reason'> & Partial<BookieScaling>> {
    const { mode, policy, readScale } = this.#options;
    const scale = await readScale();
    const nowMs = this.#parts.recovery.tools.clock.monoMs();
    if ('why' in scale) {
      this.#unreadableSinceMs ??= nowMs;
      const isLasting = nowMs - this.#unreadableSinceMs >= unreadableMsMax;
      return { reason: `the replica count is unknown: ${scale.why}`, obstacle: isLasting ? apiObstacle(scale) : undefined };
    }
    this.#unreadableSinceMs = undefined;
    const { replicas } = scale;
    const verdict = await this.#decide(replicas, stop);
    const { desired, reason, daysUntilFull } = verdict;
    const failure = mode === 'apply' && desired !== replicas && this.#parts.recovery.isAuditor ? await scale.set(desired) : undefined;
    const decided = desired !== replicas && failure === undefined && this.#withDecision(replicas, verdict);
    const capped = { cause: reason, remedy: `raise the maximum above ${policy.max}, grow the volumes, or reduce backlogs and retention` };
    // After a conflict, the next step reads the count again.
    const obstacle = failure !== undefined && failure.status !== 409 ? apiObstacle(failure) : verdict.isCapped ? capped : undefined;
    return { replicas, desired, reason, daysUntilFull, obstacle, ...decided };
  }

  async #decide(replicas: number, stop: AbortSignal): Promise<ScalingVerdict> {
    const { policy } = this.#options;
    const sample = await this.#observer.sample(replicas);
    // One older sample stays, so that the history covers the whole delay.
    const oldest = this.#history.findLastIndex(({ atMs }) => sample.atMs - atMs > historyMs(policy));
    this.#history = [...this.#history.slice(Math.max(0, oldest)), sample];
    let busyWith = await this.#observer.busyWith();
    const decide = ({ count, unreadableId }: LedgerNeeds): ScalingVerdict => {
      const unreadable = unreadableId === undefined ? undefined : `the metadata of ledger ${unreadableId} is unreadable`;
      return decideScaling(policy, { history: this.#history, neededCount: count, busyWith: busyWith ?? unreadable });
    };
    let verdict = decide(sample.atMs < this.#needs.untilMs ? this.#needs : { count: 0 });
    // Reading all ledgers is expensive, so it happens only before a scale-down.
    if (verdict.desired < replicas) {
      this.#needs = { ...(await this.#observer.needs(replicas, stop)), untilMs: sample.atMs + rateWindowMs(policy) };
      // A repair may have started while the ledgers were being read.
      busyWith = await this.#observer.busyWith();
      verdict = decide(this.#needs);
    }
    await updatePlacementFacts(this.#parts.store, () => ({ crowded: verdict.crowded }));
    if (verdict.isUneven && verdict.desired === replicas && busyWith === undefined) await this.#rebalance(sample);
    return verdict;
  }

  /** Open ledgers cannot move, so one rebalance may not be enough. */
  async #rebalance({ atMs, bookies }: Sample): Promise<void> {
    const isDue = bookies.length !== this.#rebalanced.replicas || atMs >= this.#rebalanced.untilMs;
    if (!isDue || bookies.some(({ disk }) => disk === undefined)) return;
    await this.#parts.recovery.tools.rebalancing.start(rebalanceRateDefault);
    this.#rebalanced = { replicas: bookies.length, untilMs: atMs + this.#options.policy.lookaheadMs };
  }

  /** A recommendation that nobody follows is recorded once. */
  #withDecision(from: number, { desired: to, reason }: ScalingVerdict): Pick<BookieScaling, 'decisions'> {
    const { clock, logger } = this.#parts.recovery.tools;
    const { replicas, desired, decisions = [] } = this.#record ?? {};
    if (this.#options.mode === 'recommend' && replicas === from && desired === to) return { decisions };
    logger.info({ from, to, reason }, this.#options.mode === 'apply' ? 'scaling the bookies' : 'recommending another number of bookies');
    return {
      decisions: [
        { atMs: clock.wallMs(), from, to, reason: this.#options.mode === 'apply' ? reason : `recommended only: ${reason}` },
        ...decisions,
      ].slice(0, decisionsMax),
    };
  }
}

function apiObstacle({ why }: ApiFailure): BookieScaling['obstacle'] {
  return { cause: why, remedy: "check the role of autorecovery's service account, and networkPolicy.apiServerCidrs" };
}
