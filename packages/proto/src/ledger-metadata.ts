import { decoding, Malformed, protoErrors } from './errors.ts';
import { type BookieId, bookieId, type EntryId } from './ids.ts';
import { MessageFormat } from './message-format.ts';

export type LedgerState = 'OPEN' | 'IN_RECOVERY' | 'CLOSED';
export type DigestType = 'CRC32' | 'HMAC' | 'CRC32C' | 'DUMMY';

/** A run of entries written with one ensemble. */
export interface LedgerSegment {
  readonly firstEntryId: EntryId;
  /** `ensembleSize` different bookies; their order matters (distribution.ts in `ledger`). */
  readonly ensemble: readonly BookieId[];
  /** Fields of a later version. */
  readonly unknown?: Uint8Array;
}

/** A ledger as the metadata store knows it (reference: BookKeeper's LedgerMetadataFormat). Values are replaced, never changed. */
export interface LedgerMetadata {
  /** The serialisation it came in, kept on rewrite: 1, 2 or 3 (new records: 3). */
  readonly formatVersion: 1 | 2 | 3;
  readonly ensembleSize: number;
  readonly writeQuorumSize: number;
  readonly ackQuorumSize: number;
  readonly state: LedgerState;
  /** Bytes of all payloads; 0 until closed. */
  readonly length: number;
  /** -1 until closed, and for a closed empty ledger. */
  readonly lastEntryId: EntryId;
  /** Ascending; the first one begins at entry 0. */
  readonly segments: readonly LedgerSegment[];
  readonly digestType: DigestType;
  readonly password: Uint8Array;
  /**
   * Set for records that do not name digest and password (format 1, very old ones): the two fields above are then only a guess, and are not written. Whoever
   * opens such a ledger must be told both.
   */
  readonly namesNoDigest?: true;
  /** When it was created, milliseconds since the epoch; undefined in records that do not say. */
  readonly createdAtMs: number | undefined;
  readonly customMetadata: ReadonlyMap<string, Uint8Array>;
  /** Random at creation, so that a creator recognises its own record after a lost reply; 0n later. */
  readonly creationToken: bigint;
  /** Fields of a later version, written back as they came. */
  readonly unknown?: Uint8Array;
}

/** As records.proto has it. */
interface Stored {
  quorumSize: number;
  ensembleSize: number;
  length: number;
  lastEntryId?: number | undefined;
  state: LedgerState;
  segment: { ensembleMember: readonly string[]; firstEntryId: number; unknown?: Uint8Array }[];
  digestType?: DigestType | undefined;
  password?: Uint8Array | undefined;
  ackQuorumSize?: number | undefined;
  ctime?: number | undefined;
  customMetadata: { key?: string; value?: Uint8Array; unknown?: Uint8Array }[];
  cToken?: bigint | undefined;
  unknown?: Uint8Array;
}

const format = new MessageFormat<Stored>('records', 'LedgerMetadataFormat');
const versionLine = /^BookieMetadataFormatVersion\t([0-9]+)$/;
const versionLineBytesMax = 40;

/**
 * Reads a ledger's record in any of BookKeeper's three serialisations: a line with the number of one, then lines of text (1), protobuf text (2), or a varint with
 * the length of the message that follows (3). Throws `PROTO_LEDGER_METADATA_MALFORMED` for bytes that are none and for illegal records: an ensemble of another
 * size, a first segment that does not begin at 0, segments that do not rise, CLOSED without a last entry, not E >= Qw >= Qa >= 1.
 */
export function decodeLedgerMetadata(bytes: Uint8Array): LedgerMetadata {
  return decoding(protoErrors.LEDGER_METADATA_MALFORMED, () => {
    const lineEnd = bytes.indexOf(0x0a);
    if (lineEnd < 0 || lineEnd > versionLineBytesMax) throw new Malformed('it has no version line');
    const line = versionLine.exec(new TextDecoder().decode(bytes.subarray(0, lineEnd)));
    const body = bytes.subarray(lineEnd + 1);
    switch (line?.[1]) {
      case '1':
        return legal(1, readLines(new TextDecoder().decode(body)));
      case '2':
        return legal(2, format.parse(new TextDecoder().decode(body)));
      case '3':
        return legal(3, format.decodeDelimited(body));
      default:
        throw new Malformed(line === null ? 'it has no version line' : `format version ${line[1]} is unknown`);
    }
  });
}

/** Writes the record in its own format version. Throws `PROTO_LEDGER_METADATA_UNWRITABLE` when format 1 cannot express it. */
export function encodeLedgerMetadata(metadata: LedgerMetadata): Buffer {
  const head = Buffer.from(`BookieMetadataFormatVersion\t${metadata.formatVersion}\n`);
  switch (metadata.formatVersion) {
    case 1:
      return Buffer.concat([head, Buffer.from(writeLines(metadata))]);
    case 2:
      // The token is younger than this format.
      return Buffer.concat([head, Buffer.from(format.print({ ...storedOf(metadata), cToken: undefined }))]);
    case 3:
      return Buffer.concat([head, format.encodeDelimited(storedOf(metadata))]);
  }
}

function legal(formatVersion: 1 | 2 | 3, stored: Stored): LedgerMetadata {
  const { ensembleSize, quorumSize, ackQuorumSize = quorumSize, state, length, lastEntryId, digestType, password } = stored;
  if (!(ensembleSize >= quorumSize && quorumSize >= ackQuorumSize && ackQuorumSize >= 1)) {
    throw new Malformed(`E ${ensembleSize} >= Qw ${quorumSize} >= Qa ${ackQuorumSize} >= 1 does not hold`);
  }
  if (state === 'CLOSED' && lastEntryId === undefined) throw new Malformed('it is CLOSED without a last entry');
  if (length < 0 || (lastEntryId ?? -1) < -1) throw new Malformed('its length or last entry is negative');
  return {
    formatVersion,
    ensembleSize,
    writeQuorumSize: quorumSize,
    ackQuorumSize,
    state,
    length,
    lastEntryId: (lastEntryId ?? -1) as EntryId,
    segments: legalSegments(stored.segment, ensembleSize),
    digestType: digestType ?? 'CRC32',
    // Copies: nobody wants to keep the whole record for them.
    password: new Uint8Array(password ?? []),
    ...(digestType === undefined || password === undefined ? { namesNoDigest: true } : {}),
    createdAtMs: stored.ctime,
    customMetadata: new Map(stored.customMetadata.filter(({ key }) => key !== undefined).map(customEntry)),
    creationToken: stored.cToken ?? 0n,
    ...(stored.unknown && { unknown: stored.unknown }),
  };
}

function customEntry({ key, value, unknown }: Stored['customMetadata'][number]): [string, Uint8Array] {
  // A map has no place for them.
  if (unknown !== undefined) throw new Malformed('its custom metadata has unknown fields');
  return [key as string, new Uint8Array(value ?? [])];
}

function legalSegments(segments: Stored['segment'], ensembleSize: number): LedgerSegment[] {
  if (segments.length === 0) throw new Malformed('it has no segment');
  return segments.map(({ firstEntryId, ensembleMember, unknown }, index) => {
    const previous = segments[index - 1];
    if (previous === undefined ? firstEntryId !== 0 : firstEntryId <= previous.firstEntryId) {
      throw new Malformed(`segment ${index} begins at entry ${firstEntryId}`);
    }
    if (ensembleMember.length !== ensembleSize) throw new Malformed(`segment ${index} has ${ensembleMember.length} bookies, not ${ensembleSize}`);
    return { firstEntryId: firstEntryId as EntryId, ensemble: ensembleMember.map(legalBookieId), ...(unknown && { unknown }) };
  });
}

function legalBookieId(text: string): BookieId {
  try {
    return bookieId(text);
  } catch {
    throw new Malformed(`"${text}" is not a bookie id`);
  }
}

function storedOf(metadata: LedgerMetadata): Stored {
  const { writeQuorumSize, segments, customMetadata, createdAtMs, creationToken, namesNoDigest, digestType, password, ...same } = metadata;
  return {
    ...same,
    quorumSize: writeQuorumSize,
    segment: segments.map(({ ensemble, ...segment }) => ({ ...segment, ensembleMember: ensemble })),
    ...(namesNoDigest !== true && { digestType, password }),
    ctime: createdAtMs,
    customMetadata: Array.from(customMetadata, ([key, value]) => ({ key, value })),
    cToken: creationToken,
  };
}

/**
 * Format 1: write quorum, ensemble size and length on a line each; a line per segment, `first entry` and its bookies, separated by tabs; when closed
 * `last entry<TAB>CLOSED`, in recovery `-102<TAB>CLOSED`, without a line end. Digest, password and ack quorum have no place.
 */
const inRecoveryMark = -102;

function readLines(body: string): Stored {
  const lines = body.split('\n');
  if (lines.at(-1) === '') lines.pop();
  const [writeQuorum, ensemble, length, ...rest] = lines;
  const stored: Stored = {
    quorumSize: wholeNumber(writeQuorum),
    ensembleSize: wholeNumber(ensemble),
    length: wholeNumber(length),
    state: 'OPEN',
    segment: [],
    customMetadata: [],
  };
  for (const [index, line] of rest.entries()) {
    const [first, ...bookies] = line.split('\t');
    if (bookies.length === 1 && bookies[0] === 'CLOSED' && index === rest.length - 1) {
      const last = wholeNumber(first);
      stored.state = last === inRecoveryMark ? 'IN_RECOVERY' : 'CLOSED';
      if (last !== inRecoveryMark) stored.lastEntryId = last;
    } else stored.segment.push({ firstEntryId: wholeNumber(first), ensembleMember: bookies });
  }
  return stored;
}

function wholeNumber(text: string | undefined): number {
  const value = text !== undefined && /^-?\d+$/.test(text) ? Number(text) : Number.NaN;
  if (!Number.isSafeInteger(value)) throw new Malformed(`expected a number, found "${text ?? ''}"`);
  return value;
}

function writeLines(metadata: LedgerMetadata): string {
  if (metadata.ackQuorumSize !== metadata.writeQuorumSize) {
    throw protoErrors.LEDGER_METADATA_UNWRITABLE(1, 'the ack quorum is smaller than the write quorum');
  }
  if (metadata.customMetadata.size > 0) throw protoErrors.LEDGER_METADATA_UNWRITABLE(1, 'there is custom metadata');
  const lines = [`${metadata.writeQuorumSize}\n${metadata.ensembleSize}\n${metadata.length}\n`];
  for (const { firstEntryId, ensemble } of metadata.segments) lines.push(`${[firstEntryId, ...ensemble].join('\t')}\n`);
  if (metadata.state !== 'OPEN') lines.push(`${metadata.state === 'CLOSED' ? metadata.lastEntryId : inRecoveryMark}\tCLOSED`);
  return lines.join('');
}
