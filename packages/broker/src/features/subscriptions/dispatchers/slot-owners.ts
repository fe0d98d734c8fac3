import { mixed, murmur3 } from '@daybook/proto';
import type { KeyRange } from '../../../common/contract/topic.ts';

export const slotsCount = 65_536;
/** Smaller groups search on every lookup, which saves the 256 KiB table. */
const tableMembersMin = 32;

interface Member {
  readonly consumerName: string;
  readonly keyRanges: readonly KeyRange[] | undefined;
}

/**
 * Assigns key slots to consumers: by their key ranges, or by rendezvous hashing if they have none. When one joins or leaves,
 * only its own slots move.
 */
export class SlotOwners<M extends Member> {
  #members: readonly M[] = [];
  /** Parallel to the members. A seed comes from the name, so a consumer that reconnects gets its slots back. */
  readonly #seeds: number[] = [];
  readonly #usedSeeds = new Set<number>();
  /** By slot: the owner's index plus 2, so that 1 means no owner and 0 not searched yet. */
  #table: Uint32Array | undefined;

  /** A snapshot, in the order of joining. */
  get members(): readonly M[] {
    return this.#members;
  }

  add(member: M): void {
    let seed = murmur3(Buffer.from(member.consumerName)) | 0;
    // Consumers may share a name.
    while (this.#usedSeeds.has(seed)) seed = (seed + 1) | 0;
    this.#usedSeeds.add(seed);
    this.#seeds.push(seed);
    this.#members = this.#members.concat(member);
    this.#table = undefined;
  }

  remove(member: M): boolean {
    const index = this.#members.indexOf(member);
    if (index < 0) return false;
    this.#usedSeeds.delete(this.#seeds.splice(index, 1)[0] as number);
    this.#members = this.#members.toSpliced(index, 1);
    this.#table = undefined;
    return true;
  }

  ownerOf(slot: number): M | undefined {
    if (this.#members.length < tableMembersMin) return this.#members[this.#search(slot)];
    this.#table ??= new Uint32Array(slotsCount);
    this.#table[slot] ||= this.#search(slot) + 2;
    return this.#members[this.#table[slot] - 2];
  }

  #search(slot: number): number {
    if (this.#members[0]?.keyRanges !== undefined) return this.#members.findIndex(({ keyRanges }) => coversSlot(keyRanges, slot));
    const seeds = this.#seeds;
    const hash = Math.imul(slot, 0x9e37_79b1);
    let winner = -1;
    let highest = -1;
    for (let index = 0; index < seeds.length; index++) {
      const score = mixed(hash ^ (seeds[index] as number));
      if (score <= highest) continue;
      highest = score;
      winner = index;
    }
    return winner;
  }
}

export function coversSlot(ranges: readonly KeyRange[] | undefined, slot: number): boolean {
  return ranges?.some(({ first, last }) => slot >= first && slot <= last) === true;
}
