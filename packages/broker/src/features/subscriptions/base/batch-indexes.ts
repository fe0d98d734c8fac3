/** Tracking more messages one by one would hold the event loop. Those of a larger batch are redelivered together, as in Pulsar. */
export const splitMessagesMax = 10_000;

/** The indexes of a batch without the given ones, ascending. */
export function indexesExcept(size: number, indexes: readonly number[]): number[] {
  const isExcluded = new Uint8Array(size);
  for (const index of indexes) isExcluded[index] = 1;
  const others: number[] = [];
  for (let index = 0; index < size; index++) if (isExcluded[index] === 0) others.push(index);
  return others;
}
