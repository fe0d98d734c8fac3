import type { TopicName } from '@daybook/proto';
import { parseTopicName } from '@daybook/proto';
import type { Timer } from '@daybook/runtime';
import { forEachOf } from '@daybook/runtime';
import { within } from '@daybook/runtime/internal';
import { topicErrors } from '../../common/contract/errors.ts';
import type { CoordinatorCalls, CoordinatorReport, TransactionCallBody, TransactionId } from '../../common/contract/transactions.ts';
import type { ManagedLedger } from '../../storage/managed-ledger-api.ts';
import type { LogProperty } from '../../storage/stored-state.ts';
import type { CoordinatorRecord, Unfinished } from './coordinator-state.ts';
import { CoordinatorState, outcomeOf } from './coordinator-state.ts';
import { StateLog } from './state-log.ts';
import type { HostingTopic, TransactionHost } from './transaction-host.ts';

/** A property of the coordinator's topic that counts its owners. Persisted. */
export const coordinatorEpochKey: LogProperty = '#coordinatorEpoch';
/** How long `end` waits for the participants. The outcome is final either way. */
const completionWaitMs = 2000;
const topicsAtOnceMax = 64;

interface Progress {
  /** The monotonic clock plus this is the time for its timeout, so that a step of the wall clock does not move it. */
  readonly clockOffsetMs: number;
  /** Resolves when the transaction's last record is durable. */
  durable?: Promise<void>;
  timeout?: Timer;
  completion?: Promise<void>;
}

/** Stores the decisions of a {@link CoordinatorState}, applies timeouts, and tells participants until each has confirmed. */
export class Coordinator implements CoordinatorCalls {
  readonly stateLog: StateLog<CoordinatorRecord>;
  readonly #host: TransactionHost;
  readonly #state: CoordinatorState;
  readonly #progress = new Map<TransactionId, Progress>();
  #isClosed = false;

  private constructor(host: TransactionHost, state: CoordinatorState, stateLog: StateLog<CoordinatorRecord>) {
    this.#host = host;
    this.#state = state;
    this.stateLog = stateLog;
    for (const id of state.unfinished.keys()) this.#track(id);
  }

  static async open(host: TransactionHost, topic: HostingTopic, log: ManagedLedger): Promise<Coordinator> {
    const state = new CoordinatorState(topic.name.partition ?? 0, host.transactions.rules);
    const stateLog = await StateLog.open(host, log, state, (all) =>
      all.set(coordinatorEpochKey, String(Number(all.get(coordinatorEpochKey) ?? 0) + 1)),
    );
    stateLog.onFailure = (error) => topic.lose(error);
    return new Coordinator(host, state, stateLog);
  }

  async begin(body: TransactionCallBody<'begin'>): Promise<TransactionId> {
    const record = this.#state.begin(body, this.#host.clock.wallMs());
    this.stateLog.add(record);
    this.#track(record.id);
    await this.stateLog.flush();
    return record.id;
  }

  enlist(body: TransactionCallBody<'enlist'>): Promise<void> {
    return this.#decide(body.id, () => this.#state.enlist(body));
  }

  async end(body: TransactionCallBody<'end'>): Promise<void> {
    await this.#decide(body.id, () => this.#state.end(body));
    const completion = this.#progress.get(body.id)?.completion;
    if (completion !== undefined) await within(this.#host.clock, completionWaitMs, completion);
  }

  async orphans({ topic, ids }: TransactionCallBody<'orphans'>): Promise<TransactionId[]> {
    const orphans = ids.filter((id) => !this.#state.topicsOf(id).has(topic));
    // A fenced coordinator knows nothing of its successor's transactions.
    await this.stateLog.flush();
    return orphans;
  }

  async describe({ id: wanted, countMax, tenant }: TransactionCallBody<'describe'>): Promise<CoordinatorReport> {
    const { unfinished, nextNumber } = this.#state;
    const transactions = [...unfinished]
      .filter(([id]) => id === (wanted ?? id))
      .slice(0, countMax)
      .map(([id, { decision, participants, ...rest }]) => ({
        id,
        ...rest,
        outcome: decision && outcomeOf(decision),
        participants: [...participants.values()],
      }));
    const report = {
      nextNumber,
      unfinishedCount: unfinished.size,
      transactions,
      ...(tenant !== undefined && { tenantCount: this.#state.openCountOf(tenant) }),
    };
    // A backup relies on the commits that it is told of.
    await Promise.all(transactions.map(({ id, outcome }) => outcome === 'committed' && this.#progress.get(id)?.durable));
    return report;
  }

  close(error: Error): Promise<void> {
    this.#isClosed = true;
    for (const { timeout } of this.#progress.values()) timeout?.cancel();
    return this.stateLog.close(error);
  }

  async #decide(id: TransactionId, decide: () => CoordinatorRecord | undefined): Promise<void> {
    this.#record(id, this.#expired(id));
    try {
      this.#record(id, decide());
    } catch (refusal) {
      // A refusal must not rest on a decision that could still be lost, or on a stale state.
      await this.stateLog.flush();
      throw refusal;
    }
    await this.#progress.get(id)?.durable;
  }

  #expired(id: TransactionId): CoordinatorRecord | undefined {
    return this.#state.expire(id, this.#host.clock.monoMs() + (this.#progress.get(id)?.clockOffsetMs ?? 0));
  }

  #record(id: TransactionId, record: CoordinatorRecord | undefined): void {
    if (record === undefined) return;
    this.stateLog.add(record);
    (this.#progress.get(id) as Progress).durable = this.stateLog.flush();
    if (record.type === 'decided') this.#track(id);
  }

  /** An open transaction waits for its timeout, and a decided one is completed. */
  #track(id: TransactionId): void {
    const { clock, logger } = this.#host;
    const { role, decision, openedMs, timeoutMs } = this.#state.unfinished.get(id) as Unfinished;
    // After a takeover only the wall clock tells its age. If that clock is behind, the timeout starts again.
    const progress = this.#progress.getOrInsertComputed(id, () => ({ clockOffsetMs: Math.max(clock.wallMs(), openedMs) - clock.monoMs() }));
    progress.timeout?.cancel();
    if (this.#isClosed) return;
    if (decision === 'timed out') logger.info({ transaction: id, timeoutMs }, 'a transaction has timed out');
    if (decision !== undefined) {
      // A failed write closes this coordinator, and its successor continues.
      progress.completion = this.#complete({ type: 'finished', id, role, decision }, progress).catch(() => {});
      return;
    }
    progress.timeout = clock.after(Math.max(1, openedMs + timeoutMs - progress.clockOffsetMs - clock.monoMs()), () => {
      const record = this.#expired(id);
      if (record === undefined) this.#track(id);
      else this.#record(id, record);
    });
  }

  async #complete(finished: CoordinatorRecord & { type: 'finished' }, { durable }: Progress): Promise<void> {
    const { id, decision } = finished;
    await durable;
    const topics = [...this.#state.topicsOf(id)];
    await forEachOf(topics, Math.min(topics.length, topicsAtOnceMax), (topic) =>
      this.#tell(parseTopicName(topic), { id, outcome: outcomeOf(decision) }),
    );
    if (this.#isClosed) return;
    // No flush: if this record is lost, the participants are only told again.
    this.stateLog.add(finished);
    this.#progress.delete(id);
  }

  async #tell(topic: TopicName, body: TransactionCallBody<'complete'>): Promise<void> {
    const { transactions, logger, clock } = this.#host;
    for (let attempt = 0; !this.#isClosed; attempt++) {
      try {
        return await transactions.call(topic, 'complete', body);
      } catch (error) {
        if (topicErrors.NOT_FOUND.is(error) || this.#isClosed) return;
        if (attempt === 0)
          logger.warn({ transaction: body.id, topic: topic.full, error }, 'a transaction cannot be completed on a topic yet: retrying');
      }
      await clock.sleep(1000);
    }
  }
}
