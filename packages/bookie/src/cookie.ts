import { type BookieId, type Cookie, decodeCookie, encodeCookie } from '@daybook/proto';
import { type Disk, type Random, uuid } from '@daybook/runtime';
import { bookieErrors } from './errors.ts';
import { endRenewal, incarnationFileName, readIncarnation, type StoredIncarnation } from './incarnation.ts';
import { markerNames, readMarker, setMarker } from './marker-files.ts';
import type { LedgerDirectories } from './storage/files/ledger-directories.ts';
import { readWholeFile, replaceFile } from './storage/files/replace-file.ts';

const cookieFileName = 'VERSION';
const namedFilesMax = 3;

/** The store's side of cookies; none when the bookie runs without a metadata store. */
export interface CookieRecords {
  read(bookieId: BookieId): Promise<{ bytes: Buffer; version: number } | undefined>;
  /** Rejects when the record changed meanwhile. */
  write(bookieId: BookieId, bytes: Buffer, expected: number | 'absent'): Promise<void>;
}

export interface IdentityOptions {
  disk: Disk;
  random: Random;
  journalDirectories: readonly string[];
  ledgers: LedgerDirectories;
  /** The configured id; without one, that of the cookie, or a new one. */
  bookieId: BookieId | undefined;
  /** The cluster's id, from metadata. */
  instanceId: string | undefined;
  records: CookieRecords | undefined;
  /** Resolves to undefined when no ledger names the bookie, otherwise to what speaks against that. Without it nobody can say. */
  whyNamed: ((bookieId: BookieId) => Promise<string | undefined>) | undefined;
  allowStorageExpansion: boolean;
  /** An operator says that the data is lost and the bookie may start without it, in limbo. */
  dataIntegrityChecking: boolean;
  /** Directories below it are written down relative to it, so that the whole folder may move. */
  dataDirectory: string | undefined;
}

export interface Identity {
  bookieId: BookieId;
  /** New whenever the directories are formatted. */
  incarnation: string;
  /** False when this start made the directories. */
  isKnown: boolean;
  /** The cluster had sent it away, and it came back with its old disks: whatever they hold belongs to others now. */
  isBack: boolean;
  /** The cluster's id, as it was in metadata at this start and is in the cookie; undefined without a metadata store. */
  instanceId: string | undefined;
}

interface DirectoryCookie extends StoredIncarnation {
  path: string;
  cookie: Cookie | undefined;
  /** Its files, apart from those of the identity. */
  names: readonly string[];
  isEmpty: boolean;
  isJournal: boolean;
}

/**
 * Proves that these are the disks of this bookie, all of them, and of this cluster; stamps new ones. Anything else is refused with the way out
 * (`BOOKIE_COOKIE_REFUSED`): a bookie with an empty disk must not answer under its old identity (rule "doubt is not absence").
 */
export async function checkIdentity(options: IdentityOptions): Promise<Identity> {
  const directories = await readDirectories(options);
  const stamped = directories.filter((directory) => directory.cookie !== undefined);
  const known = oldestCookie(stamped);
  const bookieId = options.bookieId ?? (known?.bookieId as BookieId | undefined) ?? (uuid(options.random) as BookieId);
  const record = await options.records?.read(bookieId);
  const cookie = cookieOf(options, bookieId, known);
  const [failed] = options.ledgers.failed;
  if (known === undefined) {
    if (failed !== undefined) throw failed.error;
    const used = directories.find((directory) => !directory.isEmpty);
    if (record !== undefined && options.dataIntegrityChecking && used === undefined) return stampWiped(options, directories, cookie, record.bytes);
    if (record !== undefined) throw refusedWiped(bookieId);
    if (used !== undefined) throw refusedForeign(used.path, used.names);
    return stampNew(options, directories, cookie);
  }
  const first = stamped.find((directory) => directory.cookie === known) as DirectoryCookie;
  for (const directory of stamped) checkSame(options, directory, first, cookie);
  const isUnused = failed === undefined && directories.every((directory) => directory.isEmpty);
  const missing = directories.filter((directory) => directory.cookie === undefined);
  // A first start that died while stamping, before anything else was written, is finished.
  if (isUnused && record === undefined && missing.length > 0) return stampNew(options, directories, cookie);
  if (isUnused && record !== undefined && missing.length > 0 && options.dataIntegrityChecking)
    return stampWiped(options, directories, cookie, record.bytes);
  for (const directory of missing) checkMayStamp(options, directory, known);
  checkFields(known, cookie, options.allowStorageExpansion);
  if (record !== undefined) checkRecord(options, { bookieId, record, known, now: cookie });
  const isBack = record === undefined && (await checkReturn(options, bookieId, isUnused));
  const incarnation = first.incarnation as string;
  const outdated = directories.filter((directory) => directory.cookie === undefined || !sameCookie(directory.cookie, cookie));
  if (outdated.length > 0 && failed !== undefined) throw failed.error;
  await endInterruptedRenewal(options, directories);
  await inheritLimbo(options, missing);
  // The new ones first: what still has the old cookie tells a start that finds this half done what was there before.
  for (const { path } of [...missing, ...outdated]) await stamp(options.disk, path, cookie, incarnation);
  const bytes = encodeCookie(cookie);
  if (record?.bytes.equals(bytes) !== true) await options.records?.write(bookieId, bytes, record?.version ?? 'absent');
  return { bookieId, incarnation, isKnown: true, isBack, instanceId: options.instanceId };
}

/** The cluster that the first readable cookie names. {@link checkIdentity} reports unreadable ones. */
export async function storedInstanceId(disk: Disk, directories: readonly string[]): Promise<string | undefined> {
  for (const path of directories) {
    const cookie = await readWholeFile(disk, `${path}/${cookieFileName}`)
      .then((bytes) => bytes && decodeCookie(bytes))
      .catch(() => undefined);
    if (cookie !== undefined) return cookie.instanceId;
  }
  return undefined;
}

/** While directories are added, some have the cookie that names the new ones already. */
function oldestCookie(stamped: readonly DirectoryCookie[]): Cookie | undefined {
  let oldest: Cookie | undefined;
  for (const { cookie } of stamped) {
    if (oldest === undefined || (cookie as Cookie).ledgerDirectories.length < oldest.ledgerDirectories.length) oldest = cookie;
  }
  return oldest;
}

/** True when `now` is `before` with more ledger directories. */
function isExpansionOf(now: Cookie, before: Cookie): boolean {
  return (
    sameCookie({ ...before, ledgerDirectories: now.ledgerDirectories }, now) &&
    before.ledgerDirectories.every((path) => now.ledgerDirectories.includes(path))
  );
}

function cookieOf(options: IdentityOptions, bookieId: BookieId, known: Cookie | undefined): Cookie {
  return {
    bookieId,
    journalDirectories: options.journalDirectories.map((path) => nameOf(options, path)),
    ledgerDirectories: options.ledgers.all.map((path) => nameOf(options, path)),
    // Without a metadata store to ask, the cluster stays the one that is written down.
    instanceId: options.instanceId ?? known?.instanceId,
    indexDirectories: undefined,
  };
}

function nameOf({ dataDirectory }: IdentityOptions, path: string): string {
  return dataDirectory !== undefined && path.startsWith(`${dataDirectory}/`) ? path.slice(dataDirectory.length + 1) : path;
}

/** Leaves out ledger directories that fail and cannot be read: nobody knows what they say about themselves, but they are not empty either. */
async function readDirectories(options: IdentityOptions): Promise<DirectoryCookie[]> {
  const { journalDirectories, ledgers } = options;
  const out: DirectoryCookie[] = [];
  for (const path of new Set([...journalDirectories, ...ledgers.all])) {
    try {
      const found = await readDirectory(options, path);
      if (found.cookie !== undefined || !ledgers.hasFailed(path)) out.push(found);
    } catch (error) {
      if (!ledgers.takeOut(path, error)) throw error;
    }
  }
  for (const directory of out) {
    if (directory.pending !== undefined && out.some(({ incarnation }) => incarnation === directory.pending))
      directory.incarnation = directory.pending;
  }
  return out;
}

async function endInterruptedRenewal({ disk, ledgers }: IdentityOptions, directories: readonly DirectoryCookie[]): Promise<void> {
  for (const { path, incarnation, pending } of directories) {
    if (pending !== undefined && !ledgers.hasFailed(path)) await endRenewal(disk, path, pending === incarnation ? 'commit' : 'abort');
  }
}

async function readDirectory({ disk, journalDirectories }: IdentityOptions, path: string): Promise<DirectoryCookie> {
  const bytes = await readWholeFile(disk, `${path}/${cookieFileName}`);
  const { incarnation, pending } = await readIncarnation(disk, path);
  const names = (await disk.list(path)).filter((name) => !isOwnName(name));
  let cookie: Cookie | undefined;
  try {
    cookie = bytes === undefined ? undefined : decodeCookie(bytes);
  } catch (error) {
    const why = error instanceof Error ? error.message : String(error);
    throw bookieErrors.COOKIE_REFUSED(
      `${path}/${cookieFileName} cannot be parsed: ${why}`,
      'If a newer version of Daybook wrote it, use that version; if it is damaged, copy it from another directory of this bookie, as all copies are identical',
      { cause: error },
    );
  }
  // The cookie is written last: one without an incarnation was not written by this program.
  if (cookie !== undefined && incarnation === undefined) throw refusedForeign(path, [cookieFileName, ...names]);
  return {
    path,
    cookie,
    incarnation: cookie && incarnation,
    pending,
    names,
    isEmpty: names.length === 0,
    isJournal: journalDirectories.includes(path),
  };
}

function isOwnName(name: string): boolean {
  return name.startsWith(cookieFileName) || name.startsWith(incarnationFileName) || name.startsWith(markerNames.limbo) || name === 'lock';
}

async function stampNew(options: IdentityOptions, directories: readonly DirectoryCookie[], cookie: Cookie): Promise<Identity> {
  const incarnation = directories.find((directory) => directory.incarnation !== undefined)?.incarnation ?? uuid(options.random);
  for (const { path } of directories) await stamp(options.disk, path, cookie, incarnation);
  const bookieId = cookie.bookieId as BookieId;
  await options.records?.write(bookieId, encodeCookie(cookie), 'absent');
  return { bookieId, incarnation, isKnown: false, isBack: false, instanceId: options.instanceId };
}

/**
 * All its disks are new, and an operator knows it. First the marker that keeps it from saying "not here" of what it once had (rule "doubt is not absence"), durably, then the
 * cookies: a start that dies in between is refused without the approval, as before.
 */
async function stampWiped(options: IdentityOptions, directories: readonly DirectoryCookie[], cookie: Cookie, recorded: Buffer): Promise<Identity> {
  if (!sameCookie(decodeCookie(recorded), cookie)) {
    throw bookieErrors.COOKIE_REFUSED(
      `the metadata store has a different cookie for bookie ${cookie.bookieId}:\n${recorded.toString('utf8')}`,
      'Start it with the same journalDirectories and ledgerDirectories as before, on new disks',
    );
  }
  const text = 'its disks were new at a start with dataIntegrityChecking: what it once had is lost\n';
  await setMarker(options.disk, options.ledgers.all, markerNames.limbo, text);
  const incarnation = directories.find((directory) => directory.incarnation !== undefined)?.incarnation ?? uuid(options.random);
  for (const { path } of directories) await stamp(options.disk, path, cookie, incarnation);
  return { bookieId: cookie.bookieId as BookieId, incarnation, isKnown: false, isBack: false, instanceId: options.instanceId };
}

/** A later startup may find only an added directory working. */
async function inheritLimbo({ disk, ledgers }: IdentityOptions, added: readonly DirectoryCookie[]): Promise<void> {
  if (added.length === 0) return;
  const text = await readMarker(disk, ledgers.all, markerNames.limbo);
  if (text !== undefined) for (const { path } of added) await setMarker(disk, [path], markerNames.limbo, text);
}

async function stamp(disk: Disk, path: string, cookie: Cookie, incarnation: string): Promise<void> {
  await replaceFile(disk, path, incarnationFileName, Buffer.from(`${incarnation}\n`));
  await replaceFile(disk, path, cookieFileName, encodeCookie(cookie));
}

function checkSame(options: IdentityOptions, directory: DirectoryCookie, first: DirectoryCookie, now: Cookie): void {
  const cookie = directory.cookie as Cookie;
  // Adding directories was interrupted.
  const isHalfDone = options.allowStorageExpansion && sameCookie(cookie, now) && isExpansionOf(now, first.cookie as Cookie);
  if ((sameCookie(cookie, first.cookie as Cookie) || isHalfDone) && directory.incarnation === first.incarnation) return;
  throw bookieErrors.COOKIE_REFUSED(
    `${directory.path} and ${first.path} do not belong to the same bookie`,
    'Mount the disks of one bookie, or correct journalDirectories and ledgerDirectories: `daybook shell cookie_get` ' +
      'shows their owners. If the bookie crashed while adding ledger directories, start it with ' +
      'allowStorageExpansion=true again',
  );
}

function checkMayStamp(options: IdentityOptions, directory: DirectoryCookie, known: Cookie): void {
  const wasKnown = [...known.journalDirectories, ...known.ledgerDirectories].includes(nameOf(options, directory.path));
  if (!wasKnown && !directory.isJournal && directory.isEmpty && options.allowStorageExpansion) return;
  if (wasKnown || directory.isJournal) {
    throw bookieErrors.COOKIE_REFUSED(
      `${directory.path} has no cookie: its disk is not mounted, or was wiped`,
      `Mount the right disk. If its data is lost, ${wayOutOfLoss}`,
    );
  }
  throw bookieErrors.COOKIE_REFUSED(
    `${directory.path} is new to this bookie${directory.isEmpty ? '' : `, and holds ${someOf(directory.names)}`}`,
    'To add it, empty it and start once with allowStorageExpansion=true (`DAYBOOK_ALLOW_STORAGE_EXPANSION=true daybook bookie`); otherwise take it out of ledgerDirectories',
  );
}

function checkFields(known: Cookie, now: Cookie, mayExpand: boolean): void {
  const refuse = (why: string, wayOut: string) => bookieErrors.COOKIE_REFUSED(why, wayOut);
  if (known.bookieId !== now.bookieId) {
    throw refuse(
      `these disks belong to bookie ${known.bookieId}, not ${now.bookieId}`,
      `Start it with \`daybook bookie --bookie-id ${known.bookieId}\`, or mount the right disks`,
    );
  }
  if (known.instanceId !== now.instanceId) {
    const why = `these disks belong to cluster ${known.instanceId ?? '(none)'}, but the metadata belongs to ${now.instanceId ?? '(none)'}`;
    const mend = 'Correct the metadata address (`daybook shell whatisinstanceid` shows its cluster), or mount the right disks';
    throw refuse(why, `${mend}. If ZooKeeper lost its data, restore it from a backup. Keep these disks: they still hold the messages`);
  }
  if (!sameList(known.journalDirectories, now.journalDirectories)) {
    throw refuse(
      `its journal was in ${known.journalDirectories.join(', ')}`,
      'Set journalDirectories to that (`daybook shell cookie_get` shows all its directories)',
    );
  }
  const lost = known.ledgerDirectories.filter((path) => !now.ledgerDirectories.includes(path));
  if (lost.length > 0)
    throw refuse(
      `${lost.join(', ')} is not in ledgerDirectories any more`,
      'Add it to ledgerDirectories again: it holds entries (`daybook shell cookie_get` shows all its directories)',
    );
  const isLonger = now.ledgerDirectories.length > known.ledgerDirectories.length;
  if (isLonger && !mayExpand)
    throw refuse(
      'there are new ledger directories',
      'To add them, start once with allowStorageExpansion=true (`DAYBOOK_ALLOW_STORAGE_EXPANSION=true daybook bookie`)',
    );
}

/**
 * The store does not know it: it was decommissioned, or its cookie was deleted. While ledgers name it, others may have served under its id in the meantime, and what
 * these disks lack would be taken for proof. Nothing is wiped: garbage collection knows what of it nobody needs.
 */
async function checkReturn({ records, whyNamed }: IdentityOptions, bookieId: BookieId, isUnused: boolean): Promise<boolean> {
  // Without a store there is nothing to come back to; one that died between stamping its directories and the store was never there.
  if (records === undefined || isUnused) return false;
  const why = whyNamed === undefined ? 'it is unknown whether ledgers reference it' : await whyNamed(bookieId);
  if (why === undefined) return true;
  throw bookieErrors.COOKIE_REFUSED(
    `the metadata store has no cookie of bookie ${bookieId}, but its disks do, and ${why}`,
    'If these are its latest disks, restore the cookie with `daybook shell cookie_create`. If not, re-replicate its ' +
      'ledgers (`daybook shell recover`): it then rejoins automatically',
  );
}

function checkRecord(
  options: IdentityOptions,
  found: { bookieId: BookieId; record: { bytes: Buffer; version: number }; known: Cookie; now: Cookie },
): void {
  const { bookieId, record, known, now } = found;
  const recorded = decodeCookie(record.bytes);
  if (sameCookie(recorded, known)) return;
  // Adding directories was interrupted between the last of them and the store.
  if (options.allowStorageExpansion && sameCookie(known, now) && isExpansionOf(now, recorded)) return;
  throw bookieErrors.COOKIE_REFUSED(
    `the metadata store has a different cookie for bookie ${bookieId}:\n${record.bytes.toString('utf8')}`,
    'Another bookie uses this id, or directories were moved: give this one another bookieId, or put the directories back. ' +
      '`daybook shell cookie_get` shows both cookies',
  );
}

const wayOutOfLoss =
  're-replicate its ledgers (`daybook shell recover`), then remove it with `daybook shell bookieformat --deletecookie` and start it as a new bookie';

function refusedWiped(bookieId: BookieId) {
  return bookieErrors.COOKIE_REFUSED(
    `bookie ${bookieId} is known to the metadata store, but its directories are empty`,
    `Mount its disks. If they are lost, ${wayOutOfLoss}`,
  );
}

function someOf(names: readonly string[]): string {
  return names.length > namedFilesMax ? `${names.slice(0, namedFilesMax).join(', ')} and ${names.length - namedFilesMax} more` : names.join(', ');
}

function refusedForeign(path: string, names: readonly string[]) {
  return bookieErrors.COOKIE_REFUSED(
    `${path} holds files, but no cookie of a Daybook bookie: ${someOf(names)}`,
    'Specify an empty directory, or the correct one; `daybook shell initbookie` checks whether it is usable',
  );
}

function sameCookie(a: Cookie, b: Cookie): boolean {
  return encodeCookie(a).equals(encodeCookie(b));
}

function sameList(a: readonly string[], b: readonly string[]): boolean {
  return a.length === b.length && a.every((item, i) => item === b[i]);
}
