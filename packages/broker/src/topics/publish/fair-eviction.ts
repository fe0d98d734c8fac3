export interface Holding {
  readonly name: string;
  readonly owner: string;
  readonly weight: number;
}

/**
 * The names to evict so that the rest weighs at most `weightMax`. Only owners that hold more than an equal share lose any,
 * each in the order given.
 */
export function evictFairly(holdings: readonly Holding[], weightMax: number): string[] {
  const weights = new Map<string, number>();
  let total = 0;
  for (const { owner, weight } of holdings) {
    weights.set(owner, (weights.get(owner) ?? 0) + weight);
    total += weight;
  }
  const share = equalShare([...weights.values()], weightMax);
  const evicted: string[] = [];
  for (const { name, owner, weight } of holdings) {
    if (total <= weightMax) break;
    const held = weights.get(owner) as number;
    if (held <= share) continue;
    weights.set(owner, held - weight);
    total -= weight;
    evicted.push(name);
  }
  return evicted;
}

/** The room that small owners leave unused is divided among the others. */
function equalShare(weights: number[], weightMax: number): number {
  let left = weightMax;
  for (const [index, weight] of weights.sort((a, b) => a - b).entries()) {
    const share = left / (weights.length - index);
    if (weight > share) return share;
    left -= weight;
  }
  return Number.POSITIVE_INFINITY;
}
