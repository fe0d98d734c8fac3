import { eachInSteps } from '@daybook/runtime/internal';
import type { History } from '../../common/contract/diagnosis.ts';

type Sample = readonly [rateIn: number, rateOut: number, backlog: number];

const spanMs = 3_600_000;
const width = 3;
const nothing: Sample = [0, 0, 0];

/**
 * An hour of samples for each key, such as a topic. A key gets its ring of samples when its values first change, and
 * loses it after an hour without a change, so idle topics take almost no memory.
 */
export class TrafficHistory {
  readonly #stepMs: number;
  readonly #slotsCount: number;
  readonly #ringsMax: number;
  readonly #rings = new Map<string, { readonly values: Float32Array; changedSlot: number }>();
  /** The last backlog of each key that has one and no ring. NaN if it has changed, and no ring was free. */
  readonly #steady = new Map<string, number>();
  /** The messages in and out of each key since the last sample. */
  #counts = new Map<string, readonly [inCount: number, outCount: number]>();
  #firstSlot: number | undefined;
  #lastSlot = 0;

  constructor({ stepMs, ringsMax }: { stepMs: number; ringsMax: number }) {
    this.#stepMs = stepMs;
    this.#slotsCount = spanMs / stepMs;
    this.#ringsMax = ringsMax;
  }

  /** Adds messages to the current step. */
  count(key: string, inCount: number, outCount: number): void {
    const [inBefore, outBefore] = this.#counts.get(key) ?? [0, 0];
    this.#counts.set(key, [inBefore + inCount, outBefore + outCount]);
  }

  forget(key: string): void {
    for (const byKey of [this.#rings, this.#steady, this.#counts]) byKey.delete(key);
  }

  /** A job for `inSlices` that ends the current step. A missing backlog is zero. Only the first call in each step has an effect. */
  *record(monoMs: number, backlogs: ReadonlyMap<string, number>): Generator<void, void> {
    const slot = Math.floor(monoMs / this.#stepMs);
    const isFirst = this.#firstSlot === undefined;
    if (!isFirst && slot <= this.#lastSlot) return;
    const counts = this.#counts;
    this.#counts = new Map();
    const seconds = ((isFirst ? 1 : slot - this.#lastSlot) * this.#stepMs) / 1000;
    const samples = new Map<string, Sample>();
    yield* eachInSteps(backlogs, 500, ([key, backlog]) => samples.set(key, [0, 0, backlog]));
    yield* eachInSteps(counts, 500, ([key, [inCount, outCount]]) =>
      samples.set(key, [inCount / seconds, outCount / seconds, backlogs.get(key) ?? 0]),
    );
    yield* eachInSteps(this.#steady.keys(), 200, (key) => samples.has(key) || this.#open(key, nothing, slot));
    yield* eachInSteps(samples, 200, ([key, sample]) => {
      if (isFirst && sample[2] > 0) this.#steady.set(key, sample[2]);
      if (!this.#rings.has(key)) this.#open(key, sample, slot);
    });
    // Steps that were missed share the messages equally.
    const from = isFirst ? slot : Math.max(this.#lastSlot + 1, slot - this.#slotsCount + 1);
    yield* eachInSteps(this.#rings, 200, ([key, ring]) => {
      const sample = samples.get(key) ?? nothing;
      if (sample[0] + sample[1] > 0 || Math.fround(sample[2]) !== ring.values[this.#offset(from - 1) + 2]) ring.changedSlot = slot;
      for (let at = from; at <= slot; at++) ring.values.set(sample, this.#offset(at));
      if (slot - ring.changedSlot < this.#slotsCount) return;
      this.#rings.delete(key);
      if (sample[2] > 0) this.#steady.set(key, sample[2]);
    });
    this.#firstSlot ??= slot;
    this.#lastSlot = slot;
  }

  /** A job for `inSlices`: the sum over the keys of `present`, ending with those backlogs and the unfinished step. Without room for a key's ring, there is no past. */
  *read(present: ReadonlyMap<string, number>): Generator<void, History> {
    const isLost = [...present.keys()].some((key) => Number.isNaN(this.#steady.get(key)));
    const pastCount = this.#firstSlot === undefined || isLost ? 0 : Math.min(this.#slotsCount, this.#lastSlot - this.#firstSlot + 1);
    const columns = nothing.map(() => new Array<number>(pastCount + 1).fill(0));
    for (const [key, backlog] of present) {
      const now = [...(this.#counts.get(key) ?? [0, 0]).map((count) => (1000 * count) / this.#stepMs), backlog];
      const ring = this.#rings.get(key);
      const steady = [0, 0, this.#steady.get(key) ?? 0];
      for (const [field, column] of columns.entries()) {
        for (let index = 0; index < pastCount; index++)
          column[index]! += ring?.values[this.#offset(this.#lastSlot - pastCount + 1 + index) + field] ?? steady[field]!;
        column[pastCount]! += now[field]!;
      }
      yield;
    }
    const [rateIn = [], rateOut = [], backlog = []] = columns;
    return { stepMs: this.#stepMs, rateIn, rateOut, backlog };
  }

  /** Gives a key a ring if its sample differs from its steady past. */
  #open(key: string, [rateIn, rateOut, backlog]: Sample, slot: number): void {
    const before = this.#steady.get(key) ?? 0;
    if (rateIn + rateOut === 0 && backlog === before) return;
    this.#steady.delete(key);
    if (this.#rings.size >= this.#ringsMax) {
      if (rateIn + rateOut + backlog > 0) this.#steady.set(key, Number.NaN);
      return;
    }
    const values = new Float32Array(width * this.#slotsCount);
    for (let at = 2; at < values.length; at += width) values[at] = Number.isNaN(before) ? backlog : before;
    this.#rings.set(key, { values, changedSlot: slot });
  }

  #offset(slot: number): number {
    return width * ((slot + this.#slotsCount) % this.#slotsCount);
  }
}

/** Adds the histories of several brokers, which all end now. */
export function sumOfHistories(histories: readonly [History, ...History[]]): History {
  const length = Math.max(...histories.map(({ backlog }) => backlog.length));
  const sum = (field: 'rateIn' | 'rateOut' | 'backlog'): number[] =>
    Array.from({ length }, (_, index) => {
      const total = histories.reduce((others, history) => others + (history[field].at(index - length) ?? 0), 0);
      return Math.round(total * 1000) / 1000;
    });
  return { stepMs: histories[0].stepMs, rateIn: sum('rateIn'), rateOut: sum('rateOut'), backlog: sum('backlog') };
}
