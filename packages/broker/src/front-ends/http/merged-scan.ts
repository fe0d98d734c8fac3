import type { TopicName } from '@daybook/proto';
import { messageIdForms, parseAnyMessageId } from '@daybook/proto/browser';
import { type ScanCursor, type ScanMatch, type ScanRequest, type ScanResult, scanLimits } from '../../common/contract/scan.ts';
import { Refused } from '../shared/error-mapping.ts';
import { cursorText } from '../shared/message-id-text.ts';

/** One for each partition; undefined for the end at which the direction begins. */
export type ScanCursors = readonly (ScanCursor | undefined)[];

/** Reads a message id for each partition, separated by commas. A cursor names its partition, and any other id is placed by its order. */
export function parseCursors(text: string | undefined, topics: readonly TopicName[]): ScanCursors {
  const parts = text?.split(',') ?? [];
  if (parts.length > topics.length) throw new Refused(400, `The cursor names ${parts.length} partitions, and the topic has ${topics.length}`);
  const cursors: (ScanCursor | undefined)[] = [];
  for (const [order, part] of parts.entries()) {
    const id = parseAnyMessageId(part);
    if (id === undefined) throw new Refused(400, `cursor must come from an earlier scan, or be ${messageIdForms}`);
    const named = id.isGap ? topics.findIndex(({ partition }) => partition === id.partition) : -1;
    cursors[named < 0 ? order : named] = { ledgerId: id.ledgerId, entryId: id.entryId, index: Math.max(0, id.batchIndex) };
  }
  return cursors;
}

interface Ranked extends ScanMatch {
  readonly partition: number;
  /** Orders by publish time without changing the order within a partition. */
  readonly rank: number;
}

/** Merges the scans of a topic's partitions into one page. A match that does not fit moves its partition's cursor back. */
export class MergedScan {
  readonly #request: Pick<ScanRequest, 'direction' | 'count'>;
  readonly #topics: readonly TopicName[];
  readonly #cursors: ScanCursor[] = [];
  readonly #ends: ScanCursor[] = [];
  readonly #stops = new Set<ScanResult['stoppedBy']>();
  readonly #heldBy: object[] = [];
  #matches: Ranked[] = [];
  #scannedCount = 0;
  #unreadableCount = 0;
  #startsAfterDeleted: true | undefined;

  constructor(request: Pick<ScanRequest, 'direction' | 'count'>, topics: readonly TopicName[]) {
    this.#request = request;
    this.#topics = topics;
  }

  add(partition: number, result: ScanResult): void {
    this.#cursors[partition] = result.cursor;
    this.#ends[partition] = result.end;
    this.#stops.add(result.stoppedBy);
    this.#scannedCount += result.scannedCount;
    this.#unreadableCount += result.unreadableCount;
    this.#startsAfterDeleted ??= result.startsAfterDeleted;
    if (result.heldBy !== undefined) this.#heldBy.push({ topic: this.#topics[partition]?.full, ...result.heldBy });
    const sign = this.#request.direction === 'forward' ? 1 : -1;
    let rank = Number.NEGATIVE_INFINITY;
    for (const match of result.matches) {
      rank = Math.max(rank, sign * match.publishTimeMs);
      this.#matches.push({ ...match, partition, rank });
    }
    this.#matches.sort((a, b) => a.rank - b.rank || sign * (a.partition - b.partition));
    this.#trim();
  }

  page(): object {
    return {
      messages: this.#matches.map(({ message }) => message),
      stoppedBy: (['count', 'scan-limit'] as const).find((stop) => this.#stops.has(stop)) ?? 'end',
      cursor: this.#textOf(this.#cursors),
      end: this.#textOf(this.#ends),
      scannedCount: this.#scannedCount,
      unreadableCount: this.#unreadableCount,
      startsAfterDeleted: this.#startsAfterDeleted,
      heldBy: this.#heldBy,
    };
  }

  #textOf(cursors: readonly ScanCursor[]): string {
    return cursors.map((cursor, at) => cursorText(cursor, this.#topics[at]?.partition ?? -1)).join(',');
  }

  #trim(): void {
    let keptCount = 0;
    for (let bytes = 0; keptCount < Math.min(this.#matches.length, this.#request.count) && bytes < scanLimits.returnedBytes; keptCount++)
      bytes += (this.#matches[keptCount] as Ranked).bytes;
    for (const { partition, cursor } of this.#matches.splice(keptCount).reverse()) {
      this.#cursors[partition] = cursor;
      this.#stops.add('count');
    }
  }
}
