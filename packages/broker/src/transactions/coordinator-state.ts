import type { Participant, TransactionCallBody, TransactionId, TransactionOutcome, TransactionUse } from '../contract/transactions.js';
import { transactionErrors } from '../contract/transactions.js';
import type { LoggedState } from './state-log.js';

type Decision = TransactionOutcome | 'timed out';

/** Persisted. */
export type CoordinatorRecord =
  | { readonly type: 'began'; readonly id: TransactionId; readonly role: string | undefined; readonly openedMs: number; readonly timeoutMs: number }
  | { readonly type: 'enlisted'; readonly id: TransactionId; readonly participant: Participant }
  | { readonly type: 'decided'; readonly id: TransactionId; readonly decision: Decision }
  | Finished
  | { readonly type: 'numbered'; readonly nextNumber: number };

interface Finished {
  readonly type: 'finished';
  readonly id: TransactionId;
  readonly role: string | undefined;
  readonly decision: Decision;
}

export interface Unfinished {
  readonly role: string | undefined;
  readonly openedMs: number;
  readonly timeoutMs: number;
  readonly participants: Map<string, Participant>;
  decision: Decision | undefined;
}

export interface CoordinatorRules {
  readonly openMax: number;
  readonly timeoutMaxMs: number;
  isSuperuser(role: string | undefined): boolean;
}

const timeoutDefaultMs = 60_000;
const participantsMax = 10_000;
/** At least so many outcomes are remembered for clients that repeat a commit or abort. */
const finishedMin = 10_000;

export function outcomeOf(decision: Decision): TransactionOutcome {
  return decision === 'committed' ? decision : 'aborted';
}

/**
 * A coordinator's decisions: open -> decided -> finished (every participant has applied the decision). Pure. A request
 * returns the record that carries it out, or undefined if nothing changes, or throws. Only {@link apply} changes the state.
 */
export class CoordinatorState implements LoggedState<CoordinatorRecord> {
  /** Oldest first. */
  readonly unfinished = new Map<TransactionId, Unfinished>();
  nextNumber = 0;
  readonly #index: number;
  readonly #rules: CoordinatorRules;
  #finished = new Map<TransactionId, Finished>();

  constructor(index: number, rules: CoordinatorRules) {
    this.#index = index;
    this.#rules = rules;
  }

  begin(
    { role, timeoutMs = Math.min(timeoutDefaultMs, this.#rules.timeoutMaxMs) }: TransactionCallBody<'begin'>,
    nowMs: number,
  ): CoordinatorRecord & { type: 'began' } {
    const { openMax, timeoutMaxMs } = this.#rules;
    if (!(timeoutMs >= 1 && timeoutMs <= timeoutMaxMs)) throw transactionErrors.TIMEOUT_INVALID(timeoutMaxMs);
    if (this.unfinished.size >= openMax) throw transactionErrors.TOO_MANY(openMax);
    return { type: 'began', id: `${this.#index}:${this.nextNumber}`, role, openedMs: nowMs, timeoutMs };
  }

  enlist({ id, role, topic, subscription }: TransactionCallBody<'enlist'>): CoordinatorRecord | undefined {
    const decision = this.#decisionFor({ id, role });
    if (decision !== undefined) throw transactionErrors.NOT_OPEN(id, decision);
    const { participants } = this.unfinished.get(id) as Unfinished;
    const participant = { topic, subscription };
    if (participants.has(JSON.stringify(participant))) return undefined;
    if (participants.size >= participantsMax) throw transactionErrors.TOO_LARGE(id, `${participantsMax} topics and subscriptions`);
    return { type: 'enlisted', id, participant };
  }

  end(request: TransactionCallBody<'end'>): CoordinatorRecord | undefined {
    const { id, outcome } = request;
    const decision = this.#decisionFor(request);
    if (decision === undefined) return { type: 'decided', id, decision: outcome };
    if (outcomeOf(decision) !== outcome) throw transactionErrors.NOT_OPEN(id, decision);
    return undefined;
  }

  expire(id: TransactionId, nowMs: number): CoordinatorRecord | undefined {
    const found = this.unfinished.get(id);
    const isOverdue = found !== undefined && found.decision === undefined && nowMs >= found.openedMs + found.timeoutMs;
    return isOverdue ? { type: 'decided', id, decision: 'timed out' } : undefined;
  }

  /** The topics that have yet to be told the outcome. */
  topicsOf(id: TransactionId): ReadonlySet<string> {
    return new Set(Array.from(this.unfinished.get(id)?.participants.values() ?? [], ({ topic }) => topic));
  }

  apply(record: CoordinatorRecord): void {
    switch (record.type) {
      case 'began':
        this.unfinished.set(record.id, {
          role: record.role,
          openedMs: record.openedMs,
          timeoutMs: record.timeoutMs,
          participants: new Map(),
          decision: undefined,
        });
        this.nextNumber++;
        break;
      case 'enlisted':
        this.unfinished.get(record.id)?.participants.set(JSON.stringify(record.participant), record.participant);
        break;
      case 'decided':
        (this.unfinished.get(record.id) as Unfinished).decision = record.decision;
        break;
      case 'finished':
        this.unfinished.delete(record.id);
        if (this.#finished.set(record.id, record).size > 1.2 * finishedMin) this.#finished = new Map([...this.#finished].slice(-finishedMin));
        break;
      case 'numbered':
        this.nextNumber = record.nextNumber;
    }
  }

  *snapshot(): Generator<CoordinatorRecord> {
    yield* this.#finished.values();
    for (const [id, { participants, decision, ...began }] of this.unfinished) {
      yield { type: 'began', id, ...began };
      for (const participant of participants.values()) yield { type: 'enlisted', id, participant };
      if (decision !== undefined) yield { type: 'decided', id, decision };
    }
    yield { type: 'numbered', nextNumber: this.nextNumber };
  }

  #decisionFor({ id, role, isByOperator }: TransactionUse & { isByOperator?: boolean }): Decision | undefined {
    const found = this.unfinished.get(id) ?? this.#finished.get(id);
    if (found === undefined) throw transactionErrors.NOT_FOUND(id);
    if (found.role !== role && !isByOperator && !this.#rules.isSuperuser(role)) throw transactionErrors.NOT_OWNER(id);
    return found.decision;
  }
}
