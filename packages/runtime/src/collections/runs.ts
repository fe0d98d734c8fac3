/** The integers from `first` to `last`, inclusive. */
export interface Run {
  readonly first: number;
  readonly last: number;
}

/** The union of runs in any order, as ascending runs with gaps between them. */
export function mergeRuns(runs: readonly Run[]): Run[] {
  const merged: { first: number; last: number }[] = [];
  for (const { first, last } of runs.toSorted((a, b) => a.first - b.first)) {
    const previous = merged.at(-1);
    if (previous !== undefined && first <= previous.last + 1) previous.last = Math.max(previous.last, last);
    else merged.push({ first, last });
  }
  return merged;
}

/** Both lists must be ascending and free of overlaps. */
export function subtractRuns(runs: readonly Run[], removed: readonly Run[]): Run[] {
  const left: Run[] = [];
  let index = 0;
  let next = Number.NEGATIVE_INFINITY;
  for (const { first, last } of runs) {
    next = Math.max(next, first);
    for (let gap = removed[index]; gap !== undefined && gap.first <= last; gap = removed[++index]) {
      if (next < gap.first) left.push({ first: next, last: gap.first - 1 });
      next = Math.max(next, gap.last + 1);
    }
    if (next <= last) left.push({ first: next, last });
  }
  return left;
}
