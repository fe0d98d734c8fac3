import assert from 'node:assert/strict';
import { BookiePool, createLedgerClient, type LedgerClient } from '@daybook/ledger';
import { type ApacheBookieOptions, connectApacheBookie } from '@daybook/ledger/apache';
import { connectGrpcBookie } from '@daybook/ledger/grpc';
import {
  type BookieRegistry,
  createBookieRegistry,
  createLedgerRecords,
  isCurrentApacheBookie,
  type MetadataStore,
  type RegisteredBookie,
} from '@daybook/metadata';
import { openZooKeeperStore } from '@daybook/metadata/zookeeper';
import { type EntryId, entryId, type LedgerId } from '@daybook/proto';
import { RealClock, RealRandom } from '@daybook/runtime/real';

export interface Session {
  readonly store: MetadataStore;
  readonly registry: BookieRegistry;
  readonly bookies: BookiePool;
  readonly ledgers: LedgerClient;
}

export const clock = new RealClock();
export const quorum = { ensembleSize: 3, writeQuorumSize: 3, ackQuorumSize: 2, password: Buffer.from('secret') };
const payloads = Array.from({ length: 1_500 }, (_, index) => Buffer.alloc(index % 500 === 7 ? 400_000 : index % 200, index));

/** A ledger client for both kinds of bookies. It lasts until the process exits. */
export async function openSession(url: string, certificates: ApacheBookieOptions['certificates']): Promise<Session> {
  const store = await openZooKeeperStore({ url, clock });
  const registry = await createBookieRegistry(store, { clock });
  const connect = (bookie: RegisteredBookie) =>
    bookie.isApache
      ? connectApacheBookie(bookie, { clock, certificates, isCurrent: () => isCurrentApacheBookie(store, bookie) })
      : connectGrpcBookie(bookie, { clock });
  const bookies = new BookiePool({ clock, registry, connect });
  const records = createLedgerRecords(store);
  return {
    store,
    registry,
    bookies,
    ledgers: createLedgerClient({ clock, random: new RealRandom(), records, registry, bookies, options: { explicitLacInterval: 50 } }),
  };
}

/** Writes a ledger, recovers it under its writer, and reads it. */
export async function checkRecovery(session: Session, sizes: Partial<typeof quorum> = {}): Promise<LedgerId> {
  const writer = await session.ledgers.create({ ...quorum, ...sizes });
  await Promise.all(payloads.map((payload) => writer.append(payload)));
  await checkContents(session, writer.ledgerId);
  await assert.rejects(writer.append(Buffer.from('late')), { code: 'LEDGER_FENCED' });
  return writer.ledgerId;
}

export async function checkContents({ ledgers }: Session, ledgerId: LedgerId): Promise<void> {
  const reader = await ledgers.openWithRecovery(ledgerId, quorum);
  const entries = await reader.read(entryId(0), reader.lastAddConfirmed);
  assert.deepEqual(
    entries.map(({ payload }) => payload),
    payloads,
  );
  await reader.close();
}

export async function checkEmptyLedger({ ledgers }: Session): Promise<void> {
  const writer = await ledgers.create(quorum);
  assert.equal((await ledgers.openWithRecovery(writer.ledgerId, quorum)).lastAddConfirmed, -1);
  await assert.rejects(writer.append(Buffer.from('late')), { code: 'LEDGER_FENCED' });
}

export async function checkTailing({ ledgers }: Session): Promise<void> {
  const writer = await ledgers.create({ ...quorum, writeFlags: ['DEFERRED_SYNC'] });
  const reader = await ledgers.openWithoutRecovery(writer.ledgerId, quorum);
  for (let id = 0; id < 3; id++) {
    const next = reader.readLastAddConfirmedAndEntry((id - 1) as EntryId, 20_000);
    await writer.append(Buffer.from(`entry ${id}`));
    assert.equal(await writer.force(), id);
    assert.equal(String((await next).entry?.payload), `entry ${id}`);
  }
  assert.equal((await reader.readLastAddConfirmedAndEntry(entryId(2), 200)).entry, undefined);
  await Promise.all([reader.close(), writer.close()]);
}

/** Whether every bookie of a closed, unstriped ledger is registered and returns every entry of its fragment. */
export async function isFullyReplicated({ ledgers, bookies }: Session, ledgerId: LedgerId): Promise<boolean> {
  const { segments, lastEntryId } = await ledgers.metadata(ledgerId);
  for (const [index, { firstEntryId, ensemble }] of segments.entries()) {
    const length = (segments[index + 1]?.firstEntryId ?? lastEntryId + 1) - firstEntryId;
    const entryIds = Array.from({ length }, (_, offset) => entryId(firstEntryId + offset));
    for (const bookieId of ensemble) {
      for (let done = 0; done < length;) {
        const reply = await bookies.get(bookieId)?.service.read({ ledgerId, entryIds: entryIds.slice(done, done + 500), bytesMax: 1024 * 1024 });
        if (reply?.code !== 'OK') return false;
        done += reply.entries.length;
      }
    }
  }
  return true;
}
