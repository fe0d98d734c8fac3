import { parseTopicName } from '@daybook/proto';
import type { Participant, TransactionCallBody, TransactionId, TransactionOutcome, TransactionUse } from '../../common/contract/transactions.ts';
import { transactionErrors } from '../../common/contract/transactions.ts';
import type { LoggedState } from './state-log.ts';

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
  /** The error if a tenant with so many open transactions may not have another. */
  tenantRefusal?(tenant: string, openCount: number): Error | undefined;
}

const timeoutDefaultMs = 60_000;
const participantsMax = 10_000;
/** At least so many outcomes are remembered for clients that repeat a commit or abort. */
const finishedMin = 10_000;
/** The last tenth of the slots is a reserve, and a role may hold at most a tenth of what is left of it. */
const reserveDivisor = 10;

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
  readonly #unfinishedByRole = new Groups<string | undefined>();
  /** A role belongs to no tenant, so a transaction counts for each tenant whose topics it uses. */
  readonly #openByTenant = new Groups<string>();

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
    const freeCount = openMax - this.unfinished.size;
    const ownCount = this.#unfinishedByRole.countOf(role);
    // Without authentication there are no roles, and any client may use every slot.
    if (role !== undefined && freeCount <= Math.ceil(openMax / reserveDivisor) && ownCount >= freeCount / reserveDivisor)
      throw transactionErrors.TOO_MANY_OF_ROLE(role, ownCount, openMax);
    return { type: 'began', id: `${this.#index}:${this.nextNumber}`, role, openedMs: nowMs, timeoutMs };
  }

  enlist({ id, role, topic, subscription }: TransactionCallBody<'enlist'>): CoordinatorRecord | undefined {
    const decision = this.#decisionFor({ id, role });
    if (decision !== undefined) throw transactionErrors.NOT_OPEN(id, decision);
    const { participants } = this.unfinished.get(id) as Unfinished;
    const participant = { topic, subscription };
    if (participants.has(JSON.stringify(participant))) return undefined;
    if (participants.size >= participantsMax) throw transactionErrors.TOO_LARGE(id, `${participantsMax} topics and subscriptions`);
    const tenant = tenantOf(participant);
    const refusal = this.#openByTenant.has(tenant, id) ? undefined : this.#rules.tenantRefusal?.(tenant, this.openCountOf(tenant));
    if (refusal !== undefined) throw refusal;
    return { type: 'enlisted', id, participant };
  }

  openCountOf(tenant: string): number {
    return this.#openByTenant.countOf(tenant);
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
        this.#unfinishedByRole.add(record.role, record.id);
        this.nextNumber++;
        break;
      case 'enlisted':
        this.unfinished.get(record.id)?.participants.set(JSON.stringify(record.participant), record.participant);
        this.#openByTenant.add(tenantOf(record.participant), record.id);
        break;
      case 'decided': {
        const transaction = this.unfinished.get(record.id) as Unfinished;
        transaction.decision = record.decision;
        for (const participant of transaction.participants.values()) this.#openByTenant.delete(tenantOf(participant), record.id);
        break;
      }
      case 'finished':
        this.#unfinishedByRole.delete(record.role, record.id);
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

function tenantOf({ topic }: Participant): string {
  return parseTopicName(topic).tenant;
}

/** Sets of transactions by key. An empty set is not kept. */
class Groups<Key> {
  readonly #ids = new Map<Key, Set<TransactionId>>();

  add(key: Key, id: TransactionId): void {
    this.#ids.set(key, (this.#ids.get(key) ?? new Set()).add(id));
  }

  delete(key: Key, id: TransactionId): void {
    if (this.#ids.get(key)?.delete(id) && this.countOf(key) === 0) this.#ids.delete(key);
  }

  has(key: Key, id: TransactionId): boolean {
    return this.#ids.get(key)?.has(id) === true;
  }

  countOf(key: Key): number {
    return this.#ids.get(key)?.size ?? 0;
  }
}
