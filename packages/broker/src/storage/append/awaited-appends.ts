import type { EntryId, LedgerId, Position } from '@daybook/proto';
import { managedLedgerErrors } from '../errors.ts';
import type { ManagedAppendListener, ManagedLedger } from '../managed-ledger-api.ts';

/** Appends to a log with one promise for each entry. */
export class AwaitedAppends implements ManagedAppendListener {
  readonly log: ManagedLedger;
  readonly #lost: () => void;
  /** One for each entry in flight. */
  readonly #waiters: { resolve(position: Position): void; reject(error: Error): void }[] = [];

  constructor(log: ManagedLedger, lost: () => void) {
    this.log = log;
    this.#lost = lost;
    log.listen(this);
  }

  append(entry: Buffer): Promise<Position> {
    return new Promise((resolve, reject) => {
      this.log.append(entry);
      this.#waiters.push({ resolve, reject });
    });
  }

  /** Rejects the appends in flight, before the log is closed. */
  giveUp(): void {
    this.failed(this.#waiters.length, managedLedgerErrors.CLOSED(this.log.name));
  }

  appended(ledgerId: LedgerId, first: EntryId, count: number): void {
    for (const [index, { resolve }] of this.#waiters.splice(0, count).entries()) resolve({ ledgerId, entryId: (first + index) as EntryId });
  }

  failed(count: number, error: Error): void {
    for (const { reject } of this.#waiters.splice(0, count)) reject(error);
  }

  fenced(error: Error): void {
    this.#lost();
    this.failed(this.#waiters.length, error);
  }
}
