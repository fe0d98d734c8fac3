import type { ZodError } from 'zod';
import { similarNames } from '../text/spelling.ts';
import type { ConfigKey } from './config-keys.ts';

export interface ConfigProblem {
  key: string;
  /** Undefined: not given, or not to be shown. */
  value: unknown;
  source: string | undefined;
  text: string;
}

interface Given {
  readonly values: Readonly<Record<string, unknown>>;
  sourceOf(name: string): string | undefined;
}

/** One line per problem: `key = value (where it came from): what is wrong and what is allowed`. */
export function problemsText(problems: readonly ConfigProblem[]): string {
  return problems
    .map(({ key, value, source, text }) => {
      const shown = value === undefined ? '' : ` = ${JSON.stringify(value)}`;
      return `  ${key}${shown}${source === undefined ? '' : ` (${source})`}: ${text}`;
    })
    .join('\n');
}

export function issueProblems(issues: ZodError['issues'], keys: readonly ConfigKey[], given: Given): ConfigProblem[] {
  return issues.flatMap((issue) => {
    if (issue.code !== 'unrecognized_keys') return [wrongValue(issue, keys, given)];
    const known = keys.map((key) => key.name);
    // The value may be a secret under a misspelled name.
    return issue.keys.map((name) => ({ key: name, value: undefined, source: given.sourceOf(name), text: unknownKeyText(name, known) }));
  });
}

/** Says that a key is unknown, and which known one was probably meant. */
export function unknownKeyText(key: string, known: readonly string[]): string {
  const near = similarNames(key, known, (name) => Math.max(2, Math.floor(name.length / 4))).slice(0, 3);
  return near.length === 0 ? 'unknown setting' : `unknown setting; did you mean ${near.join(' or ')}?`;
}

function wrongValue(issue: ZodError['issues'][number], keys: readonly ConfigKey[], given: Given): ConfigProblem {
  const name = issue.path.map(String).join('.');
  const key = keys.find((candidate) => candidate.name === issue.path[0]);
  const value = issue.path.reduce<unknown>((outer, part) => (outer as Record<PropertyKey, unknown> | undefined)?.[part], given.values);
  const isMissing = value === undefined && issue.code !== 'custom';
  const allowed = key === undefined || issue.code === 'custom' ? issue.message : `must be ${key.allowed}`;
  return {
    key: name === '' ? 'the combination of settings' : name,
    value: key?.isSecret || key === undefined ? undefined : value,
    source: value === undefined ? undefined : given.sourceOf(key?.name ?? name),
    text: isMissing ? `is required and ${allowed}` : allowed,
  };
}
