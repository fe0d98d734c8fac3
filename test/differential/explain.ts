import { isDeepStrictEqual } from 'node:util';
import { type DeliberateDifference, deliberateDifferences } from './deliberate-differences.ts';
import type { Difference } from './difference.ts';
import { History, labelOf } from './history.ts';
import type { Observation } from './program.ts';

/** Returns the rows that together account for a difference, or undefined if something remains unexplained. */
export function explain(difference: Difference): DeliberateDifference[] | undefined {
  const history = new History(difference);
  const used = new Set<DeliberateDifference>();
  const excuses = (applies: (row: DeliberateDifference) => boolean | undefined): boolean => {
    const row = deliberateDifferences.find(applies);
    if (row !== undefined) used.add(row);
    return row !== undefined;
  };
  const pulsar = sequences(difference.pulsar);
  const daybook = sequences(difference.daybook);
  const isExplained = Object.keys({ ...pulsar, ...daybook }).every((key) => {
    const fromPulsar = pulsar[key] ?? [];
    const fromDaybook = daybook[key] ?? [];
    if (isDeepStrictEqual(fromPulsar, fromDaybook)) return true;
    const receiver = history.receiver(key.split(' ')[0] as string);
    if (receiver === undefined) return excuses((row) => row.call?.(history));
    const consumed = history.consumed(receiver.name);
    const isExcused = (text: string, rule: Rule): boolean => {
      const message = history.message(labelOf(text));
      return message !== undefined && excuses((row) => row[rule]?.({ message, receiver, consumedAt: consumed.get(message.label), history }));
    };
    return align(fromPulsar, fromDaybook, isExcused);
  });
  return isExplained && used.size > 0 ? [...used] : undefined;
}

type Rule = 'onlyFromPulsar' | 'onlyFromDaybook' | 'higherRedeliveryCount';

/** Whether two sequences are equal, in order, but for excused deliveries. A message that both deliver equally often is never excused. */
function align(pulsar: string[], daybook: string[], isExcused: (delivery: string, rule: Rule) => boolean): boolean {
  const left = [...pulsar];
  const right = [...daybook];
  const occurrences = (all: string[], delivery: string): number => all.filter((other) => labelOf(other) === labelOf(delivery)).length;
  while (left.length + right.length > 0) {
    const one = left[0] ?? '';
    const other = right[0] ?? '';
    if (one === other || (uncounted(one) === uncounted(other) && countOf(other) > countOf(one) && isExcused(one, 'higherRedeliveryCount'))) {
      left.shift();
      right.shift();
    } else if (occurrences(left, one) > occurrences(right, one) && isExcused(one, 'onlyFromPulsar')) left.shift();
    else if (occurrences(right, other) > occurrences(left, other) && !other.includes('!') && isExcused(other, 'onlyFromDaybook')) right.shift();
    else return false;
  }
  return true;
}

const countOf = (delivery: string): number => Number(/#(\d+)/.exec(delivery)?.[1] ?? 0);
const uncounted = (delivery: string): string => delivery.replace(/#\d+/, '');

/** Appends the messages in a client's queue to those taken from it. */
function sequences(observation: Observation): Observation {
  const joined: Observation = {};
  for (const key of Object.keys(observation).sort()) {
    const sequence = key.replace(/ queued$/, '');
    joined[sequence] = [...(joined[sequence] ?? []), ...(observation[key] ?? [])];
  }
  return joined;
}
