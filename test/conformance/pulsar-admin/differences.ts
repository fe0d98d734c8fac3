import { readFileSync } from 'node:fs';
import { folder } from './fixture.ts';

/** One thing that an answer says otherwise. `at` is the place in a JSON document, or "" for a text. */
export interface Difference {
  command: string;
  at: string;
  pulsar: string;
  daybook: string;
}

/** As written in fixtures/differences.json: `command` and `at` may be only the beginning, and what is left out may be anything. */
export interface Accepted extends Partial<Omit<Difference, 'daybook'>> {
  /** Several: the printed text differs, and what it is made from. */
  daybook?: string | string[];
  /** It depends on timing, so a run may not show it. */
  isOccasional?: boolean;
  reason: string;
}

export const acceptedDifferences = (): Accepted[] => JSON.parse(readFileSync(`${folder}differences.json`, 'utf8')) as Accepted[];

export function accepts(accepted: Accepted, difference: Difference): boolean {
  return (
    difference.command.startsWith(accepted.command ?? '') &&
    difference.at.startsWith(accepted.at ?? '') &&
    (accepted.pulsar ?? difference.pulsar) === difference.pulsar &&
    [accepted.daybook ?? difference.daybook].flat().includes(difference.daybook)
  );
}

/** Without what is never the same twice: ids, times, addresses, folders. */
export function withoutChance(text: string, ledger: string): string {
  return text
    .replaceAll(folder, '{folder}/')
    .replace(/\b(127\.0\.0\.1|localhost):\d+/g, '{address}')
    .replace(/\b\d{4}-\d\d-\d\dT[\d:.]+Z/g, '{time}')
    .replace(/(?<!\d\.)\b1[6-9]\d{11}\b/g, '{time}')
    .replace(new RegExp(`(?<![\\w:.])${ledger}:(?=-?\\d)`, 'g'), '{ledger}:')
    .replace(new RegExp(`(/ledger/|"ledgerId"\\s*:\\s*)${ledger}\\b`, 'g'), '$1{ledger}');
}

const isChance = (at: string): boolean => /(^|[.])(ledgerId|cursorLedger|cursorsLedgerId|cursorLedgerLastEntry|bookieId)$/.test(at);

/** Of a place in another topic than the one that the script finds. */
const withoutLedger = (text: string): string => text.replace(/(^|terminated at )(\d+|\{ledger\})(?=:-?\d+(:-?\d+)?$)/gm, '$1{ledger}');

type Leaves = Map<string, string>;

/** A JSON document as `place -> value`. Nothing, `null` and an empty object or list are one. */
function leaves(value: unknown, at = '', found: Leaves = new Map()): Leaves {
  if (typeof value === 'object' && value !== null && !Array.isArray(value)) {
    for (const [key, inner] of Object.entries(value)) leaves(inner, at === '' ? key : `${at}.${key}`, found);
  } else if (Array.isArray(value) && value.some((each) => typeof each === 'object')) {
    value.forEach((each, index) => {
      leaves(each, `${at}[${index}]`, found);
    });
  } else if (value !== null && !(Array.isArray(value) && value.length === 0)) {
    // Names come in any order.
    found.set(at, isChance(at) ? '{id}' : withoutLedger(String(Array.isArray(value) ? value.map(String).sort().join(' ') : value)));
  }
  return found;
}

function document(text: string): unknown {
  try {
    return JSON.parse(text.replace(/(?<!")\{(time|ledger)\}(?!")/g, '"{$1}"'));
  } catch {
    return undefined;
  }
}

/** A refusal is printed twice; names may come in any order, also those within brackets. */
function comparable(text: string): string {
  const once = withoutLedger((text.split('\n\nReason: ')[0] as string).trim());
  const lines = once.replace(/\[([^[\]\n]*)\]/g, (_, inner: string) => `[${inner.split(', ').sort().join(', ')}]`).split('\n');
  return (lines.every((line) => !line.includes(' ')) ? lines.sort() : lines).join('\n');
}

/** `asked`: only what Pulsar's answer has is looked at, as a program does that knows Pulsar. */
export function differencesOf(command: string, pulsar: string, daybook: string, asked: 'all' | 'asked' = 'all'): Difference[] {
  const theirs = document(pulsar);
  const ours = document(daybook);
  if (typeof theirs !== 'object' || typeof ours !== 'object') {
    return comparable(pulsar) === comparable(daybook) ? [] : [{ command, at: '', pulsar: comparable(pulsar), daybook: comparable(daybook) }];
  }
  const want = leaves(theirs);
  const got = leaves(ours);
  const places = asked === 'all' ? new Set([...want.keys(), ...got.keys()]) : new Set(want.keys());
  return [...places]
    .filter((at) => want.get(at) !== got.get(at))
    .map((at) => ({ command, at, pulsar: want.get(at) ?? '', daybook: got.get(at) ?? '' }));
}
