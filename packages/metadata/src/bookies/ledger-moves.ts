import type { MetadataStore, Watch } from '../store/metadata-store.ts';
import { paths } from '../store/paths.ts';
import { readPlacementFacts } from './placement-facts.ts';

/**
 * Calls `listener` on news of a rebalance or a placement repair, including its end. The store's watches alone do not tell,
 * because they also fire after each connect. If the records cannot be read, it assumes that ledgers move.
 */
export function watchLedgerMoves(store: MetadataStore, listener: () => void): Watch {
  let wereMoving = false;
  let isStopped = false;
  const look = async (): Promise<void> => {
    const areMoving = await Promise.all([store.get(paths.rebalancing), readPlacementFacts(store)]).then(
      ([rebalancing, { misplaced }]) => rebalancing !== undefined || misplaced.count > 0,
      () => true,
    );
    if (!isStopped && (areMoving || wereMoving)) listener();
    wereMoving = areMoving;
  };
  const watches = [paths.rebalancing, paths.placementFacts].map((path) => store.watch(path, () => void look()));
  return {
    stop: () => {
      isStopped = true;
      for (const watch of watches) watch.stop();
    },
  };
}
