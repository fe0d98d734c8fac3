import type { Position } from '@daybook/proto';
import type { MessageFilter } from '../../../common/filters/message-filter.js';
import type { ManagedLedger, StoredEntry } from '../../../storage/managed-ledger-api.js';
import type { ReadLimits } from '../../../storage/read/read-ahead-cache.js';

export interface MatchingEntries {
  readonly entries: StoredEntry[];
  readonly upTo: Position;
}

/** Finds the entries of a log that a filter may match. */
export class TopicIndex {
  readonly #log: ManagedLedger;

  constructor(log: ManagedLedger) {
    this.#log = log;
  }

  async read(_filter: MessageFilter, after: Position, limits: ReadLimits): Promise<MatchingEntries> {
    const entries = await this.#log.read(after, limits);
    return { entries, upTo: entries.at(-1)?.position ?? after };
  }
}
