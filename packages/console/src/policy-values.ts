import type { ExplainedPolicy } from './answers.ts';
import { rolesIn } from './form-values.ts';

/* What the fields of a policy's form mean. An invalid value is refused here, before the console asks about its consequences. */

type Fields = Record<string, unknown>;

/** The words that a value, or each item of a list, is chosen from. `accepts` is the broker's description of the value. */
export function choicesOf(accepts: string): string[] | undefined {
  return accepts === 'true or false' ? ['true', 'false'] : /\bone of (.+)$/.exec(accepts)?.[1]?.split(', ');
}

export const isList = (accepts: string): boolean => accepts.startsWith('a list');

/** `textsOf` returns the texts of a field: `value`, or the name of a part. */
export function policyIn({ name, accepts = '', parts }: ExplainedPolicy, textsOf: (field: string) => string[]): unknown {
  const textOf = (field: string): string => textsOf(field).join('\n').trim();
  if (parts === undefined) {
    if (textOf('value') === '') throw new Error('Enter a value.');
    return isList(accepts) ? rolesIn(textOf('value')) : scalarIn(textOf('value'), accepts, 'The value');
  }
  const all = Object.entries(parts);
  const given = all.filter(([part]) => textOf(part) !== '');
  // An omitted part would silently get its default.
  const missing = all.filter(([part, { default: unset }]) => textOf(part) === '' && unset !== undefined).map(([part]) => part);
  if (missing.length > 0) throw new Error(`Enter a value for ${missing.join(' and ')}.`);
  if (given.length === 0) throw new Error('Enter at least one value.');
  const value = Object.fromEntries(given.map(([part, kind]) => [part, scalarIn(textOf(part), kind.accepts, part)]));
  if (name === 'retention') checkRetention(value);
  // The broker refuses a number of partitions here, and the form begins with the inherited one.
  if (value.allowAutoTopicCreation === true && value.topicType === 'non-partitioned') delete value.defaultNumPartitions;
  return value;
}

function scalarIn(text: string, accepts: string, label: string): unknown {
  if (accepts === 'true or false') return text === 'true';
  if (!accepts.includes('number')) return text;
  const value = /^[+-]?\d+(\.\d+)?$/.test(text) ? Number(text) : Number.NaN;
  const isInRange = /non-negative|of seconds/.test(accepts) ? value >= 0 : !Number.isNaN(value);
  if (!isInRange || (accepts.includes('whole') && !Number.isSafeInteger(value))) throw new Error(`${label} must be ${accepts}, not "${text}".`);
  return value;
}

function checkRetention(value: Fields): void {
  const limits = Object.values(value) as number[];
  if (limits.some((limit) => limit < -1)) throw new Error('A limit must be 0 or more, or -1 for no limit.');
  if (limits.includes(0) && limits.some((limit) => limit !== 0)) throw new Error('Set both limits to 0 to retain nothing, or use -1 for no limit.');
}
