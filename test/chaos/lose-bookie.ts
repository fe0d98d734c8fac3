import type { ConnectBookie } from '@daybook/ledger';
import { BookiePool, createLedgerClient, type LedgerClient } from '@daybook/ledger';
import { connectGrpcBookie } from '@daybook/ledger/grpc';
import { type BookieRegistry, createBookieRegistry, createLedgerRecords, type LedgerRecords, type MetadataStore } from '@daybook/metadata';
import { openZooKeeperStore } from '@daybook/metadata/zookeeper';
import type { BookieService, EntryId, LedgerId, LedgerMetadata } from '@daybook/proto';
import { RealClock, RealRandom } from '@daybook/runtime/real';
import { Cluster } from '../cluster/cluster.ts';
import type { Member } from '../cluster/member.ts';
import { pause, until } from '../cluster/processes.ts';

export interface LoseBookieOptions {
  log: (line: string) => void;
  closedLedgers: number;
  entriesPerLedger: number;
}

export interface LoseBookieResult {
  problems: string[];
  entriesCopied: number;
}

const password = Buffer.from('chaos');
const boundMs = 60_000;
const sessionTimeoutMs = 4_000;

/**
 * Four bookies that repair beside their own work; ledgers that are closed, and one left open by a dead writer. One bookie is killed and never comes back. All copies
 * must be back within a bounded time: looked at from outside, by what bookies list and by reading everything with the others gone from the way.
 */
export async function loseBookie(options: LoseBookieOptions): Promise<LoseBookieResult> {
  const settings = { metadataSessionTimeoutMs: sessionTimeoutMs, autoRecoveryDaemonEnabled: true, openLedgerRereplicationGracePeriod: 3000 };
  const cluster = new Cluster();
  try {
    await cluster.startZooKeeper();
    await cluster.startAll(['b1', 'b2', 'b3', 'b4'].map((name) => cluster.addBookie({ name, flags: ['--bookie-id', name], settings })));
    return await run(options, cluster);
  } finally {
    await cluster.end();
  }
}

async function run(options: LoseBookieOptions, { metadata, bookies }: Cluster): Promise<LoseBookieResult> {
  const problems: string[] = [];
  const watcher = await openView(metadata);
  const writer = await openView(metadata);
  const closed: LedgerId[] = [];
  for (let i = 0; i < options.closedLedgers; i++) closed.push(await writeLedger(writer.client, options.entriesPerLedger, true));
  const open = await writeLedger(writer.client, options.entriesPerLedger, false);
  await pause(200);
  await writer.close();
  const [victim] = (await metadataOf(watcher, open)).segments.at(-1)?.ensemble ?? [];
  options.log(`${closed.length} closed ledgers and one open one; ${victim} is killed for good`);
  const killedAt = performance.now();
  await bookies.find(({ name }) => name === victim)?.kill9();
  await until('closed ledgers have all their copies', boundMs, async () => (await holesOf(watcher, closed)).length === 0);
  const closedWholeMs = Math.round(performance.now() - killedAt);
  options.log(`closed ledgers whole after ${closedWholeMs} ms`);
  await until('the open ledger was closed and has all its copies', boundMs, async () => {
    return (await metadataOf(watcher, open)).state === 'CLOSED' && (await holesOf(watcher, [open])).length === 0;
  });
  const openWholeMs = Math.round(performance.now() - killedAt);
  options.log(`the open one after ${openWholeMs} ms`);
  for (const ledgerId of [...closed, open]) {
    const reader = await watcher.client.openWithRecovery(ledgerId, { password });
    if (reader.lastAddConfirmed < options.entriesPerLedger - 1) problems.push(`ledger ${ledgerId} ends at ${reader.lastAddConfirmed}`);
    const entries = await reader.read(0 as EntryId, reader.lastAddConfirmed);
    const wrong = entries.find(({ entryId, payload }) => !payload.equals(payloadOf(ledgerId, entryId)));
    if (wrong !== undefined) problems.push(`ledger ${ledgerId}: entry ${wrong.entryId} has other bytes`);
    if (JSON.stringify((await metadataOf(watcher, ledgerId)).segments).includes(`"${victim}"`))
      problems.push(`ledger ${ledgerId} still names ${victim}`);
  }
  const entriesCopied = await copiedBy(bookies.filter(({ name }) => name !== victim));
  await watcher.close();
  return { problems, entriesCopied };
}

export interface View {
  store: MetadataStore;
  client: LedgerClient;
  records: LedgerRecords;
  registry: BookieRegistry;
  pool: BookiePool;
  close(): Promise<void>;
}

/** A ledger client of this process. `onConnect` may instrument the connection to each bookie. */
export async function openView(metadata: string, onConnect?: (service: BookieService) => void): Promise<View> {
  const clock = new RealClock();
  const store = await openZooKeeperStore({ url: metadata, clock, metadataSessionTimeoutMs: sessionTimeoutMs });
  const registry = await createBookieRegistry(store, { clock });
  const connect: ConnectBookie = (bookie) => {
    const connection = connectGrpcBookie(bookie, { clock });
    onConnect?.(connection.service);
    return connection;
  };
  const pool = new BookiePool({ clock, registry, connect });
  const records = createLedgerRecords(store);
  const client = createLedgerClient({ clock, random: new RealRandom(), records, registry, bookies: pool });
  const close = async (): Promise<void> => {
    await client.close();
    pool.close();
    registry.close();
    await store.close();
  };
  return { store, client, records, registry, pool, close };
}

export async function writeLedger(client: LedgerClient, count: number, isClosed: boolean): Promise<LedgerId> {
  const writer = await client.create({ ensembleSize: 3, writeQuorumSize: 3, ackQuorumSize: 2, password });
  const confirmed = new Promise<void>((resolve, reject) => {
    writer.listen({
      confirmed: (last) => {
        if (last === count - 1) resolve();
      },
      failed: reject,
    });
  });
  confirmed.catch(() => undefined);
  for (let i = 0; i < count; i++) {
    while (writer.isFull) await new Promise<void>((resolve) => writer.onDrain(resolve));
    writer.push(payloadOf(writer.ledgerId, i));
    // Batches of a size as a busy writer makes them.
    if (i % 64 === 63) await new Promise<void>((resolve) => setImmediate(resolve));
  }
  await confirmed;
  if (isClosed) await writer.close();
  return writer.ledgerId;
}

function payloadOf(ledgerId: number, entryId: number): Buffer {
  return Buffer.alloc(1_024, `ledger ${ledgerId} entry ${entryId};`);
}

async function metadataOf({ records }: View, ledgerId: LedgerId): Promise<LedgerMetadata> {
  const stored = await records.read(ledgerId);
  if (stored === undefined) throw new Error(`there is no ledger ${ledgerId}`);
  return stored.metadata;
}

/** With E = Qw every member has every entry of its segment; who is not registered has nothing. */
async function holesOf(view: View, ledgerIds: readonly LedgerId[]): Promise<string[]> {
  const holes: string[] = [];
  for (const ledgerId of ledgerIds) {
    const { segments, lastEntryId } = await metadataOf(view, ledgerId);
    for (const [i, { firstEntryId, ensemble }] of segments.entries()) {
      const last = (segments[i + 1]?.firstEntryId ?? lastEntryId + 1) - 1;
      for (const bookieId of ensemble) {
        const bookie = view.registry.get(bookieId) === undefined ? undefined : view.pool.get(bookieId);
        const reply = await bookie?.service.listEntries(ledgerId);
        const isWhole = last < firstEntryId || reply?.runs.some((run) => run.first <= firstEntryId && run.last >= last) === true;
        if (bookie === undefined || !isWhole) holes.push(`${ledgerId}: ${bookieId}`);
      }
    }
  }
  return holes;
}

async function copiedBy(bookies: readonly Member[]): Promise<number> {
  let copied = 0;
  for (const bookie of bookies) {
    const text = await (await fetch(`${bookie.url}/metrics`)).text();
    copied += Number(/^replication_worker_NUM_ENTRIES_REPLICATED (\d+)/m.exec(text)?.[1] ?? 0);
  }
  return copied;
}
