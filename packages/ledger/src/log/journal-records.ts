import { type LedgerId, ledgerId, MessageFormat } from '@daybook/proto';
import { journalErrors } from './errors.ts';

/** Which name node's journal it is; all of it is stored, ids are compared. */
export interface NamespaceInfo {
  readonly namespaceId: number;
  readonly clusterId: string;
  readonly blockPoolId: string;
  /** Version of the operations' layout; negative, as the name node counts. */
  readonly layoutVersion: number;
  readonly createdAtMs?: number;
  readonly buildVersion?: string;
  readonly softwareVersion?: string;
}

/** Version of the journal's own layout; persisted. */
export const journalLayoutVersion = -1;

interface StoredVersion {
  layoutVersion: number;
  namespaceInfo: {
    buildVersion: string;
    unused: number;
    blockPoolID: string;
    storageInfo: { layoutVersion: number; namespceID: number; clusterID: string; cTime: number };
    softwareVersion: string;
  };
}

const versionFormat = new MessageFormat<StoredVersion>('records', 'JournalVersion');

/** The version record (persisted): protobuf text, names as the name node spells them. */
export function encodeVersion(info: NamespaceInfo): string {
  const { namespaceId, clusterId, blockPoolId, layoutVersion, createdAtMs = 0, buildVersion = '', softwareVersion = '' } = info;
  const storageInfo = { layoutVersion: layoutVersion >>> 0, namespceID: namespaceId, clusterID: clusterId, cTime: createdAtMs };
  const namespaceInfo = { buildVersion, unused: 0, blockPoolID: blockPoolId, storageInfo, softwareVersion };
  return versionFormat.print({ layoutVersion: journalLayoutVersion, namespaceInfo });
}

/** Rejects with `JOURNAL_INCOMPLETE_VERSION`. */
export function decodeVersion(text: string, journal: string): NamespaceInfo {
  try {
    const { layoutVersion, namespaceInfo } = versionFormat.parse(text);
    if (layoutVersion !== journalLayoutVersion) throw new RangeError(`layout version ${layoutVersion}, not ${journalLayoutVersion}`);
    const { buildVersion, blockPoolID: blockPoolId, softwareVersion, storageInfo } = namespaceInfo;
    const { namespceID: namespaceId, clusterID: clusterId, cTime: createdAtMs } = storageInfo;
    return { namespaceId, clusterId, blockPoolId, layoutVersion: storageInfo.layoutVersion | 0, createdAtMs, buildVersion, softwareVersion };
  } catch (error) {
    throw journalErrors.INCOMPLETE_VERSION(journal, (error as Error).message, { cause: error });
  }
}

/** A segment of edits. `lastTxId` is undefined while it is in progress. */
export interface JournalSegment {
  readonly layoutVersion: number;
  readonly ledgerId: LedgerId;
  readonly firstTxId: number;
  readonly lastTxId: number | undefined;
}

/** A segment as text (persisted): `layout;ledgerId;firstTxId` in progress, `layout;ledgerId;firstTxId;lastTxId` finalized. */
export function encodeJournalSegment({ layoutVersion, ledgerId: id, firstTxId, lastTxId }: JournalSegment): string {
  return [layoutVersion, id, firstTxId, ...(lastTxId === undefined ? [] : [lastTxId])].join(';');
}

/** Takes exactly what {@link encodeJournalSegment} makes. Rejects with `JOURNAL_MALFORMED`. */
export function decodeJournalSegment(text: string, what: string): JournalSegment {
  const fields = text.split(';').map(Number);
  const [layoutVersion = 0, id = -1, firstTxId = -1, lastTxId] = fields;
  const isGood = fields.every(Number.isSafeInteger) && fields.length <= 4 && id >= 0 && firstTxId >= 0 && (lastTxId ?? 0) >= 0;
  const segment = { layoutVersion, ledgerId: ledgerId(isGood ? id : 0), firstTxId, lastTxId };
  if (!isGood || encodeJournalSegment(segment) !== text) throw journalErrors.MALFORMED(what, `"${text.slice(0, 200)}"`);
  return segment;
}

/** The pointer to the segment in progress (persisted): `layout;path;host`; empty when there is none. */
export function encodeCurrentInProgress(path: string, host: string): string {
  return `${journalLayoutVersion};${path};${host}`;
}

/** The path; undefined when there is none. Rejects with `JOURNAL_MALFORMED`. */
export function decodeCurrentInProgress(text: string, what: string): string | undefined {
  if (text === '') return undefined;
  const [layout, path] = text.split(';');
  if (layout !== String(journalLayoutVersion) || path === undefined || path === '') throw journalErrors.MALFORMED(what, `"${text.slice(0, 200)}"`);
  return path;
}

/** Rejects with `JOURNAL_MALFORMED`. */
export function decodeMaxTxId(text: string, what: string): number {
  if (!/^\d{1,16}$/.test(text) || !Number.isSafeInteger(Number(text)))
    throw journalErrors.MALFORMED(what, `"${text.slice(0, 200)}" is not a transaction id`);
  return Number(text);
}
