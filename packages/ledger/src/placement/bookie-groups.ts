import { parseJson, stringifyJson } from '@daybook/proto';

/**
 * Who may hold a ledger: bookies of the `first` groups, and where those are too few for an ensemble, of the `second` as well. Groups are those that say where bookies
 * stand (`BookieRacks` of @daybook/metadata).
 */
export interface BookieGroups {
  readonly first: readonly string[];
  readonly second: readonly string[];
}

/** Custom metadata is part of the ledger's record: whoever replaces a bookie or repairs the ledger, years later, finds it there. Names and values are Pulsar's. */
const key = 'EnsemblePlacementPolicyConfig';
const policyClass = 'org.apache.pulsar.bookie.rackawareness.IsolatedBookieEnsemblePlacementPolicy';

export function bookieGroupsEntry({ first, second }: BookieGroups): [string, Uint8Array] {
  const properties = { isolationBookieGroups: first.join(','), secondaryIsolationBookieGroups: second.join(',') };
  return [key, Buffer.from(stringifyJson({ policyClass, properties }))];
}

/** Undefined for a ledger that may lie anywhere, also when its record says something else at that place. */
export function bookieGroupsOf(customMetadata: ReadonlyMap<string, Uint8Array> | undefined): BookieGroups | undefined {
  const value = customMetadata?.get(key);
  if (value === undefined) return undefined;
  let said: { policyClass?: unknown; properties?: Record<string, unknown> | null } | null;
  try {
    said = parseJson(Buffer.from(value).toString('utf8')) as typeof said;
  } catch {
    return undefined;
  }
  if (said?.policyClass !== policyClass) return undefined;
  return parseBookieGroups(said.properties?.isolationBookieGroups, said.properties?.secondaryIsolationBookieGroups);
}

/** From names with commas between them, as Pulsar writes them; undefined when there are no first ones. */
export function parseBookieGroups(first: unknown, second: unknown): BookieGroups | undefined {
  const groups = { first: namesIn(first), second: namesIn(second) };
  return groups.first.length === 0 ? undefined : groups;
}

function namesIn(text: unknown): string[] {
  if (typeof text !== 'string') return [];
  const names = text.split(',').map((name) => name.trim());
  return names.filter((name) => name !== '');
}
