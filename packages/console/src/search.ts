import { pairIn } from './filter-pair.ts';

export interface MessageFilter {
  key?: string;
  properties?: Record<string, string | null>;
  sinceMs?: number;
  untilMs?: number;
  text?: string;
  field?: { path: string; value?: string };
}

export interface Search {
  readonly direction: 'forward' | 'backward';
  /** A message id. Other partitions start at its publish time. */
  readonly from?: string | undefined;
  readonly filter: MessageFilter;
}

/** The parameters of the address that are in the form's folded panel. */
export const filterNames = ['key', 'property', 'field', 'since', 'until'] as const;

/** The search that the query of an address describes. */
export function searchIn(query: URLSearchParams): Search {
  const textOf = (name: string): string => query.get(name) ?? '';
  const text = textOf('search').trim();
  const key = textOf('key');
  const start = textOf('start');
  const from = textOf('position').trim();
  const property = pairIn(textOf('property'));
  const field = pairIn(textOf('field'));
  const sinceMs = timeIn(textOf('since'));
  const untilMs = timeIn(textOf('until'));
  const filter = {
    ...(text !== '' && { text }),
    ...(key !== '' && { key }),
    ...(property && { properties: { [property.name]: property.value ?? null } }),
    ...(field && { field: { path: field.name, ...(field.value !== undefined && { value: field.value }) } }),
    ...(sinceMs !== undefined && { sinceMs }),
    // The field has whole seconds, and means the whole of its second.
    ...(untilMs !== undefined && { untilMs: untilMs + 999 }),
  };
  if (start === 'position') return { direction: 'forward', from, filter };
  return { direction: start === 'oldest' ? 'forward' : 'backward', filter };
}

function timeIn(text: string): number | undefined {
  if (text === '') return undefined;
  // biome-ignore lint/style/noRestrictedGlobals: this parses a time, and reads no clock.
  const ms = Date.parse(text);
  if (Number.isNaN(ms)) throw new Error(`${text} is not a time`);
  return ms;
}
