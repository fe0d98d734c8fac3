import { writeFileSync } from 'node:fs';
import { resolve } from 'node:path';
import type { StoppedBookie } from '@daybook/bookie';
import {
  bookieShellErrors,
  checkFirstUse,
  directoriesOf,
  readDirectoryIdentities,
  readFolderCookie,
  whileStopped,
  wipeFolder,
} from '@daybook/bookie/shell';
import { deleteCookieOf, ledgersNaming, repairErrors } from '@daybook/ledger/repair';
import { createCookieRecords } from '@daybook/metadata';
import { type BookieId, type Cookie, decodeCookie, encodeCookie } from '@daybook/proto';
import { privateFileMode } from '@daybook/runtime/internal';
import { RealDisk } from '@daybook/runtime/real';
import { normalizeLines, readTextFile } from '@daybook/runtime/text';
import { cliErrors } from '../../common/errors.ts';
import { shellErrors } from '../../common/shell-errors.ts';
import { printResult } from '../../terminal/output.ts';
import type { PlainClusterOptions } from './cluster-actions.ts';
import { type ClusterSession, inCluster } from './cluster-session.ts';
import { bookieFolder, type FolderOptions } from './folder-access.ts';
import { typedBookieId } from './typed-bookie-id.ts';

export interface CookieOptions extends PlainClusterOptions, FolderOptions {
  cookieFile?: string;
  outputFile?: string;
  force?: boolean;
}

export interface FormatOptions extends PlainClusterOptions, FolderOptions {
  force?: boolean;
  deletecookie?: boolean;
  bookieid?: string;
}

export interface InitOptions extends PlainClusterOptions, FolderOptions {
  bookieid: string;
}

export async function cookieGet(id: string | undefined, options: CookieOptions): Promise<void> {
  const hasFolder = options.data !== undefined || options.ledgers !== undefined;
  if (!hasFolder && id === undefined) {
    throw cliErrors.USAGE('specify a bookie ID (cookie in the metadata), --data FOLDER (cookies on disk), or both to compare them');
  }
  const found: FoundCookie[] = hasFolder ? await cookiesOnDisk(options) : [];
  if (id !== undefined) found.push(await cookieInMetadata(id, options));
  printResult(options, found, cookiesText);
  const problems = found.flatMap(({ where, problem }) => (problem === undefined ? [] : [`${where}: ${problem}`]));
  if (problems.length > 0) throw shellErrors.PROBLEMS(problems.length, problems.join('; '));
}

interface FoundCookie {
  where: string;
  cookie: Cookie | undefined;
  problem?: string | undefined;
}

/** Written once and hardly ever changed while a bookie runs: no lock is needed. */
async function cookiesOnDisk(options: CookieOptions): Promise<FoundCookie[]> {
  const identities = await readDirectoryIdentities(await bookieFolder(options));
  return identities.map(({ directory, cookie, problem }) => ({ where: directory, cookie, problem }));
}

async function cookieInMetadata(id: string, options: CookieOptions): Promise<FoundCookie> {
  return inCluster(options, async ({ store }) => {
    const found = await createCookieRecords(store).read(typedBookieId(id));
    const where = 'metadata';
    return found === undefined ? { where, cookie: undefined, problem: `no cookie of bookie ${id}` } : { where, cookie: decodeCookie(found.bytes) };
  });
}

/** Equal ones once. */
function cookiesText(found: readonly FoundCookie[]): string {
  const places = new Map<string, string[]>();
  for (const { where, cookie } of found) {
    const text = cookie === undefined ? 'none' : encodeCookie(cookie).toString('utf8').trimEnd();
    places.set(text, [...(places.get(text) ?? []), where]);
  }
  return [...places].map(([text, where]) => `# ${where.join(', ')}\n${text}`).join('\n\n');
}

function printCookie(options: CookieOptions, bytes: Buffer): void {
  printResult(options, decodeCookie(bytes), () => bytes.toString('utf8').trimEnd());
}

export async function cookieCreate(id: string, options: CookieOptions): Promise<void> {
  const bytes = await givenCookie(id, options);
  await inCluster(options, async ({ store }) => {
    await createCookieRecords(store).write(typedBookieId(id), bytes, 'absent');
    printCookie(options, bytes);
  });
}

export async function cookieUpdate(id: string, options: CookieOptions): Promise<void> {
  const bytes = await givenCookie(id, options);
  await inCluster(options, async ({ store }) => {
    const cookies = createCookieRecords(store);
    const found = await cookies.read(typedBookieId(id));
    if (found === undefined) throw shellErrors.PROBLEMS(1, `bookie ${id} has no cookie in the metadata: use cookie_create`);
    if (options.force !== true) {
      throw shellErrors.NOT_CONFIRMED(
        `replace\n${found.bytes.toString('utf8')}by\n${bytes.toString('utf8')}A bookie with other disks could then answer as ${id}`,
        '--force',
      );
    }
    await cookies.write(typedBookieId(id), bytes, found.version);
    printCookie(options, bytes);
  });
}

/** From a file or the bookie's own disks; it must be this bookie's. */
async function givenCookie(id: string, options: CookieOptions): Promise<Buffer> {
  const bytes =
    options.cookieFile === undefined
      ? (await readFolderCookie(await bookieFolder(options)))?.bytes
      : Buffer.from(normalizeLines(readTextFile(options.cookieFile)));
  if (bytes === undefined) throw shellErrors.PROBLEMS(1, 'there is no cookie in these folders');
  const found = decodeCookie(bytes).bookieId;
  if (found !== id) throw cliErrors.USAGE(`that is the cookie of bookie ${found}, not of ${id}`);
  return bytes;
}

export async function cookieDelete(id: string, options: CookieOptions): Promise<void> {
  await inCluster(options, async (session) => {
    if ((await createCookieRecords(session.store).read(typedBookieId(id))) === undefined)
      throw cliErrors.NOT_DONE(`bookie ${id} has no cookie in the metadata`);
    if (options.force === true) await createCookieRecords(session.store).delete(typedBookieId(id), 'any');
    else await deleteChecked(session, typedBookieId(id));
    printResult(options, { bookieId: id, deleted: true }, () => `deleted the cookie of bookie ${id}`);
  });
}

async function deleteChecked({ records, registry, parts, store }: ClusterSession, id: BookieId): Promise<void> {
  await deleteCookieOf({ records, registry, logger: parts.logger, cookies: createCookieRecords(store) }, id);
}

export async function cookieGenerate(options: CookieOptions): Promise<void> {
  const found = await readFolderCookie(await bookieFolder(options));
  if (found === undefined) throw shellErrors.PROBLEMS(1, 'there is no cookie in these folders');
  writeFileSync(options.outputFile as string, found.bytes, { mode: privateFileMode });
  printCookie(options, found.bytes);
}

export async function formatBookie(options: FormatOptions): Promise<void> {
  const folder = await folderToFormat(options);
  const found = (await readFolderCookie(folder))?.cookie.bookieId;
  if (found !== undefined && options.bookieid !== undefined && found !== options.bookieid) {
    throw cliErrors.USAGE(`these are the folders of bookie ${found}, not of ${options.bookieid}`);
  }
  const id = found ?? options.bookieid;
  const places = directoriesOf(folder).join(', ');
  if (options.deletecookie === true && id === undefined)
    throw cliErrors.USAGE('there is no cookie in these folders: specify the bookie with --bookieid');
  if (options.force !== true) {
    const forget = options.deletecookie === true ? ` and delete its cookie in the metadata` : '';
    throw shellErrors.NOT_CONFIRMED(
      `remove every file of bookie ${id ?? '(without a cookie)'} from ${places}${forget}: entries without another replica are lost`,
      '--force',
    );
  }
  const wipe = (): Promise<number> => whileStopped(folder, 'stop it first', () => wipeFolder(folder));
  if (options.deletecookie !== true || id === undefined) {
    const filesRemoved = await wipe();
    printResult(options, { filesRemoved }, () => `${filesRemoved} files are removed from ${places}`);
    return;
  }
  await inCluster(options, async (session) => {
    // First: it is refused while the bookie runs or ledgers name it, and then its data stays.
    await deleteChecked(session, typedBookieId(id));
    const filesRemoved = await wipe();
    printResult(
      options,
      { filesRemoved, cookieDeleted: id },
      () => `${filesRemoved} files are removed from ${places}; bookie ${id} is removed from the metadata`,
    );
  });
}

/** Also folders that lost their cookie, when it is said whose they are. */
async function folderToFormat(options: FormatOptions): Promise<StoppedBookie> {
  try {
    return await bookieFolder(options);
  } catch (error) {
    if (!bookieShellErrors.NO_FOLDER.is(error) || options.bookieid === undefined) throw error;
    const { journalDirectories, ledgerDirectories } = usualDirectories(options);
    return { disk: new RealDisk(), journalDirectories, ledgerDirectories };
  }
}

/** As said, or where a bookie makes them by itself. */
function usualDirectories({ data, journal, ledgers }: FolderOptions): { journalDirectories: string[]; ledgerDirectories: string[] } {
  const below = (name: string): string[] => (data === undefined ? [] : [`${resolve(data)}/${name}`]);
  return {
    journalDirectories: journal?.map((path) => resolve(path)) ?? below('journal'),
    ledgerDirectories: ledgers?.map((path) => resolve(path)) ?? below('ledgers'),
  };
}

export async function initBookie(options: InitOptions): Promise<void> {
  const id = typedBookieId(options.bookieid);
  const { journalDirectories, ledgerDirectories } = usualDirectories(options);
  const directories = [...new Set([...journalDirectories, ...ledgerDirectories])];
  if (directories.length === 0) throw cliErrors.USAGE('specify the data directory: --data FOLDER');
  const onUnreadable = (ledgerId: number): never => {
    throw repairErrors.RECORD_UNREADABLE(ledgerId, id);
  };
  await inCluster(options, async ({ store, records, parts }) => {
    await checkFirstUse({
      disk: new RealDisk(),
      directories,
      bookieId: id,
      cookies: createCookieRecords(store),
      ledgerNaming: async () => (await ledgersNaming({ records, logger: parts.logger, onUnreadable }, new Set([id])))[0],
    });
    printResult(
      options,
      { bookieId: id, directories, isClean: true },
      () => `bookie ${id} may start for the first time in ${directories.join(', ')}`,
    );
  });
}
