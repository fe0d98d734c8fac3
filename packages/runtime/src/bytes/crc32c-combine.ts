import { polynomial } from './crc32c.ts';

// Polynomials are bit-reflected, as in the CRC's register: bit 31 is the coefficient of x^0.
const one = 1 << 31;
const xToTheEighth = 1 << 23;

const lowBits = 12;
/** The factors that append so many zero bytes, and so many times 4 KiB. 0 means that it has not been computed yet. */
const lowFactors = new Int32Array(1 << lowBits);
const highFactors = new Int32Array(2048);

/** The CRC-32C of two byte ranges joined, from the CRC of each and the length of the second. */
export function crc32cCombine(first: number, second: number, secondBytes: number): number {
  const low = secondBytes & (lowFactors.length - 1);
  const high = secondBytes >>> lowBits;
  let shifted = multiply(first | 0, cachedFactor(lowFactors, low, low));
  if (high > 0) shifted = multiply(shifted, cachedFactor(highFactors, high, secondBytes - low));
  return (shifted ^ second) >>> 0;
}

function cachedFactor(factors: Int32Array, index: number, bytes: number): number {
  if (index >= factors.length) return factorFor(bytes);
  factors[index] ||= factorFor(bytes);
  return factors[index] as number;
}

/** x^(8 * bytes), by squaring. */
function factorFor(bytes: number): number {
  let factor = one;
  for (let rest = bytes, square = xToTheEighth; rest > 0; rest >>>= 1, square = multiply(square, square)) {
    if (rest & 1) factor = multiply(factor, square);
  }
  return factor;
}

/** Modulo the CRC's polynomial. */
function multiply(a: number, b: number): number {
  let product = 0;
  for (let rest = a, term = b; rest !== 0; rest <<= 1) {
    product ^= term & (rest >> 31);
    term = (term >>> 1) ^ (polynomial & -(term & 1));
  }
  return product;
}
