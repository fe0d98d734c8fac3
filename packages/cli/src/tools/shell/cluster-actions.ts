import { writeFileSync } from 'node:fs';
import { listLocalLedgers } from '@daybook/bookie/shell';
import { ledgerErrors } from '@daybook/ledger';
import { metadataErrors, paths, readInstanceId } from '@daybook/metadata';
import { setTreeOpen } from '@daybook/metadata/zookeeper';
import { type BookieId, decodeLedgerMetadata, encodeLedgerMetadata, type LedgerId, type LedgerMetadata, ledgerId } from '@daybook/proto';
import { privateFileMode } from '@daybook/runtime/internal';
import { readInputFile } from '@daybook/runtime/text';
import { cliErrors } from '../../common/errors.ts';
import { readCredentials } from '../../common/key-files.ts';
import { shellErrors } from '../../common/shell-errors.ts';
import { bytesText, factsText, type OutputOptions, printJson, printLine, printResult, tableText } from '../../terminal/output.ts';
import { bookieSpaces, clusterInfo, endpointFacts, listBookies, metadataFacts } from './cluster-facts.ts';
import { type ClusterOptions, inCluster, inMetadata } from './cluster-session.ts';
import { type FolderOptions, inAnyFolder } from './folder-access.ts';
import { askBookie, type LiveOptions } from './live-bookie.ts';
import { typedBookieId } from './typed-bookie-id.ts';

export interface PlainClusterOptions extends ClusterOptions, OutputOptions {}

export interface ListLedgersOptions extends PlainClusterOptions, FolderOptions, LiveOptions {
  meta?: boolean;
  bookieid?: string;
}

export interface LedgerMetadataOptions extends PlainClusterOptions {
  dumptofile?: string;
  restorefromfile?: string;
  update?: boolean;
  force?: boolean;
}

export interface DeleteLedgerOptions extends PlainClusterOptions {
  force?: boolean;
}

export interface ListBookiesOptions extends PlainClusterOptions {
  rw?: boolean;
  ro?: boolean;
  all?: boolean;
}

export interface BookieInfoOptions extends PlainClusterOptions, LiveOptions {}

export interface ProtectMetadataOptions extends PlainClusterOptions {
  open?: boolean;
}

export async function listLedgers(options: ListLedgersOptions): Promise<void> {
  if (options.http !== undefined) return listLiveLedgers(options.http, options);
  if (options.data !== undefined) {
    const ledgers = await inAnyFolder(options, listLocalLedgers);
    if (options.json) for (const ledger of ledgers) printJson(ledger);
    else printLine(tableText(ledgers, 'no ledgers'));
    return;
  }
  const wanted = options.bookieid === undefined ? undefined : typedBookieId(options.bookieid);
  await inCluster(options, async ({ records }) => {
    for await (const id of records.list()) {
      if (wanted === undefined && options.meta !== true) {
        printLedger(id, undefined, options);
        continue;
      }
      const metadata = (await records.read(id))?.metadata;
      if (metadata === undefined || (wanted !== undefined && !isNamed(metadata, wanted))) continue;
      printLedger(id, options.meta === true ? metadata : undefined, options);
    }
  });
}

/** Those that a running bookie knows. */
async function listLiveLedgers(address: string, options: OutputOptions): Promise<void> {
  for (let from: number | undefined = 0; from !== undefined;) {
    const answer: { ledgers: number[]; next?: number } = await askBookie(address, `/api/v1/bookie/ledgers?from=${from}`);
    for (const id of answer.ledgers) printLedger(ledgerId(id), undefined, options);
    from = answer.next;
  }
}

function isNamed({ segments }: LedgerMetadata, id: BookieId): boolean {
  return segments.some(({ ensemble }) => ensemble.includes(id));
}

function printLedger(id: LedgerId, metadata: LedgerMetadata | undefined, { json }: OutputOptions): void {
  const facts = metadata === undefined ? { ledgerId: id } : metadataFacts(id, metadata);
  if (json) printJson(facts);
  else printLine(metadata === undefined ? String(id) : `${factsText(facts)}\n`);
}

export async function ledgerMetadata(id: number, options: LedgerMetadataOptions): Promise<void> {
  const { dumptofile, restorefromfile } = options;
  await inCluster(options, async ({ records, store }) => {
    if (restorefromfile === undefined) {
      const found = await records.read(ledgerId(id));
      if (found === undefined) throw ledgerErrors.NOT_FOUND(id);
      if (dumptofile !== undefined) writeFileSync(dumptofile, encodeLedgerMetadata(found.metadata), { mode: privateFileMode });
      printResult(options, metadataFacts(ledgerId(id), found.metadata), factsText);
      return;
    }
    const metadata: LedgerMetadata = decodeLedgerMetadata(readInputFile(restorefromfile));
    // A restore needs only the version, and must not fail on a corrupt record.
    const found = await store.get(paths.ledger(ledgerId(id)));
    if (found !== undefined && options.update !== true) throw cliErrors.USAGE(`ledger ${id} already has metadata; add --update to replace it`);
    if (options.force !== true) {
      const what = `${found === undefined ? 'create' : 'replace'} the metadata of ledger ${id}; incorrect metadata makes its entries unreadable`;
      throw shellErrors.NOT_CONFIRMED(what, '--force');
    }
    if (found === undefined) await records.create(ledgerId(id), metadata);
    else await records.write(ledgerId(id), metadata, found.version);
    printResult(options, metadataFacts(ledgerId(id), metadata), factsText);
  });
}

export async function deleteLedger(id: number, options: DeleteLedgerOptions): Promise<void> {
  await inCluster(options, async ({ ledgers }) => {
    const summary = await ledgers.metadata(ledgerId(id)).then(
      ({ state, length }) => `${state}, ${state === 'CLOSED' ? bytesText(length) : 'still being written'}`,
      (error: unknown) => (metadataErrors.CORRUPT.is(error) ? 'corrupt metadata' : Promise.reject(error)),
    );
    if (options.force !== true) throw shellErrors.NOT_CONFIRMED(`delete ledger ${id} (${summary}) permanently`, '--force');
    await ledgers.delete(ledgerId(id));
    printResult(options, { ledgerId: id, deleted: true }, () => `ledger ${id} is deleted`);
  });
}

export async function showBookies(options: ListBookiesOptions): Promise<void> {
  const which = options.all === true ? 'all' : options.ro === true ? 'ro' : 'rw';
  if (options.ro === true && options.rw === true) throw cliErrors.USAGE('specify either -rw or -ro, or -a for all');
  await inCluster(options, async (session) => {
    const bookies = await listBookies(session, which);
    printResult(options, bookies, () => tableText(bookies, which === 'rw' ? 'no writable bookies' : 'no such bookie'));
  });
}

export async function bookieInfo(options: BookieInfoOptions): Promise<void> {
  if (options.http !== undefined) {
    printResult(options, await askBookie<object>(options.http, '/api/v1/bookie/status'), statusText);
    return;
  }
  await inCluster(options, async (session) => {
    const spaces = await bookieSpaces(session);
    const sum = (read: (space: (typeof spaces)[number]) => number | undefined): number =>
      spaces.reduce((total, space) => total + (read(space) ?? 0), 0);
    const totals = { free: sum(({ free }) => free), total: sum(({ total }) => total) };
    printResult(options, { bookies: spaces, ...totals }, () => {
      const size = (bytes: number | undefined): string => (bytes === undefined ? '?' : bytesText(bytes));
      const rows = spaces.map(({ bookieId: id, free, total, problem }) => ({ bookieId: id, free: size(free), total: size(total), problem }));
      return `${tableText(rows, 'no bookie is up')}\nall: ${bytesText(totals.free)} free of ${bytesText(totals.total)}`;
    });
  });
}

function statusText(status: object): string {
  const {
    directories = [],
    journals = [],
    badEntries: _bad,
    scrub: _scrub,
    ...facts
  } = status as { directories?: object[]; journals?: object[] } & Record<string, unknown>;
  return `${factsText(facts)}\n\n${tableText(directories, '')}\n\n${tableText(journals, '')}`;
}

export async function endpointInfo(id: string, options: PlainClusterOptions): Promise<void> {
  await inCluster(options, async (session) => {
    const facts = await endpointFacts(session, id);
    if (facts === undefined) {
      throw shellErrors.NO_SUCH_BOOKIE(
        id,
        session.registry
          .list()
          .map((bookie) => bookie.bookieId)
          .join(', '),
      );
    }
    printResult(options, facts, factsText);
  });
}

export async function instanceId(options: PlainClusterOptions): Promise<void> {
  await inCluster(options, async ({ store }) => printResult(options, { instanceId: await readInstanceId(store) }, (facts) => facts.instanceId));
}

export async function showCluster(options: PlainClusterOptions): Promise<void> {
  await inCluster(options, async (session) => printResult(options, await clusterInfo(session), factsText));
}

export async function protectMetadata(options: ProtectMetadataOptions): Promise<void> {
  const credentials = readCredentials(process.env.DAYBOOK_METADATA_CREDENTIALS);
  if (credentials === undefined)
    throw cliErrors.USAGE('set DAYBOOK_METADATA_CREDENTIALS to the credentials of the cluster, USER:PASSWORD or file:PATH');
  const isOpen = options.open === true;
  const keysChanged = await inMetadata(options, (store) => setTreeOpen(store, credentials, isOpen));
  const whose = isOpen ? 'Metadata access is unrestricted' : 'Metadata access now requires the credentials';
  printResult(options, { keysChanged }, () => `${whose} (${keysChanged} keys changed).`);
}
