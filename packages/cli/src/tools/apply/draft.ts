import { isDeepStrictEqual } from 'node:util';
import type { ClusterState, Deletable } from './cluster-state.ts';
import { entriesOf, type Section } from './declaration.ts';

export interface PlanOptions {
  readonly prune?: boolean;
  readonly allowDataLoss?: boolean;
}

/** The path is below `/admin/v2/`. A body that is a function is given the path's present value. */
export type Request = readonly [method: string, path: string, body?: unknown];

export interface Step {
  readonly line: number;
  readonly sign: '+' | '~' | '-';
  readonly text: string;
  readonly request: Request;
}

export interface Remark {
  readonly line: number;
  readonly text: string;
}

export interface Plan {
  readonly steps: readonly Step[];
  /** With any of these, no step may run. */
  readonly errors: readonly Remark[];
  readonly warnings: readonly Remark[];
}

/**
 * Steps run in this order. A topic gets its own policies before its namespace's change, and loses them only afterwards, so
 * that it never inherits a value that applies neither before nor after. Grants follow the topics, which a client would otherwise create
 * in another shape, or fill before their subscriptions exist. Deletions come last, when all else has succeeded.
 */
const phases = ['tenants', 'newNamespaces', 'overrides', 'namespaces', 'topics', 'grants', 'deletions', 'tenantClusters'] as const;
export type Phase = (typeof phases)[number];

/** A value that differs. Undefined means not set. */
export interface Change<T = unknown> {
  readonly key: string;
  readonly line: number;
  readonly before: T | undefined;
  readonly after: T | undefined;
}

/** A plan while it is being made. */
export class Draft {
  readonly cluster: ClusterState;
  readonly options: PlanOptions;
  readonly #steps = new Map<Phase, Step[]>(phases.map((phase) => [phase, []]));
  readonly #errors: Remark[] = [];
  readonly #warnings: Remark[] = [];

  constructor(cluster: ClusterState, options: PlanOptions) {
    this.cluster = cluster;
    this.options = options;
  }

  get plan(): Plan {
    const errors = [...this.#errors].sort((a, b) => a.line - b.line);
    return { steps: [...this.#steps.values()].flat(), errors, warnings: this.#warnings };
  }

  add(phase: Phase, step: Step): void {
    if (/\/\.\.?([/?]|$)/.test(step.request[1])) this.refuse(step.line, `${step.text}: "." and ".." cannot be used as names`);
    this.#steps.get(phase)?.push(step);
  }

  /** Deletes the incarnation that the plan shows, and no later one. Without `unconsumed`, the target holds no messages. */
  delete(line: number, text: string, path: string, { incarnation }: Deletable, unconsumed?: { subject: string; count: number }): void {
    if (incarnation === undefined) this.refuse(line, `${text} cannot be pruned yet: a rolling upgrade is unfinished, or it has just been created`);
    if (unconsumed?.count) this.losesData(line, `pruning ${unconsumed.subject} discards ${unconsumed.count} unconsumed messages`);
    // Messages may arrive after the plan, so the broker checks again.
    const condition = unconsumed === undefined || this.options.allowDataLoss ? '' : '&ifConsumed=true';
    this.add('deletions', { line, sign: '-', text, request: ['DELETE', `${path}?incarnation=${incarnation}${condition}`] });
  }

  /** `requestFor` gives the request that sets a value, or removes it. */
  change<T>(phase: Phase, subject: string, { line, before, after }: Change<T>, requestFor: (value: T | undefined) => Request): void {
    const values = [before, after].flatMap((value) => (value === undefined ? [] : JSON.stringify(value)));
    const sign = before === undefined ? '+' : after === undefined ? '-' : '~';
    this.add(phase, {
      line,
      sign,
      text: `${subject}: ${values.join(' -> ')}`,
      request: requestFor(after),
    });
  }

  refuse(line: number, text: string): void {
    this.#errors.push({ line, text });
  }

  warn(line: number, text: string): void {
    this.#warnings.push({ line, text });
  }

  /** Records the refusal of a broker's own check. */
  check(line: number, subject: string, check: () => void): void {
    try {
      check();
    } catch (error) {
      this.refuse(line, `${subject}: ${(error as Error).message}`);
    }
  }

  needsSuperuser(line: number, subject: string): void {
    if (!this.cluster.isSuperuser) this.refuse(line, `${subject} needs a superuser`);
  }

  losesData(line: number, text: string): void {
    if (this.options.allowDataLoss) this.warn(line, text);
    else this.refuse(line, `${text}. Permit that with --allow-data-loss`);
  }

  /** What --prune removes from a section. A section that the file omits is not managed, so a cut-off file cannot empty it. */
  pruned(section: Section<unknown>, present: Iterable<string>): { key: string; line: number }[] {
    if (!this.options.prune || section === undefined) return [];
    return [...present].filter((key) => !section.value.has(key)).map((key) => ({ key, line: section.line }));
  }

  /** As {@link pruned}, with a warning if the file omits a section that has entries. */
  prunedIn(
    owner: { name: string; line: number },
    key: string,
    section: Section<unknown>,
    present: readonly string[],
  ): { key: string; line: number }[] {
    if (this.options.prune && section === undefined && present.length > 0)
      this.warn(owner.line, `the ${key} of ${owner.name} are not pruned, because the file has no map of them. "${key}: {}" prunes all`);
    return this.pruned(section, present);
  }

  changes<T>(section: Section<T>, present: ReadonlyMap<string, T>): Change<T>[] {
    const wanted = Array.from(entriesOf(section), ([key, { line, value }]) => ({ key, line, before: present.get(key), after: value }));
    const removed = this.pruned(section, present.keys()).map((one) => ({ ...one, before: present.get(one.key), after: undefined }));
    return [...wanted.filter(({ before, after }) => !isDeepStrictEqual(before, after)), ...removed];
  }

  grants(owner: { name: string; path: string }, changes: readonly Change<readonly string[]>[]): void {
    for (const change of changes) {
      const path = `${owner.path}/permissions/${encodeURIComponent(change.key)}`;
      this.change('grants', `grant on ${owner.name} to ${change.key}`, change, (value) => setOrRemove(path, value));
    }
  }
}

export function setOrRemove(path: string, value: unknown): Request {
  return value === undefined ? ['DELETE', path] : ['POST', path, value];
}

/** For a route that replaces a whole record: sets or removes one field, and keeps what others have changed since the plan. */
export function withField(key: string, value: unknown): (present: object) => object {
  return (present) => ({ ...present, [key]: value });
}

export function withChanges<T>(values: ReadonlyMap<string, T>, changes: readonly Change<T>[]): Map<string, T> {
  const changed = new Map(values);
  for (const { key, after } of changes) {
    if (after === undefined) changed.delete(key);
    else changed.set(key, after);
  }
  return changed;
}
