import { type Bookie, bookieErrors } from '@daybook/bookie';
import { type AdminRoute, bookieRoutes, garbageRoutes } from '@daybook/bookie/admin';
import type { ConnectBookie } from '@daybook/ledger';
import { connectGrpcBookie } from '@daybook/ledger/grpc';
import { createLedgerRecords, type MetadataStore } from '@daybook/metadata';
import type { NodeParts } from '../../members/node-parts.ts';
import { rolloutObstacle } from '../../members/rollout.ts';
import { clusterRoutes } from './cluster-routes.ts';
import { type ClusterSession, openClusterSession } from './cluster-session.ts';
import { repairRoutes } from './repair-routes.ts';

export interface BookieAdminOptions {
  parts: NodeParts;
  bookie: Bookie;
  store: MetadataStore;
  config: object;
  journalDirectories: readonly string[];
  ledgerDirectories: readonly string[];
  isReady(): boolean;
}

export interface BookieAdmin {
  routes: AdminRoute[];
  rolloutObstacle(): Promise<string | undefined>;
  close(): Promise<void>;
}

/** All paths of the administration service of a bookie process. */
export function bookieAdmin(options: BookieAdminOptions): BookieAdmin {
  const { parts, bookie, store } = options;
  const records = createLedgerRecords(store);
  let session: Promise<ClusterSession> | undefined;
  let isClosed = false;
  const open = async (): Promise<ClusterSession> => {
    if (isClosed) throw bookieErrors.CLOSED();
    session ??= openClusterSession({ parts, store, connect: reachingItself(bookie, parts) }).catch((error: unknown) => {
      session = undefined;
      throw error;
    });
    return session;
  };
  const repair = repairRoutes(open);
  return {
    routes: [
      ...garbageRoutes(bookie.garbageCollector, parts.logger),
      ...bookieRoutes({ ...options, ...parts, nextLedgerId: () => records.nextLedgerId() }),
      ...clusterRoutes(open),
      ...repair.routes,
    ],
    rolloutObstacle: rolloutObstacle({ bookie, records, tools: async () => (await open()).repair(), clock: parts.clock }),
    close: async () => {
      isClosed = true;
      await repair.close();
      await (await session?.catch(() => undefined))?.close();
    },
  };
}

/** Without a detour over the network. */
function reachingItself(bookie: Bookie, parts: NodeParts): ConnectBookie {
  const { bookieId, incarnation } = bookie.identity;
  const itself = { service: bookie.service, close: () => undefined };
  return (other) => (other.bookieId === bookieId && other.incarnation === incarnation ? itself : connectGrpcBookie(other, parts));
}
