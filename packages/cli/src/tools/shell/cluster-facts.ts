import { readAuditor } from '@daybook/ledger/repair';
import {
  type BookieMember,
  createCookieRecords,
  decodeBookieRecord,
  listBookieMembers,
  paths,
  type RegisteredBookie,
  readInstanceId,
} from '@daybook/metadata';
import { bookieId, type LedgerId, type LedgerMetadata } from '@daybook/proto';
import { shellErrors } from '../../common/shell-errors.ts';
import type { ClusterSession } from './cluster-session.ts';
import { payloadText } from './ledger-commands.ts';

/** What operators ask a cluster, for the shell and for the HTTP service alike. */
export interface ClusterInfo {
  instanceId: string;
  auditorElected: boolean;
  auditorId: string | undefined;
  clusterUnderReplicated: boolean;
  ledgerReplicationEnabled: boolean;
  totalBookiesCount: number;
  writableBookiesCount: number;
  readonlyBookiesCount: number;
  unavailableBookiesCount: number;
}

export async function clusterInfo(session: ClusterSession): Promise<ClusterInfo> {
  const { store, registry } = session;
  const { settings, underReplication } = await session.repair();
  const auditorId = await readAuditor(store);
  const known = new Set([...(await createCookieRecords(store).list()), ...registry.list().map((bookie) => bookie.bookieId)]);
  const writable = registry.list().filter((bookie) => bookie.isWritable).length;
  return {
    instanceId: await readInstanceId(store),
    auditorElected: auditorId !== undefined,
    auditorId,
    clusterUnderReplicated: !(await underReplication.isEmpty()),
    ledgerReplicationEnabled: await settings.isEnabled(),
    totalBookiesCount: known.size,
    writableBookiesCount: writable,
    readonlyBookiesCount: registry.list().length - writable,
    unavailableBookiesCount: known.size - registry.list().length,
  };
}

/** BookKeeper's words for the states that it has. */
const shortStates = { writable: 'rw', 'read-only': 'ro' } as const;

export type KnownBookie = Omit<BookieMember, 'state'> & { state: 'rw' | 'ro' | 'down' | 'leaving' | 'left' };

/** Of `rw` and `ro` those that are up; `all`: every bookie that joined the cluster, too, and how far those are that leave. */
export async function listBookies({ registry, store, parts }: ClusterSession, which: 'rw' | 'ro' | 'all'): Promise<KnownBookie[]> {
  const members = await listBookieMembers({ store, registry, clock: parts.clock });
  const known = members.map(({ state, ...member }) => ({
    ...member,
    state: state === 'writable' || state === 'read-only' ? shortStates[state] : state,
  }));
  return which === 'all' ? known : known.filter(({ bookieId: id }) => registry.get(bookieId(id))?.isWritable === (which === 'rw'));
}

export interface BookieSpace {
  bookieId: string;
  free: number | undefined;
  total: number | undefined;
  /** Why it is not known. */
  problem?: string;
}

/** Space on the disks of all bookies that are up, as they say themselves. */
export async function bookieSpaces({ registry, bookies }: ClusterSession): Promise<BookieSpace[]> {
  return Promise.all(
    registry.list().map(async ({ bookieId: id }): Promise<BookieSpace> => {
      const reply = await bookies.get(id)?.service.info();
      if (reply === undefined || reply.code !== 'OK')
        return { bookieId: id, free: undefined, total: undefined, problem: reply?.code ?? 'UNAVAILABLE' };
      return { bookieId: id, free: reply.freeBytes, total: reply.totalBytes };
    }),
  );
}

export function findBookie({ registry }: ClusterSession, id: string): RegisteredBookie {
  const found = registry.get(bookieId(id));
  const names = registry.list().map((bookie) => bookie.bookieId);
  if (found === undefined) throw shellErrors.NO_SUCH_BOOKIE(id, names.join(', '));
  return found;
}

/** A ledger's record for people: without its password. */
export function metadataFacts(id: LedgerId, metadata: LedgerMetadata): object {
  const { password: _secret, creationToken: _token, customMetadata, createdAtMs, segments, namesNoDigest: _old, ...plain } = metadata;
  return {
    ledgerId: id,
    ...plain,
    created: createdAtMs === undefined ? undefined : new Date(createdAtMs).toISOString(),
    segments: segments.map(({ firstEntryId, ensemble }) => ({ firstEntryId, ensemble })),
    customMetadata: Object.fromEntries([...customMetadata].map(([name, value]) => [name, payloadText(Buffer.from(value))])),
  };
}

/** The registered record itself, also of bookies that are not ours. */
export async function endpointFacts({ store, registry }: ClusterSession, id: string): Promise<object | undefined> {
  const name = bookieId(id);
  for (const [path, isWritable] of [
    [paths.availableBookie(name), true],
    [paths.readOnlyBookie(name), false],
  ] as const) {
    const found = await store.get(path);
    if (found !== undefined)
      return decodeBookieRecord(name, found.value, isWritable) ?? { ...registry.get(name), bookieId: name, isWritable, isDaybook: false };
  }
  return undefined;
}
