import { decoding, Malformed, protoErrors } from './errors.ts';
import { MessageFormat } from './message-format.ts';

/**
 * The proof of a bookie's identity: file `VERSION` on each of its disks, and a record in the metadata store; both must be equal. BookKeeper's text:
 * a line `5`, then the message as protobuf text. Directory lists are written as `count<TAB>dir<TAB>dir...`.
 */
export interface Cookie {
  /** The bookie's id (BookKeeper calls it host). */
  readonly bookieId: string;
  /** All journal directories; a comma between them in the text. */
  readonly journalDirectories: readonly string[];
  readonly ledgerDirectories: readonly string[];
  /** The cluster's id. */
  readonly instanceId: string | undefined;
  /** Left out when they are the ledger directories. */
  readonly indexDirectories: readonly string[] | undefined;
}

interface Stored {
  bookieHost: string;
  journalDir: string;
  ledgerDirs: string;
  instanceId: string | undefined;
  indexDirs: string | undefined;
}

const format = new MessageFormat<Stored>('records', 'Cookie');
const cookieVersion = '5';

export function encodeCookie(cookie: Cookie): Buffer {
  const { bookieId, journalDirectories, ledgerDirectories, instanceId, indexDirectories } = cookie;
  const text = format.print({
    bookieHost: bookieId,
    journalDir: journalDirectories.join(','),
    ledgerDirs: countedList(ledgerDirectories),
    instanceId,
    indexDirs: indexDirectories && countedList(indexDirectories),
  });
  return Buffer.from(`${cookieVersion}\n${text}`);
}

/** Throws `PROTO_COOKIE_MALFORMED`, also for the layouts before 5. */
export function decodeCookie(bytes: Uint8Array): Cookie {
  return decoding(protoErrors.COOKIE_MALFORMED, () => {
    const text = new TextDecoder().decode(bytes);
    const lineEnd = text.indexOf('\n');
    if (lineEnd < 0) throw new Malformed('it has no version line');
    const version = text.slice(0, lineEnd).trimEnd();
    if (version !== cookieVersion) throw new Malformed(`its layout version is "${version}", not ${cookieVersion}`);
    const { bookieHost, journalDir, ledgerDirs, instanceId, indexDirs } = format.parse(text.slice(lineEnd + 1));
    return {
      bookieId: bookieHost,
      journalDirectories: journalDir.split(','),
      ledgerDirectories: directoriesOf(ledgerDirs),
      instanceId,
      indexDirectories: indexDirs === undefined ? undefined : directoriesOf(indexDirs),
    };
  });
}

function countedList(directories: readonly string[]): string {
  return [directories.length, ...directories].join('\t');
}

function directoriesOf(text: string): string[] {
  const [count, ...directories] = text.split('\t');
  if (count !== String(directories.length)) throw new Malformed(`a list declares ${count} directories but has ${directories.length}`);
  return directories;
}
