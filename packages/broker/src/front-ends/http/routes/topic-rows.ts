/** What a row says of a topic. `msgBacklog` is the sum over its subscriptions. */
export const columns = [
  'topic',
  'broker',
  'msgRateIn',
  'msgThroughputIn',
  'msgRateOut',
  'msgThroughputOut',
  'msgBacklog',
  'storageSize',
  'producers',
  'subscriptions',
  'consumers',
  'deadLetters',
] as const;
/** For a topic that is not loaded, unknown values are null or missing. */
export type Row = readonly [topic: string, ...rest: Cell[]];
type Cell = string | number | null;

/** Clients and subscriptions attach to every partition, so their counts are not summed. */
const sharedColumns: readonly (string | undefined)[] = ['producers', 'subscriptions', 'consumers'];

/** One row per partitioned topic in place of its partitions. `broker` then lists the owners, comma-separated. */
export function mergePartitions(rows: readonly Row[]): Row[] {
  const merged = new Map<string, Cell[]>();
  for (const [full, ...values] of rows) {
    const name = full.replace(/-partition-\d+$/, '');
    const totals = merged.get(name) ?? [];
    merged.set(name, totals);
    for (const [index, value] of values.entries()) totals[index] = combine(columns[index + 1], totals[index], value);
  }
  return Array.from(merged, ([name, totals]) => [name, ...totals]);
}

function combine(column: string | undefined, total: Cell | undefined, value: Cell): Cell {
  if (total === undefined || total === null || value === null) return total ?? value;
  if (typeof value === 'string') return [...new Set([...String(total).split(','), value])].join(',');
  return sharedColumns.includes(column) ? Math.max(Number(total), value) : Math.round((Number(total) + value) * 100) / 100;
}
