import { javaStringHash, murmur3 } from '@daybook/proto';

const partitionsMax = 10_000;
/** One key fits many counts by chance, so no larger topic is created on such evidence. */
const guessedMax = 64;

/** Infers from keys and their partitions how many partitions their topic had, which a filtered export no longer says. */
export class KeyPlacement {
  /** For each hashing scheme, the greatest common divisor of all `hash - partition`: exactly its divisors fit. */
  #divisors = { java: 0, murmur: 0 };
  #needed = 1;

  add(key: string, partition: number): void {
    const { java, murmur } = this.#divisors;
    this.#divisors = { java: gcd(java, javaStringHash(key) - partition), murmur: gcd(murmur, murmur3(Buffer.from(key)) - partition) };
    this.#needed = Math.max(this.#needed, partition + 1);
  }

  /** Whether the default hashing scheme can have placed all keys. */
  get isByDefaultHash(): boolean {
    return this.#smallest(this.#divisors.java, this.#needed, partitionsMax) !== undefined;
  }

  /** Whether producers send each key to the partition that it has in the file. */
  fits(partitions: number): boolean {
    return partitions >= this.#needed && this.#divisor % partitions === 0;
  }

  /** The smallest count from `min` on that {@link fits}, or else `min`. */
  countFrom(min: number): number {
    return min === 0 ? 0 : (this.#smallest(this.#divisor, min, guessedMax) ?? min);
  }

  get #divisor(): number {
    return this.isByDefaultHash ? this.#divisors.java : this.#divisors.murmur;
  }

  #smallest(divisor: number, min: number, max: number): number | undefined {
    for (let count = min; count <= max; count++) if (divisor % count === 0) return count;
    return undefined;
  }
}

function gcd(a: number, b: number): number {
  return b === 0 ? Math.abs(a) : gcd(b, a % b);
}
