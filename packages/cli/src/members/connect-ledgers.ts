import { BookiePool, type ConnectBookie, createLedgerClient, type LedgerClient, type LedgerClientOptions } from '@daybook/ledger';
import { connectApacheBookie } from '@daybook/ledger/apache';
import type { GrpcBookieOptions } from '@daybook/ledger/grpc';
import type { RepairRequests } from '@daybook/ledger/repair';
import {
  type BookieRegistry,
  type BookieTopology,
  checkLedgerLayout,
  createBookieRegistry,
  createBookieTopology,
  createLedgerRecords,
  isCurrentApacheBookie,
  type LedgerRecords,
  type MetadataStore,
} from '@daybook/metadata';
import type { LedgerId } from '@daybook/proto';
import type { Lifecycle } from '@daybook/runtime';
import type { NodeParts } from './node-parts.ts';

export type SessionParts = Pick<NodeParts, 'clock' | 'random' | 'logger' | 'clusterSecret' | 'certificates'> & Pick<GrpcBookieOptions, 'onRefused'>;

export interface ConnectedLedgers {
  readonly registry: BookieRegistry;
  readonly bookies: BookiePool;
  readonly records: LedgerRecords;
  readonly topology: BookieTopology;
  readonly ledgers: LedgerClient;
}

export interface ConnectOptions {
  parts: SessionParts;
  store: MetadataStore;
  /** Of the caller, who closes it. Default: an own one. */
  registry?: BookieRegistry;
  /** For Daybook's bookies. Default: over gRPC. */
  connect?: ConnectBookie;
  client?: Partial<LedgerClientOptions>;
}

/** A ledger client of this process, and what it is made of; all of it ends with `lifecycle`. */
export async function connectLedgers(lifecycle: Lifecycle, { parts, store, client = {}, ...given }: ConnectOptions): Promise<ConnectedLedgers> {
  const { clock, random, logger } = parts;
  await checkLedgerLayout(store);
  const registry = given.registry ?? (await ownRegistry(lifecycle, parts, store));
  const connectOwn = given.connect ?? (await overGrpc(parts));
  const connect: ConnectBookie = (bookie) =>
    bookie.isApache ? connectApacheBookie(bookie, { ...parts, isCurrent: () => isCurrentApacheBookie(store, bookie) }) : connectOwn(bookie);
  const bookies = new BookiePool({ clock, registry, connect, logger });
  lifecycle.onClose('bookie connections', () => bookies.close());
  const records = createLedgerRecords(store);
  const topology = await createBookieTopology(store, { logger });
  lifecycle.onClose('racks', () => topology.close());
  const onMissingCopies = repairRequests({ clock, random, logger, store });
  const ledgers = createLedgerClient({ clock, random, records, registry, bookies, topology, logger, options: client, onMissingCopies });
  lifecycle.onClose('ledger client', () => ledgers.close());
  return { registry, bookies, records, topology, ledgers };
}

/** Loaded when the first copy is missing. */
function repairRequests(parts: ConstructorParameters<typeof RepairRequests>[0]): (ledgerId: LedgerId) => void {
  let requests: Promise<RepairRequests> | undefined;
  return (ledgerId) => {
    requests ??= import('@daybook/ledger/repair').then((repair) => new repair.RepairRequests(parts));
    void requests.then((made) => made.add(ledgerId));
  };
}

/** Loaded only here: a process that has its bookie within starts faster without. */
async function overGrpc(parts: SessionParts): Promise<ConnectBookie> {
  const { connectGrpcBookie } = await import('@daybook/ledger/grpc');
  return (bookie) => connectGrpcBookie(bookie, parts);
}

async function ownRegistry(lifecycle: Lifecycle, { clock, logger }: SessionParts, store: MetadataStore): Promise<BookieRegistry> {
  const registry = await createBookieRegistry(store, { clock, logger });
  lifecycle.onClose('bookie registry', () => registry.close());
  return registry;
}
