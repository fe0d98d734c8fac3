import { comparePositions, type Position, type TopicName } from '@daybook/proto';
import { atOnce, inSlices } from '@daybook/runtime/internal';
import type { StoredSchemas } from '../../cluster/schemas/stored-schemas.ts';
import { gapAfter, gapBefore } from '../../common/contract/history.ts';
import { type ScanConditions, type ScanCursor, type ScanMatch, type ScanRequest, type ScanResult, scanLimits } from '../../common/contract/scan.ts';
import type { StoredSchema } from '../../common/contract/schemas.ts';
import { transactionOf } from '../../common/contract/transactions.ts';
import { type Condition, MessageFilter, Subject } from '../../common/filters/message-filter.ts';
import { versionNumber } from '../../common/payloads/message-line-format.ts';
import type { UnpackWork } from '../../common/payloads/unpack.ts';
import { inWorker } from '../../common/workers/in-worker.ts';
import type { Verdict } from '../../common/workers/value-filter.ts';
import { EntryDelivery } from '../../features/subscriptions/base/decoded-entry.ts';
import { beforeFirstPublished } from '../../features/subscriptions/reading/entry-times.ts';
import type { IndexedLog } from '../../features/subscriptions/reading/log-walk.ts';
import { bytesOf, cursorAfter, MessageReader, type ScannedMessage } from '../../features/subscriptions/reading/scanned-messages.ts';
import { type ManagedLedger, positionText } from '../../storage/managed-ledger-api.ts';
import { deadLetterCursor } from '../../storage/stored-state.ts';
import { lastStable } from '../../storage/visibility.ts';
import { isAcknowledged } from './partition-history.ts';
import { exportOf, idOf, viewOf } from './scan-formats.ts';

/** Values go to a worker in groups of about this size. */
const groupMax = { messages: 2000, bytes: 256 * 1024 };

export interface ScanParts extends IndexedLog {
  readonly name: TopicName;
  readonly work: UnpackWork;
  readonly schemas: Pick<StoredSchemas, 'find'>;
}

/** A message that has passed the conditions on its metadata. */
interface Candidate {
  readonly scanned: ScannedMessage;
  /** What its value must contain, since its key and properties do not. */
  readonly text: string | undefined;
}

/** One scan of a topic or partition. It needs no subscription, and shows only what a consumer could receive. */
export class LogScan {
  readonly #parts: ScanParts;
  readonly #request: ScanRequest;
  readonly #selection: MessageFilter;
  readonly #matches: ScanMatch[] = [];
  readonly #schemas = new Map<number, Promise<StoredSchema | undefined>>();
  #candidates: Candidate[] = [];
  #candidateBytes = 0;
  #returnedBytes = 0;
  #unreadableCount = 0;

  constructor(parts: ScanParts, request: ScanRequest) {
    this.#parts = parts;
    this.#request = request;
    this.#selection = selectionOf(request.filter);
  }

  async run(): Promise<ScanResult> {
    const { log, work } = this.#parts;
    const { direction, filter, partitions, cursor: given } = this.#request;
    const isForward = direction === 'forward';
    const upTo = lastStable(log);
    const end = cursorAfter(upTo);
    const heldBy = await heldByOf(log, upTo);
    const jumps = filter.sinceMs !== undefined && !(isForward && given !== undefined);
    const after = jumps ? await beforeFirstPublished(log, filter.sinceMs as number) : log.beforeFirst;
    let cursor = given ?? (isForward ? cursorAfter(after) : end);
    const startsAfterDeleted = (isForward && isTrimmedAt(log, given, after)) || undefined;
    const reader = new MessageReader(this.#parts, work);
    const result = (stoppedBy: ScanResult['stoppedBy'], next: ScanCursor): ScanResult => ({
      matches: this.#matches,
      stoppedBy,
      cursor: next,
      end,
      heldBy,
      startsAfterDeleted,
      scannedCount: reader.cost.messages,
      unreadableCount: this.#unreadableCount,
    });
    let stoppedBy: ScanResult['stoppedBy'] = 'end';
    for await (const step of reader.steps({ direction, from: cursor, after, upTo, terms: this.#selection })) {
      // The reader has just waited for its turn to decode a single message.
      if (step.messages.length <= 1) atOnce(this.#addCandidates(step.messages));
      else await inSlices(work.clock, work.owner, this.#addCandidates(step.messages));
      cursor = step.cursor;
      const full = this.#hasGroup ? await this.#decide() : undefined;
      if (full !== undefined) return result('count', full);
      if (!reader.isSpent(Math.max(1, partitions))) continue;
      stoppedBy = 'scan-limit';
      break;
    }
    const full = await this.#decide();
    return full === undefined ? result(stoppedBy, cursor) : result('count', full);
  }

  *#addCandidates(messages: readonly ScannedMessage[]): Generator<void, void> {
    const { filter } = this.#request;
    const text = filter.text?.toLowerCase();
    for (const [index, scanned] of messages.entries()) {
      if (index % 100 === 99) yield;
      const { publishTimeMs: timeMs } = scanned.metadata;
      if (timeMs < (filter.sinceMs ?? timeMs) || timeMs > (filter.untilMs ?? timeMs) || !this.#selection.matches(new Subject(scanned.metadata)))
        continue;
      this.#candidates.push({ scanned, text: text === undefined || metadataContains(scanned, text) ? undefined : text });
      this.#candidateBytes += bytesOf(scanned);
    }
  }

  get #hasGroup(): boolean {
    const { count, filter } = this.#request;
    const countMax = filter.field === undefined && filter.text === undefined ? count + 1 - this.#matches.length : groupMax.messages;
    return this.#candidates.length >= countMax || this.#candidateBytes >= groupMax.bytes;
  }

  /** Applies the conditions on values. Returns the cursor of the first match that no longer fits into the result. */
  async #decide(): Promise<ScanCursor | undefined> {
    const { work } = this.#parts;
    const candidates = this.#candidates;
    this.#candidates = [];
    this.#candidateBytes = 0;
    return inSlices(work.clock, work.owner, this.#addMatches(candidates, await this.#verdictsOn(candidates)));
  }

  async #verdictsOn(candidates: readonly Candidate[]): Promise<Map<Candidate, Verdict>> {
    const { filter, format } = this.#request;
    const verdicts = new Map<Candidate, Verdict>();
    const byVersion = new Map<number | undefined, Candidate[]>();
    for (const candidate of candidates) {
      const { fault, metadata } = candidate.scanned;
      const version = versionNumber(metadata.schemaVersion);
      const needsValue = filter.field !== undefined || candidate.text !== undefined;
      if (fault === undefined && (needsValue || (version !== undefined && format === 'view')))
        (byVersion.get(version) ?? (byVersion.set(version, []).get(version) as Candidate[])).push(candidate);
      else verdicts.set(candidate, needsValue ? 'unreadable' : { decoded: undefined });
    }
    for (const [version, group] of byVersion) {
      const values = group.map(({ scanned, text }) => [scanned.payload.length, text] as const);
      const query = { schema: version === undefined ? undefined : await this.#schemaOf(version), field: filter.field, values };
      // A copy, because the worker takes it over.
      const found = await inWorker(this.#parts.work, 'filterValues', query, Buffer.concat(group.map(({ scanned }) => scanned.payload)));
      for (const [index, candidate] of group.entries()) verdicts.set(candidate, found[index] as Verdict);
    }
    return verdicts;
  }

  #schemaOf(version: number): Promise<StoredSchema | undefined> {
    if (!this.#schemas.has(version)) this.#schemas.set(version, this.#parts.schemas.find(this.#parts.name, version));
    return this.#schemas.get(version) as Promise<StoredSchema | undefined>;
  }

  *#addMatches(candidates: readonly Candidate[], verdicts: ReadonlyMap<Candidate, Verdict>): Generator<void, ScanCursor | undefined> {
    const { count, format, direction, partitions } = this.#request;
    const { partition } = this.#parts.name;
    for (const candidate of candidates) {
      const verdict = verdicts.get(candidate) as Verdict;
      if (verdict === 'unreadable') this.#unreadableCount++;
      if (typeof verdict === 'string') continue;
      const { scanned } = candidate;
      const cursor = (direction === 'forward' ? gapBefore : gapAfter)(idOf(scanned));
      if (this.#matches.length >= count || this.#returnedBytes >= scanLimits.returnedBytes) return cursor;
      const formatted =
        format === 'view'
          ? viewOf(scanned, verdict.decoded, partition, isPendingLetter(this.#parts.log, scanned))
          : yield* exportOf(scanned, partitions > 0 ? partition : undefined);
      if (formatted === undefined) this.#unreadableCount++;
      else this.#matches.push({ cursor, publishTimeMs: scanned.metadata.publishTimeMs, ...formatted });
      this.#returnedBytes += formatted?.bytes ?? 0;
      yield;
    }
    return undefined;
  }
}

/** Whether a forward scan from `cursor`, or else from the entry behind `after`, lacks messages that were once there. */
function isTrimmedAt(log: ManagedLedger, cursor: ScanCursor | undefined, after: Position): boolean {
  if (log.lastTrimmed === undefined) return false;
  return cursor === undefined ? log.countBetween(log.beforeFirst, after) <= 0 : comparePositions(cursor, log.lastTrimmed) <= 0;
}

/** Undefined unless the topic keeps track of dead letters. */
function isPendingLetter(log: ManagedLedger, scanned: ScannedMessage): boolean | undefined {
  const cursor = log.cursors.get(deadLetterCursor);
  return cursor && !isAcknowledged(cursor, idOf(scanned));
}

function selectionOf({ key, properties = {} }: ScanConditions): MessageFilter {
  const operands = Object.entries(properties).map(
    ([name, value]): Condition =>
      value === null ? { kind: 'exists', field: `.${name}` } : { kind: 'in', field: `.${name}`, values: new Set([value]) },
  );
  if (key !== undefined) operands.push({ kind: 'in', field: 'key', values: new Set([key]) });
  return new MessageFilter({ kind: 'and', operands });
}

function metadataContains({ metadata: { partitionKey = '', properties } }: ScannedMessage, text: string): boolean {
  const contains = (one: string): boolean => one.toLowerCase().includes(text);
  return contains(partitionKey) || properties.some(({ key, value }) => contains(key) || contains(value));
}

async function heldByOf(log: ManagedLedger, stable: Position): Promise<ScanResult['heldBy']> {
  const heldFrom = log.visibility?.heldFrom;
  const entriesCount = log.countBetween(stable, log.lastConfirmed);
  const entry = heldFrom && (await log.readOne(heldFrom));
  return (
    entry && { transaction: transactionOf(new EntryDelivery(entry).message?.metadata ?? {}), position: positionText(entry.position), entriesCount }
  );
}
