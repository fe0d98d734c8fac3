const outdated = new WeakSet<object>();

/** A copy of a cached record, marked because its current version could not be read. */
export function asOutdated<T extends object>(record: T): T {
  const copy = { ...record };
  outdated.add(copy);
  return copy;
}

export function isOutdated(record: object | undefined): boolean {
  return record !== undefined && outdated.has(record);
}
