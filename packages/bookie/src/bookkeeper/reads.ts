import { type BookieCode, type BookieService, type EntryId, type LedgerId, masterKeyBytes, type ReadReply } from '@daybook/proto';
import { ByteBudget } from '@daybook/runtime';
import { lacOfReply } from '../lacs.ts';
import { isId } from './adds.ts';

export interface Read {
  readonly ledgerId: number;
  /** -1 for the last entry. */
  readonly entryId: number;
  /** Fence the ledger first, with this master key. */
  readonly fenceWithKey: Uint8Array | undefined;
  readonly isPriority: boolean;
  /** Makes it a batch read of consecutive entries. `bytesMax` includes 4 bytes for the size of each. */
  readonly range?: { readonly countMax: number; readonly bytesMax: number } | undefined;
  readonly wantsLac: boolean;
  respond(code: BookieCode, entries: readonly Buffer[], lac?: number): void;
}

/** Any other request. */
type Task = () => Promise<void>;

interface ReadsParts {
  readonly service: BookieService;
  readonly budget: ByteBudget;
  /** Resolves when the client accepts more responses, or has disconnected. */
  writable(): Promise<void>;
  /** Called when {@link Reads.pendingCount} has dropped. */
  onProgress(): void;
  readonly closed: AbortSignal;
}

const concurrencyMax = 8;
const runBytesMax = 256 * 1024;
const runCountMax = 512;

/**
 * The requests of one connection other than adds. Those for one ledger run in order: a v2 client matches responses by
 * ledger and entry id, and would take an overtaking plain read for the confirmation of a fence. Ascending reads that
 * wait together become one storage read. Priority requests have their own slots and do not wait for the shared budget.
 */
export class Reads {
  readonly #parts: ReadsParts;
  readonly #queues = new Map<number, (Read | Task)[]>();
  readonly #slots = new ByteBudget(concurrencyMax);
  readonly #prioritySlots = new ByteBudget(concurrencyMax);
  #pendingCount = 0;

  constructor(parts: ReadsParts) {
    this.#parts = parts;
  }

  get pendingCount(): number {
    return this.#pendingCount;
  }

  read(read: Read): void {
    const isLast = read.entryId === -1 && read.range === undefined;
    if (isId(read.ledgerId) && (isLast || isId(read.entryId))) this.enqueue(read.ledgerId, read);
    else read.respond('BAD_REQUEST', []);
  }

  enqueue(ledgerId: number, request: Read | Task): void {
    this.#pendingCount++;
    const queue = this.#queues.get(ledgerId);
    // A rejection is a bug, and stops the process.
    if (queue === undefined) void this.#drain(ledgerId, [request]);
    else queue.push(request);
  }

  async #drain(ledgerId: number, queue: (Read | Task)[]): Promise<void> {
    const { budget, writable, closed } = this.#parts;
    this.#queues.set(ledgerId, queue);
    for (let first = queue[0]; first !== undefined && !closed.aborted; first = queue[0]) {
      const read = typeof first === 'function' ? undefined : first;
      const isPriority = read?.isPriority === true || read?.fenceWithKey !== undefined;
      const slots = isPriority ? this.#prioritySlots : this.#slots;
      const bytes = Math.min(budget.bytesMax, Math.max(runBytesMax, read?.range?.bytesMax ?? 0));
      await slots.acquire(1);
      await writable();
      if (isPriority) budget.take(bytes);
      else await budget.acquire(bytes);
      const answeredCount = closed.aborted ? 0 : await this.#serve(first, queue);
      queue.splice(0, answeredCount);
      this.#pendingCount -= answeredCount;
      budget.release(bytes);
      slots.release(1);
      this.#parts.onProgress();
    }
    this.#queues.delete(ledgerId);
  }

  /** Answers the first requests of the queue, and returns how many. */
  async #serve(first: Read | Task, queue: readonly (Read | Task)[]): Promise<number> {
    if (typeof first === 'function') {
      await first();
      return 1;
    }
    const run = isPlain(first) ? ascendingRun(queue) : [first];
    const { code, entries } = await this.#entries(first, run);
    if (code !== 'OK' || first.range !== undefined) {
      first.respond(code, entries);
      return 1;
    }
    const lac = first.wantsLac ? lacOfReply(await this.#parts.service.readLac(first.ledgerId as LedgerId)) : undefined;
    for (const [index, entry] of entries.entries()) run[index]?.respond(code, [entry], lac);
    return entries.length;
  }

  async #entries(first: Read, run: readonly Read[]): Promise<ReadReply> {
    const { service } = this.#parts;
    const { entryId, fenceWithKey, range } = first;
    const ledgerId = first.ledgerId as LedgerId;
    if (fenceWithKey !== undefined && fenceWithKey.length !== masterKeyBytes) return { code: 'UNAUTHORIZED', entries: [] };
    if (entryId === -1) {
      const { code, lastEntry } = await (fenceWithKey === undefined
        ? service.readLac(ledgerId)
        : service.fence({ ledgerId, masterKey: fenceWithKey }));
      return { code, entries: lastEntry === undefined ? [] : [lastEntry] };
    }
    const read = (ids: number[], bytesMax: number): Promise<ReadReply> =>
      service.read({ ledgerId, entryIds: ids as EntryId[], bytesMax, ...(fenceWithKey && { fenceWithKey }) });
    if (range !== undefined) return readRange(entryId, range, read);
    const ids = run.map((each) => each.entryId);
    return read(ids, runBytesMax);
  }
}

/** Stops at a limit or before the first unreadable entry. The first entry is returned whatever its size. */
async function readRange(
  firstId: number,
  { countMax, bytesMax }: NonNullable<Read['range']>,
  read: (ids: number[], bytesMax: number) => Promise<ReadReply>,
): Promise<ReadReply> {
  const entries: Buffer[] = [];
  let bytesLeft = bytesMax;
  while (entries.length < countMax) {
    const ids = Array.from({ length: Math.min(runCountMax, countMax - entries.length) }, (_, index) => firstId + entries.length + index);
    const reply = await read(ids, Math.max(0, bytesLeft));
    if (reply.code !== 'OK') return entries.length === 0 ? reply : { code: 'OK', entries };
    for (const entry of reply.entries) {
      bytesLeft -= 4 + entry.length;
      if (bytesLeft < 0 && entries.length > 0) return { code: 'OK', entries };
      entries.push(entry);
    }
  }
  return { code: 'OK', entries };
}

function isPlain({ entryId, fenceWithKey, range }: Read): boolean {
  return entryId >= 0 && fenceWithKey === undefined && range === undefined;
}

function ascendingRun(queue: readonly (Read | Task)[]): Read[] {
  const run: Read[] = [];
  for (const next of queue) {
    if (typeof next === 'function' || !isPlain(next) || run.length === runCountMax || next.entryId <= (run.at(-1)?.entryId ?? -1)) break;
    run.push(next);
  }
  return run;
}
