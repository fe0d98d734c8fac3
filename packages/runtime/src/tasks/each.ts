/** Runs `task` for each item, at most `atOnceMax` of them at a time. After an error none is begun any more; it rejects with the first one once all have ended. */
export async function forEachOf<T>(items: Iterable<T>, atOnceMax: number, task: (item: T) => Promise<void>): Promise<void> {
  const next = items[Symbol.iterator]();
  let failure: { error: unknown } | undefined;
  const worker = async () => {
    for (let item = next.next(); !item.done && failure === undefined; item = next.next()) {
      try {
        await task(item.value);
      } catch (error) {
        failure ??= { error };
      }
    }
  };
  await Promise.all(Array.from({ length: atOnceMax }, worker));
  if (failure !== undefined) throw failure.error;
}

/** Groups the items, so that the caller can work on each group concurrently. No group is empty. */
export async function* inGroupsOf<T>(items: AsyncIterable<T>, countMax: number): AsyncGenerator<T[]> {
  let group: T[] = [];
  for await (const item of items) {
    if (group.push(item) < countMax) continue;
    yield group;
    group = [];
  }
  if (group.length > 0) yield group;
}
