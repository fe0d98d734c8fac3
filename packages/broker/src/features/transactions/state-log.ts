import type { Position } from '@daybook/proto';
import type { Clock } from '@daybook/runtime';
import { topicErrors } from '../../common/contract/errors.ts';
import { heldUntilMs } from '../../storage/backup-holds.ts';
import type { ManagedAppendListener, ManagedLedger } from '../../storage/managed-ledger-api.ts';
import { entriesOf } from '../../storage/read/entries-of.ts';
import { sideLogName } from '../../storage/stored-state.ts';

/** A state that is rebuilt from its records. Records are persisted as JSON. */
export interface LoggedState<R> {
  apply(record: R): void;
  /** Records that rebuild the current state from an empty one. */
  snapshot(): Iterable<R>;
}

export interface StateLogParts {
  readonly clock: Clock;
}

/** Persisted. A snapshot replaces all before it once its last entry is stored. */
interface Entry<R> {
  readonly version: number;
  readonly snapshot?: { readonly index: number; readonly count: number };
  readonly records: readonly R[];
}

interface Waiter {
  resolve(): void;
  reject(error: Error): void;
}

const formatVersion = 1;
/** A property of the state log: a complete snapshot follows this position. Persisted. */
const replayAfterKey = 'replayAfter';
const entryLengthMax = 256 * 1024;
/** A snapshot is due when the changes since the last one exceed this and four times its size. */
const changesBytesMin = 1024 * 1024;
const unflushedMax = 5000;

/**
 * Keeps a state durable in a managed ledger beside a topic's own. A record changes the state at once, so whatever depends
 * on it must wait for {@link flush}. After a failed write the state is ahead of the log and must be discarded.
 */
export class StateLog<R> implements ManagedAppendListener {
  readonly log: ManagedLedger;
  onFailure: (error: Error) => void = () => {};
  readonly #clock: Clock;
  readonly #state: LoggedState<R>;
  #unflushed: R[] = [];
  #nextFlush: Promise<void> | undefined;
  /** One for each entry in flight. */
  readonly #waiters: Waiter[] = [];
  #bytesUntilSnapshot = 0;
  /** A new ledger gets a snapshot too, so that recovery reads few ledgers. */
  #snapshotLedgerId = -1;
  #isSnapshotting = false;
  #trimmableUpTo: Position | undefined;
  #failure: Error | undefined;

  private constructor(clock: Clock, topicLog: ManagedLedger, log: ManagedLedger, state: LoggedState<R>) {
    this.log = log;
    this.#clock = clock;
    this.#state = state;
    // A backup reads what has happened since it began.
    log.keepAfter = () => (heldUntilMs(topicLog.properties) > clock.wallMs() ? undefined : this.#trimmableUpTo) ?? log.beforeFirst;
    log.listen(this);
  }

  /**
   * Replays the log into an empty `state`. Opening fences the previous writer, but a former owner of the topic could do that
   * too. So `claim` then changes the topic's properties, which only its current owner can.
   */
  static async open<R>(
    { clock }: StateLogParts,
    topicLog: ManagedLedger,
    state: LoggedState<R>,
    claim: (properties: Map<string, string>) => void,
    name = sideLogName(topicLog.name, 'transactions'),
  ): Promise<StateLog<R>> {
    const options = { ...topicLog.options, bytesPerLedgerMax: 64 * 1024 * 1024, rolloverTimeMinMs: 0 };
    const opened = new StateLog(clock, topicLog, await topicLog.sideLogs.open(name as string, options), state);
    try {
      await topicLog.setProperties(claim);
      for (const record of await storedRecords<R>(opened.log)) state.apply(record);
      return opened;
    } catch (error) {
      await opened.log.close();
      throw error;
    }
  }

  get isDurable(): boolean {
    return this.#unflushed.length + this.#waiters.length === 0 && this.#failure === undefined;
  }

  /** A complete snapshot follows this position, unless it is the start of the log. */
  get replayAfter(): Position {
    return replayAfterOf(this.log);
  }

  /** Applies a record. It is written with the next flush. */
  add(record: R): void {
    this.#state.apply(record);
    if (this.#unflushed.push(record) === unflushedMax) void this.flush();
  }

  /** Resolves when all records are durable. It always writes, which also proves that the log is not fenced. The result may be ignored. */
  flush(): Promise<void> {
    if (this.#nextFlush === undefined) {
      this.#nextFlush = new Promise((resolve) => this.#clock.endOfTurn(() => resolve(this.#write())));
      this.#nextFlush.catch((error: Error) => this.fenced(error));
    }
    return this.#nextFlush;
  }

  async close(error: Error): Promise<void> {
    this.onFailure = () => {};
    if (this.#unflushed.length > 0 && this.#failure === undefined) this.#append(this.#unflushed, false).catch(() => {});
    this.fenced(error);
    await this.log.close();
  }

  appended(_ledgerId: unknown, _first: unknown, count: number): void {
    for (const { resolve } of this.#waiters.splice(0, count)) resolve();
  }

  failed(_count: number, error: Error): void {
    this.fenced(error);
  }

  fenced(cause: Error): void {
    this.#failure ??= topicErrors.UNAVAILABLE(this.log.name, cause.message, { cause });
    for (const { reject } of this.#waiters.splice(0)) reject(this.#failure);
    this.onFailure(this.#failure);
  }

  async #write(): Promise<void> {
    const records = this.#unflushed;
    this.#unflushed = [];
    this.#nextFlush = undefined;
    if (this.#failure !== undefined) throw this.#failure;
    const written = this.#append(records, false);
    if (!this.#isSnapshotting && (this.#bytesUntilSnapshot <= 0 || this.log.lastConfirmed.ledgerId !== this.#snapshotLedgerId))
      this.#snapshot().catch((error: Error) => this.fenced(error));
    await written;
  }

  async #snapshot(): Promise<void> {
    const before = this.log.lastConfirmed;
    this.#isSnapshotting = true;
    this.#bytesUntilSnapshot = changesBytesMin;
    await this.#append(this.#state.snapshot(), true);
    this.#snapshotLedgerId = this.log.lastConfirmed.ledgerId;
    await this.log.setProperties((all) => all.set(replayAfterKey, JSON.stringify(before)));
    this.#trimmableUpTo = before;
    this.#isSnapshotting = false;
  }

  async #append(records: Iterable<R>, isSnapshot: boolean): Promise<void> {
    const stored = joinedInParts(records).map(
      (part, index, { length: count }) =>
        new Promise<void>((resolve, reject) => {
          const snapshot = isSnapshot ? `"snapshot":${JSON.stringify({ index, count })},` : '';
          const entry = Buffer.from(`{"version":${formatVersion},${snapshot}"records":[${part}]}`);
          this.#bytesUntilSnapshot += isSnapshot ? 4 * entry.length : -entry.length;
          this.log.append(entry);
          this.#waiters.push({ resolve, reject });
        }),
    );
    await Promise.all(stored);
  }
}

/** At least one part. */
function joinedInParts(records: Iterable<unknown>): string[] {
  const parts: string[] = [];
  let part = '';
  for (const record of records) {
    if (part.length >= entryLengthMax) {
      parts.push(part);
      part = '';
    }
    part += `${part === '' ? '' : ','}${JSON.stringify(record)}`;
  }
  return [...parts, part];
}

export function decodeStateEntry<R>(logName: string, payload: Buffer): Entry<R> {
  const entry = JSON.parse(payload.toString()) as Entry<R>;
  if (entry.version !== formatVersion) throw topicErrors.UNSUPPORTED(`Format ${entry.version} of ${logName}`);
  return entry;
}

function replayAfterOf(log: ManagedLedger): Position {
  return (JSON.parse(log.properties.get(replayAfterKey) ?? 'null') as Position | null) ?? log.beforeFirst;
}

/** The last complete snapshot, and the changes since. */
async function storedRecords<R>(log: ManagedLedger): Promise<R[]> {
  let valid: (readonly R[])[] = [];
  let partial: (readonly R[])[] = [];
  for await (const { payload } of entriesOf(log, replayAfterOf(log), log.lastConfirmed)) {
    const { snapshot, records } = decodeStateEntry<R>(log.name, payload);
    if (snapshot?.index === 0) partial = [];
    if (snapshot === undefined) valid.push(records);
    else if (partial.push(records) === snapshot.count) valid = partial;
  }
  return valid.flat();
}
