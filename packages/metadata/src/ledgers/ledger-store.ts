import { type Random, uuid } from '@daybook/runtime';
import { clusterErrors } from '../store/errors.ts';
import type { MetadataStore } from '../store/metadata-store.ts';
import { paths } from '../store/paths.ts';
import { ensure } from './cluster.ts';

const storageRoots = [
  paths.ledgers,
  paths.bookieRacks,
  paths.departures,
  paths.drainingBookies,
  paths.rebalancing,
  paths.placementFacts,
  paths.bookieScaling,
  paths.rollback.root,
];

/**
 * A broker's metadata, with ledgers and bookies taken from `ledgerStore` if there is one. Closing it closes both.
 * Topics refer to ledgers by id alone, so against another BookKeeper cluster they would read and delete unrelated
 * ledgers. The first use therefore records the cluster, and any other is refused with `CLUSTER_OTHER_LEDGERS`.
 */
export async function withLedgerStore(own: MetadataStore, ledgerStore: MetadataStore | undefined, random: Random): Promise<MetadataStore> {
  const found = (await (ledgerStore ?? own).get(paths.instanceId))?.value;
  if (ledgerStore !== undefined) {
    if (found === undefined) throw clusterErrors.NO_BOOKKEEPER();
    await ensure(own, paths.ledgersInstanceId, (await own.get(paths.instanceId))?.value ?? found);
  }
  const expected = (await own.get(paths.ledgersInstanceId))?.value;
  if (expected !== undefined && !found?.equals(expected)) throw clusterErrors.OTHER_LEDGERS(String(expected), String(found ?? 'none'));
  if (ledgerStore === undefined) return own;
  return combined(own, ledgerStore, String(await ensure(own, paths.ledgerOwnerId, Buffer.from(uuid(random)))));
}

/** The session is that of `own`, because a broker holds nothing ephemeral among the ledgers. */
function combined(own: MetadataStore, ledgerStore: MetadataStore, ledgerOwnerId: string): MetadataStore {
  const storeOf = (path: string) => (storageRoots.some((root) => path === root || path.startsWith(`${root}/`)) ? ledgerStore : own);
  return {
    ledgerOwnerId,
    get: (path) => storeOf(path).get(path),
    put: (path, ...rest) => storeOf(path).put(path, ...rest),
    delete: (path, ...rest) => storeOf(path).delete(path, ...rest),
    children: (path) => storeOf(path).children(path),
    watch: (path, listener) => storeOf(path).watch(path, listener),
    confirmQuorum: async () => void (await Promise.all([own.confirmQuorum?.(), ledgerStore.confirmQuorum?.()])),
    dropHistory: async () => own.dropHistory?.(),
    get session() {
      return own.session;
    },
    get sessionTimeoutMs() {
      return own.sessionTimeoutMs;
    },
    onSession: (listener) => own.onSession(listener),
    onLedgerSession: (listener) => ledgerStore.onSession(listener),
    close: async () => void (await Promise.all([own.close(), ledgerStore.close()])),
  };
}
