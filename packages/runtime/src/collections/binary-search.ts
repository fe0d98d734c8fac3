/** The first index in [low, high) for which `isBefore` is false, or `high`. `isBefore` must hold for a prefix of the range. */
export function partitionPoint(low: number, high: number, isBefore: (index: number) => boolean): number {
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (isBefore(middle)) low = middle + 1;
    else high = middle;
  }
  return low;
}

/** {@link partitionPoint} for probes that need a read. Its indexes may exceed 32 bits. */
export async function partitionPointAsync(low: number, high: number, isBefore: (index: number) => Promise<boolean>): Promise<number> {
  while (low < high) {
    const middle = Math.floor((low + high) / 2);
    if (await isBefore(middle)) low = middle + 1;
    else high = middle;
  }
  return low;
}
