import { shellWord } from '@daybook/runtime/internal';
import { type Action, type Problem, type ProblemKind, problemKinds, type Severity, severities } from '../../common/contract/diagnosis.ts';
import type { Reason } from '../../common/contract/explanation.ts';

/** A problem that can be ranked. Its texts are only built if it is among the worst. */
export interface Finding {
  readonly kind: ProblemKind;
  readonly severity: Severity;
  /** For how long it has held; null if unknown. */
  readonly forMs: number | null;
  describe(): Pick<Problem, 'subject' | 'summary' | 'cause' | 'remedy'>;
}

/** By severity, then kind, then age. */
export function worstFirst(a: Finding, b: Finding): number {
  if (a.severity !== b.severity) return severities.indexOf(a.severity) - severities.indexOf(b.severity);
  return a.kind === b.kind ? (b.forMs ?? 0) - (a.forMs ?? 0) : problemKinds.indexOf(a.kind) - problemKinds.indexOf(b.kind);
}

export function problemOf({ kind, severity, forMs, describe }: Finding, nowMs: number): Problem {
  const since = forMs === null ? null : Math.round(nowMs - forMs);
  try {
    return { kind, severity, ...describe(), since };
  } catch (error) {
    const remedy = { text: 'report this as a bug', actions: [] };
    return { kind, severity, subject: {}, summary: `A problem of the kind ${kind} cannot be described`, cause: String(error), remedy, since };
  }
}

/** A job for `inSlices`: the first `countMax` items in an order, without sorting all of them at once. */
export function* firstOf<T>(items: readonly T[], countMax: number, order: (a: T, b: T) => number): Generator<void, T[]> {
  let first: T[] = [];
  for (let from = 0; from < items.length; from += 1000) {
    first = [...first, ...items.slice(from, from + 1000)].sort(order).slice(0, countMax);
    yield;
  }
  return first;
}

/** The cause and the remedy in the words of `explain`. */
export function explained(reasons: readonly Reason[], actions: readonly Action[], command?: string): Pick<Problem, 'cause' | 'remedy'> {
  const text = [...new Set(reasons.flatMap(({ wayOut }) => wayOut ?? []))].join('; ');
  return { cause: reasons.map((reason) => reason.text).join('; '), remedy: { text, ...(command !== undefined && { command }), actions } };
}

/** `tenant/namespace/topic`, which every command accepts. */
export function short(topic: string): string {
  return topic.replace(/^persistent:\/\//, '');
}

/** One topic by name, and the number of the others. */
export function topicsText(first: string, othersCount: number): string {
  return `${short(first)}${othersCount === 0 ? '' : ` and ${counted(othersCount, 'other topic')}`}`;
}

export function counted(count: number, one: string, many = `${one}s`): string {
  return `${count.toLocaleString('en')} ${count === 1 ? one : many}`;
}

/** A command line that is safe to paste into a shell, whatever the names in it contain. */
export function commandLine(command: string, ...names: readonly string[]): string {
  return ['daybook', command, ...(names.some((name) => name.startsWith('-')) ? ['--'] : []), ...names.map(shellWord)].join(' ');
}
