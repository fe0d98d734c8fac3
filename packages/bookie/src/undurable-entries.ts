import type { AppendBatch, LedgerId } from '@daybook/proto';

interface Ids {
  readonly first: number;
  readonly last: number;
}

/** Of one ledger: token, first and last id of each batch, in the order they were handed over, from `start` on. Numbers only, as there is one for each batch. */
interface Batches {
  ranges: number[];
  start: number;
  /** Ids ascend from batch to batch and none was refused: then the journal answers the first one next, and nothing else tells of its entries. */
  isPlain: boolean;
}

const perBatch = 3;
/** So much room in front is left before the rest is moved up. */
const slackMax = 64 * perBatch;

/**
 * Entries that can be read (they are in the write cache) but may be gone after a crash: on their way to the journal, or refused by it because the disk is full.
 * Whoever counts copies must not be told of them. By batch, from its first id to its last, so that a little more is held back rather than less.
 */
export class UndurableEntries {
  readonly #byLedger = new Map<LedgerId, Batches>();
  #lastToken = 0;

  /** Handed to the journal. Pass what it returns to {@link settled}. */
  handed(batch: AppendBatch): number {
    const token = ++this.#lastToken;
    const first = batch.entryIdAt(0);
    const last = batch.entryIdAt(batch.count - 1);
    const batches = this.#byLedger.get(batch.ledgerId);
    if (batches === undefined) {
      this.#byLedger.set(batch.ledgerId, { ranges: [token, first, last], start: 0, isPlain: true });
      return token;
    }
    if (first <= (batches.ranges.at(-1) as number)) batches.isPlain = false;
    batches.ranges.push(token, first, last);
    return token;
  }

  /** The journal has answered. What it refused stays here until the same entries come again and get through. */
  settled(batch: AppendBatch, token: number, isDurable: boolean): void {
    const { ledgerId } = batch;
    const batches = this.#byLedger.get(ledgerId);
    if (batches === undefined) return;
    if (!isDurable) this.#keepRefused(batch, batches, token);
    else if (batches.isPlain && batches.ranges[batches.start] === token) this.#dropFirst(ledgerId, batches);
    else this.#drop(batch, batches, token);
  }

  #dropFirst(ledgerId: LedgerId, batches: Batches): void {
    batches.start += perBatch;
    if (batches.start === batches.ranges.length) {
      this.#byLedger.delete(ledgerId);
    } else if (batches.start >= slackMax) {
      batches.ranges.splice(0, batches.start);
      batches.start = 0;
    }
  }

  /** Replaces the batch's range with its runs, so that the same entries cover them when they come again. */
  #keepRefused(batch: AppendBatch, batches: Batches, token: number): void {
    batches.isPlain = false;
    const runs = runsOf(batch).map((run) => ({ token, ...run }));
    if (runs.length > 1)
      setRanges(
        batches,
        [...rangesOf(batches)].flatMap((one) => (one.token === token ? runs : [one])),
      );
  }

  /** Drops the batch, and every range within one of its runs. The entries in its gaps have not become durable. */
  #drop(batch: AppendBatch, batches: Batches, token: number): void {
    const all = [...rangesOf(batches)];
    if (!all.some((one) => one.token === token)) return;
    const runs = runsOf(batch);
    const isCovered = ({ first, last }: Ids): boolean =>
      first >= batch.entryIdAt(0) && last <= batch.entryIdAt(batch.count - 1) && runs.some((run) => run.first <= first && last <= run.last);
    const left = all.filter((one) => one.token !== token && !isCovered(one));
    if (left.length === 0) this.#byLedger.delete(batch.ledgerId);
    setRanges(batches, left);
  }

  /** `runs` (ascending and apart) without these entries. */
  without(ledgerId: LedgerId, runs: readonly Ids[]): Ids[] {
    const batches = this.#byLedger.get(ledgerId);
    const ranges = batches === undefined ? [] : [...rangesOf(batches)].sort((a, b) => a.first - b.first);
    const left: Ids[] = [];
    let index = 0;
    let nextId = Number.NEGATIVE_INFINITY;
    for (const { first, last } of runs) {
      nextId = Math.max(nextId, first);
      for (let range = ranges[index]; range !== undefined && range.first <= last; range = ranges[++index]) {
        if (nextId < range.first) left.push({ first: nextId, last: range.first - 1 });
        nextId = Math.max(nextId, range.last + 1);
      }
      if (nextId <= last) left.push({ first: nextId, last });
    }
    return left;
  }
}

/** The consecutive ids of a batch. A striped ledger's batch has several runs. */
function runsOf(batch: AppendBatch): Ids[] {
  const runs: { first: number; last: number }[] = [];
  for (let index = 0; index < batch.count; index++) {
    const id = batch.entryIdAt(index);
    const run = runs.at(-1);
    if (run?.last === id - 1) run.last = id;
    else runs.push({ first: id, last: id });
  }
  return runs;
}

function setRanges(batches: Batches, ranges: readonly (Ids & { token: number })[]): void {
  batches.ranges = ranges.flatMap(({ token, first, last }) => [token, first, last]);
  batches.start = 0;
}

function* rangesOf({ ranges, start }: Batches): Generator<Ids & { token: number }> {
  for (let at = start; at < ranges.length; at += perBatch) {
    yield { token: ranges[at] as number, first: ranges[at + 1] as number, last: ranges[at + 2] as number };
  }
}
