import { batchIn, comparePositions, type EntryId, type Position, type StoredMessage } from '@daybook/proto';
import type { Clock } from '@daybook/runtime';
import { takeTurn } from '@daybook/runtime/internal';
import { topicErrors } from '../../common/contract/errors.js';
import type { Resends, StoredSends } from '../../common/contract/resends.js';
import { EntryDelivery } from '../../features/subscriptions/base/consumer.js';
import { justBefore, type ManagedLedger, type StoredEntry } from '../../storage/managed-ledger-api.js';

/** The log is read backwards in aligned blocks, so that searches which meet share their reads. */
const blockEntries = 128;
const blockCpuMs = 0.5;
const readBytesMax = 1024 * 1024;
/** The clock of the broker that stored a message may be this far behind. */
const clockSkewMaxMs = 10_000;

interface Search extends Resends {
  /** The newest entry that has not been read. */
  upTo: Position;
  /** The search has reached an earlier message of its producer, or an earlier time. */
  isComplete: boolean;
  readonly found: StoredSends[];
  resolve(found: StoredSends[]): void;
  reject(error: unknown): void;
}

export interface ResendSearchParts {
  readonly clock: Clock;
  readonly log: ManagedLedger;
  readonly topicName: string;
  readonly tenant: string;
  /** False once the producer has left again. */
  isWanted(producerName: string): boolean;
}

/**
 * Finds the messages that a reconnected producer is about to resend. The log itself is the record, so publishing keeps no state,
 * and the result is the same on every broker that loads the topic.
 */
export class ResendSearch {
  readonly #parts: ResendSearchParts;
  readonly #searches = new Map<string, Search>();
  #isRunning = false;

  constructor(parts: ResendSearchParts) {
    this.#parts = parts;
  }

  /** The producer's earlier appends must have their outcome. */
  find(resends: Resends): Promise<StoredSends[]> {
    return new Promise((resolve, reject) => {
      this.#searches.get(resends.producerName)?.reject(this.#abandoned());
      this.#searches.set(resends.producerName, { ...resends, upTo: this.#parts.log.lastConfirmed, isComplete: false, found: [], resolve, reject });
      if (!this.#isRunning) void this.#run();
    });
  }

  async #run(): Promise<void> {
    const { clock, tenant } = this.#parts;
    this.#isRunning = true;
    try {
      for (let upTo = this.#advance(); upTo !== undefined; upTo = this.#advance()) {
        await this.#readBlock(upTo);
        await takeTurn(clock, tenant, blockCpuMs);
      }
    } catch (error) {
      for (const { reject } of this.#searches.values()) reject(error);
      this.#searches.clear();
    }
    this.#isRunning = false;
  }

  /** Ends the finished searches, and returns the newest position of the others: a long search delays no short one. */
  #advance(): Position | undefined {
    const { log, isWanted } = this.#parts;
    let newest: Position | undefined;
    for (const [name, search] of this.#searches) {
      if (search.isComplete || comparePositions(search.upTo, log.beforeFirst) <= 0) search.resolve(search.found);
      else if (!isWanted(name)) search.reject(this.#abandoned());
      else {
        if (newest === undefined || comparePositions(search.upTo, newest) > 0) newest = search.upTo;
        continue;
      }
      this.#searches.delete(name);
    }
    return newest;
  }

  async #readBlock(upTo: Position): Promise<void> {
    const { log } = this.#parts;
    const first = { ledgerId: upTo.ledgerId, entryId: Math.max(0, upTo.entryId - (upTo.entryId % blockEntries)) as EntryId };
    const searches = new Map(
      [...this.#searches].filter(([, search]) => comparePositions(search.upTo, justBefore(first)) > 0 || search.upTo === upTo),
    );
    let oldestMs = Number.POSITIVE_INFINITY;
    for (let after = justBefore(first); comparePositions(after, upTo) < 0; ) {
      const entries = await log.read(after, { entriesMax: upTo.entryId - after.entryId, bytesMax: readBytesMax });
      for (const entry of entries) {
        const { message } = new EntryDelivery(entry);
        const search = message && searches.get(message.metadata.producerName);
        if (message !== undefined && search !== undefined) inspect(search, entry, message);
        oldestMs = Math.min(oldestMs, entry.stamp?.storedAtMs ?? message?.metadata.publishTimeMs ?? oldestMs);
      }
      after = entries.at(-1)?.position ?? upTo;
    }
    for (const search of searches.values()) {
      search.upTo = log.previous(first);
      search.isComplete ||= oldestMs < search.sinceMs - clockSkewMaxMs;
    }
  }

  #abandoned(): Error {
    return topicErrors.UNAVAILABLE(this.#parts.topicName, 'the producer is no longer connected');
  }
}

function inspect(search: Search, { position }: StoredEntry, message: StoredMessage): void {
  const { sequenceId, highestSequenceId = sequenceId } = message.metadata;
  if (highestSequenceId < search.firstSequenceId) search.isComplete = true;
  else if (sequenceId <= search.lastSequenceId) {
    const ids = batchIn(message)?.map(({ metadata }) => metadata.sequenceId ?? sequenceId) ?? [sequenceId];
    search.found.push([position.ledgerId, position.entryId, ids.map((id) => Number(id) - search.firstSequenceId)]);
  }
}
