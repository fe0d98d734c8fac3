import {
  createCookieRecords,
  createLedgerRecords,
  Departures,
  initialiseCluster,
  LedgerIds,
  type MetadataStore,
  readInstanceId,
  registerBookie,
} from '@daybook/metadata';
import { ErasureRecords } from '@daybook/metadata/internal';
import type { Clock, Logger, Random } from '@daybook/runtime';
import type { BookieMetadata } from './bookie-api.ts';
import { replicationGuard } from './replication-guard.ts';

export interface BookieMetadataOptions {
  clock: Clock;
  random: Random;
  logger: Logger;
  /** Somebody else has taken the bookie's id: the process must stop. */
  onFailure(error: unknown): void;
}

/** What a bookie needs of the cluster's metadata, over a store; the first bookie of a new cluster makes its records. */
export function bookieMetadata(store: MetadataStore, options: BookieMetadataOptions): BookieMetadata {
  const { random, ...registration } = options;
  const ledgers = createLedgerRecords(store);
  const ids = new LedgerIds(store);
  return {
    instanceId: ({ mayCreate = true } = {}) => (mayCreate ? initialiseCluster(store, random) : readInstanceId(store)),
    cookies: createCookieRecords(store),
    ledgers,
    history: {
      store,
      ids,
      ledgers,
      get position() {
        return store.position ?? 0;
      },
    },
    departures: new Departures(store, options.clock),
    erasures: new ErasureRecords(store),
    guardReplication: replicationGuard({ store, clock: options.clock }),
    register: (bookie) => registerBookie(store, bookie, registration),
  };
}
