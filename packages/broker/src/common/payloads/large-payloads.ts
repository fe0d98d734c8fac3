import type { StoredMessage } from '@daybook/proto';
import type { IndexedBatch } from '@daybook/proto/internal';
import type { Clock } from '@daybook/runtime';
import { OneAtATime } from '@daybook/runtime/internal';
import { plainBytesMax } from '../codecs/decompress.ts';
import type { FairBudget, MemoryAccount } from '../memory/fair-budget.ts';

/** An owner keeps its newest payload, and this much of older ones. */
const olderBytesMax = 8 * 1024 * 1024;
/** For all owners together, beside the newest payload. */
const bytesMax = plainBytesMax;
const sweepMs = 250;
/** An unused payload stays for so many sweeps, or for one while others wait for memory. */
const idleSweepsMax = 12;

export interface LargePayload {
  readonly plain: Buffer;
  readonly batch: IndexedBatch | undefined;
}

interface Cached {
  readonly owner: string;
  readonly source: StoredMessage;
  readonly memory: FairBudget | undefined;
  /** Undefined for a corrupt payload. */
  result: LargePayload | undefined | Promise<LargePayload | undefined>;
  /** 0 until it is unpacked. */
  bytes: number;
  account: MemoryAccount | undefined;
  idleSweeps: number;
}

/**
 * The large payloads that were unpacked last, so that all subscriptions and requests share one copy. They are found by their
 * content, because relayed, compacted and non-persistent entries have no unique position. Any of them may be dropped at any time.
 */
export class LargePayloads {
  /** For callers that keep a payload over several turns. */
  readonly reads = new OneAtATime();
  readonly #unpacks = new OneAtATime();
  readonly #clock: Clock;
  /** Oldest first. */
  readonly #cached = new Set<Cached>();
  #isSweepScheduled = false;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  get(
    { owner, memory }: { readonly owner: string; readonly memory?: FairBudget | undefined },
    source: StoredMessage,
    unpack: () => Promise<LargePayload | undefined>,
  ): Cached['result'] {
    for (const cached of this.#cached) {
      if (cached.owner !== owner || !isSamePayload(cached.source, source)) continue;
      cached.idleSweeps = 0;
      return cached.result;
    }
    const cached: Cached = { owner, source, memory, result: undefined, bytes: 0, account: undefined, idleSweeps: 0 };
    this.#cached.add(cached);
    cached.result = this.#unpacks.run(owner, unpack).then(
      (result) => this.#keep(cached, result),
      (error: unknown) => {
        this.#drop(cached);
        throw error;
      },
    );
    return cached.result;
  }

  #keep(cached: Cached, result: LargePayload | undefined): LargePayload | undefined {
    const { owner, source, memory } = cached;
    this.#shrink((other) => other.owner === owner, olderBytesMax);
    this.#shrink(() => true, bytesMax);
    cached.result = result;
    cached.bytes =
      1024 + source.payload.length + (result?.plain === source.payload ? 0 : (result?.plain.length ?? 0)) + 4 * (result?.batch?.length ?? 0);
    cached.account = memory?.account(owner);
    cached.account?.take(cached.bytes);
    this.#scheduleSweep();
    return result;
  }

  #shrink(isCandidate: (cached: Cached) => boolean, keptBytesMax: number): void {
    let keptBytes = 0;
    for (const cached of [...this.#cached].filter(isCandidate).reverse()) {
      if (keptBytes + cached.bytes > keptBytesMax) this.#drop(cached);
      else keptBytes += cached.bytes;
    }
  }

  #scheduleSweep(): void {
    if (this.#isSweepScheduled) return;
    this.#isSweepScheduled = true;
    this.#clock.after(sweepMs, () => {
      this.#isSweepScheduled = false;
      for (const cached of this.#cached)
        if (cached.bytes > 0 && ++cached.idleSweeps > (cached.memory?.isFull ? 1 : idleSweepsMax)) this.#drop(cached);
      if (this.#cached.size > 0) this.#scheduleSweep();
    });
  }

  #drop(cached: Cached): void {
    this.#cached.delete(cached);
    cached.account?.close();
  }
}

function isSamePayload({ metadata: one, payload }: StoredMessage, { metadata: other, payload: otherPayload }: StoredMessage): boolean {
  return (
    one.compression === other.compression &&
    one.uncompressedBytes === other.uncompressedBytes &&
    one.messagesInBatch === other.messagesInBatch &&
    one.chunkId === other.chunkId &&
    payload.equals(otherPayload)
  );
}
