import type { MetadataStore, Versioned, Watch } from '../store/metadata-store.ts';
import { paths } from '../store/paths.ts';
import { updateKey } from '../store/update-key.ts';

/** What the cluster has found out about placement. What operators set is in `BookieRacks`. */
export interface PlacementFacts {
  /** By bookie id. Each bookie records its own before it registers, so the zone stays known while it is down. */
  readonly zones: Readonly<Record<string, string>>;
  /** Bookies that are much fuller than others in their zone, according to autoscaling. */
  readonly crowded: readonly string[];
  /** The result of the auditor's last placement check. */
  readonly misplaced: { readonly count: number; readonly example?: string | undefined };
}

const none: PlacementFacts = { zones: {}, crowded: [], misplaced: { count: 0 } };

/** A zone is a region with one rack, so that it matches explicit racks of the form `/ZONE/RACK`. */
export function locationOfZone(zone: string): string {
  return `/${zone}/default-rack`;
}

export async function readPlacementFacts(store: MetadataStore): Promise<PlacementFacts> {
  return decode(await store.get(paths.placementFacts));
}

/** Writes only if something changes, because every broker watches the record. `change` may run more than once. */
export async function updatePlacementFacts(store: MetadataStore, change: (facts: PlacementFacts) => Partial<PlacementFacts>): Promise<void> {
  await updateKey(store, paths.placementFacts, (stored) => {
    const before = decode(stored);
    const after = JSON.stringify({ ...before, ...change(before) });
    return after === JSON.stringify(before) ? undefined : Buffer.from(after);
  });
}

export function recordZone(store: MetadataStore, bookieId: string, zone: string | undefined): Promise<void> {
  return updatePlacementFacts(store, ({ zones }) => {
    const others = Object.fromEntries(Object.entries(zones).filter(([id]) => id !== bookieId));
    return { zones: zone === undefined ? others : { ...zones, [bookieId]: zone } };
  });
}

/** Records a bookie's zone, and again if the record loses it. A different zone stays, so two processes with one id do not alternate. */
export async function keepZoneRecorded(
  store: MetadataStore,
  { bookieId, zone, onFailure }: { bookieId: string; zone: string | undefined; onFailure(error: unknown): void },
): Promise<Watch> {
  await recordZone(store, bookieId, zone);
  const restore = ({ zones }: PlacementFacts): Partial<PlacementFacts> =>
    zone === undefined || Object.hasOwn(zones, bookieId) ? {} : { zones: { ...zones, [bookieId]: zone } };
  return store.watch(paths.placementFacts, () => void updatePlacementFacts(store, restore).catch(onFailure));
}

/** A damaged record counts as empty: its writers restore it. */
function decode(stored: Versioned | undefined): PlacementFacts {
  try {
    return { ...none, ...(JSON.parse(stored?.value.toString() ?? '{}') as Partial<PlacementFacts>) };
  } catch {
    return none;
  }
}
