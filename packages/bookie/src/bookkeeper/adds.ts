import {
  type BatchHead,
  type BookieCode,
  type BookieService,
  batchBytesDefault,
  type bookkeeper,
  encodeAppendBatchOfEntries,
  entriesCountMax,
  entryEntryId,
  entryHeaderBytes,
  entryLedgerId,
  type LedgerId,
  masterKeyBytes,
} from '@daybook/proto';
import type { ByteBudget, Clock } from '@daybook/runtime';
import { flushAtEndOfTurn } from '@daybook/runtime/internal';

type Add = bookkeeper.Add;

interface Batch extends BatchHead {
  /** Apart from the bodies, so that the received bytes are released before the response. */
  readonly receipts: bookkeeper.AddIds[];
  readonly bodies: Uint8Array[];
  lastEntryId: number;
  bytes: number;
}

interface AddsParts {
  readonly service: BookieService;
  readonly clock: Clock;
  readonly budget: ByteBudget;
  isReadOnly(): boolean;
  respond(receipts: readonly bookkeeper.AddIds[], code: BookieCode): void;
}

/** Memory that an add needs besides its entry. */
const overheadBytes = 128;

export function isId(value: number): boolean {
  return Number.isSafeInteger(value) && value >= 0;
}

/** The protocol sends entries one by one. This joins those of one connection and event-loop turn into batches. */
export class Adds {
  readonly #parts: AddsParts;
  readonly #open = new Map<number, Batch>();
  readonly #inFlight = new Set<Promise<void>>();
  #pendingBytes = 0;

  constructor(parts: AddsParts) {
    this.#parts = parts;
  }

  /** Received and not yet answered. */
  get pendingBytes(): number {
    return this.#pendingBytes;
  }

  add(add: Add): void {
    // Re-replication sends recovery adds without priority. A read-only bookie keeps its reserve for ledger recovery.
    const isUnwanted = add.isRecovery && !add.isPriority && this.#parts.isReadOnly();
    if (isUnwanted || !isValid(add)) {
      this.#parts.respond([add], isUnwanted ? 'READ_ONLY' : 'BAD_REQUEST');
      return;
    }
    const { txnId, ledgerId, entryId, masterKey, body, isRecovery } = add;
    let batch = this.#open.get(ledgerId);
    if (batch === undefined || !fits(batch, add)) {
      if (batch !== undefined) this.#append(batch);
      if (this.#open.size === 0) flushAtEndOfTurn(this.#parts.clock, () => this.flush());
      batch = { ledgerId: ledgerId as LedgerId, masterKey, isRecovery, receipts: [], bodies: [], lastEntryId: -1, bytes: 0 };
      this.#open.set(ledgerId, batch);
    }
    const bytes = body.length + overheadBytes;
    batch.receipts.push({ txnId, ledgerId, entryId });
    batch.bodies.push(body);
    batch.lastEntryId = entryId;
    batch.bytes += bytes;
    this.#pendingBytes += bytes;
    this.#parts.budget.take(bytes);
  }

  /** Passes all adds to the bookie, so that the next request does not overtake them. */
  flush(): void {
    if (this.#open.size === 0) return;
    for (const batch of this.#open.values()) this.#append(batch);
    this.#open.clear();
  }

  /** Resolves when all adds flushed so far are answered. */
  async settled(): Promise<void> {
    await Promise.all(this.#inFlight);
  }

  #append(batch: Batch): void {
    const { service, budget, respond } = this.#parts;
    const { receipts, bytes } = batch;
    const encoded = encodeAppendBatchOfEntries(batch, batch.bodies);
    const answered: Promise<void> = new Promise<BookieCode>((resolve) => service.append(encoded, resolve)).then((code) => {
      this.#inFlight.delete(answered);
      this.#pendingBytes -= bytes;
      respond(receipts, code);
      budget.release(bytes);
    });
    this.#inFlight.add(answered);
  }
}

/** A v3 request names the ledger and entry twice: in its fields and in the entry's header. */
function isValid({ ledgerId, entryId, masterKey, body }: Add): boolean {
  if (!isId(ledgerId) || !isId(entryId) || masterKey.length !== masterKeyBytes || body.length < entryHeaderBytes) return false;
  return entryLedgerId(body) === ledgerId && entryEntryId(body) === entryId;
}

function fits(batch: Batch, { entryId, masterKey, body, isRecovery }: Add): boolean {
  if (entryId <= batch.lastEntryId || isRecovery !== batch.isRecovery) return false;
  if (batch.bodies.length >= entriesCountMax || batch.bytes + body.length > batchBytesDefault) return false;
  if (masterKey === batch.masterKey) return true;
  for (let index = 0; index < masterKeyBytes; index++) if (masterKey[index] !== batch.masterKey[index]) return false;
  return true;
}
