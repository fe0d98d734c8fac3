import { type BookieId, parseJson, stringifyJson } from '@daybook/proto';
import { DaybookError } from '@daybook/runtime';
import { metadataErrors } from '../store/errors.ts';
import type { MetadataStore, Versioned } from '../store/metadata-store.ts';
import { paths } from '../store/paths.ts';
import { updateKey } from '../store/update-key.ts';

/** Where a bookie stands: Pulsar's BookieInfo. */
export interface BookieRack {
  /** `/region/rack` or `/rack`. */
  readonly rack: string;
  readonly hostname: string;
}

/** By group, then by bookie id: what Pulsar keeps at `/bookies` and serves as `/admin/v2/bookies/racks-info`. */
export type BookieRacks = Readonly<Record<string, Readonly<Record<string, BookieRack>>>>;

/** Everything that is known; nothing when it was never set. Rejects with `METADATA_CORRUPT` for what is not such a record. */
export async function readBookieRacks(store: MetadataStore): Promise<BookieRacks> {
  return decodeRacks(await store.get(paths.bookieRacks));
}

/** Replaces the record by what `change` makes of it, by compare-and-set; `change` may run more than once. */
export async function updateBookieRacks(store: MetadataStore, change: (racks: BookieRacks) => BookieRacks): Promise<BookieRacks> {
  let racks: BookieRacks = {};
  await updateKey(store, paths.bookieRacks, (stored) => {
    racks = change(decodeRacks(stored));
    return Buffer.from(stringifyJson(racks));
  });
  return racks;
}

/** `racks` with `bookieId` in `group` and in no other. */
export function withBookieRack(racks: BookieRacks, group: string, bookieId: BookieId, rack: BookieRack): BookieRacks {
  const others = withoutBookieRack(racks, bookieId);
  return { ...others, [group]: { ...others[group], [bookieId]: rack } };
}

/** Groups that become empty are left out. */
export function withoutBookieRack(racks: BookieRacks, bookieId: BookieId): BookieRacks {
  const groups = Object.entries(racks).map(([group, bookies]) => {
    const rest = Object.entries(bookies).filter(([id]) => id !== bookieId);
    return [group, Object.fromEntries(rest)] as const;
  });
  return Object.fromEntries(groups.filter(([, bookies]) => Object.keys(bookies).length > 0));
}

export function bookieRackOf(racks: BookieRacks, bookieId: BookieId): BookieRack | undefined {
  for (const bookies of Object.values(racks)) if (Object.hasOwn(bookies, bookieId)) return bookies[bookieId];
  return undefined;
}

function decodeRacks(stored: Versioned | undefined): BookieRacks {
  if (stored === undefined || stored.value.length === 0) return {};
  let value: unknown;
  try {
    value = parseJson(stored.value.toString('utf8'));
  } catch (error) {
    if (!(error instanceof DaybookError) && !(error instanceof SyntaxError)) throw error;
    throw metadataErrors.CORRUPT(paths.bookieRacks, 'it is not valid JSON', { cause: error });
  }
  const groups = Object.entries(asObject(value, 'the record')).map(([group, bookies]) => {
    const entries = Object.entries(asObject(bookies, `group ${group}`)).map(
      ([id, info]) => [id, asRack(asObject(info, `bookie ${id}`), id)] as const,
    );
    return [group, Object.fromEntries(entries)] as const;
  });
  return Object.fromEntries(groups);
}

function asRack(info: Record<string, unknown>, id: string): BookieRack {
  if (typeof info.rack !== 'string') throw metadataErrors.CORRUPT(paths.bookieRacks, `bookie ${id} has no rack`);
  return { rack: info.rack, hostname: typeof info.hostname === 'string' ? info.hostname : '' };
}

function asObject(value: unknown, what: string): Record<string, unknown> {
  if (typeof value === 'object' && value !== null && !Array.isArray(value)) return value as Record<string, unknown>;
  throw metadataErrors.CORRUPT(paths.bookieRacks, `${what} is not an object`);
}
