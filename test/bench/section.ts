import type { Throughput } from './load.ts';
import { writeOutDirtyPages } from './page-cache.ts';
import type { Server } from './servers.ts';
import type { WarmUps } from './warm-up.ts';

/** Those that {@link Run.servers} starts. */
export type ServerSystem = 'daybook' | 'cluster' | 'pulsar' | 'nats' | 'nats-unsynced' | 'bare' | 'bare-synced' | 'bare-cluster' | 'baseline';
export type System = ServerSystem | 'kafka' | 'kafka-unsynced';

/** The flags of `npm run bench`, and its servers. */
export interface Run {
  readonly turns: number;
  readonly seconds: number;
  readonly warmUps: WarmUps;
  readonly scale: number;
  readonly usersCount: number;
  readonly burstSeconds: number;
  readonly tailSeconds: number;
  readonly rate: number;
  readonly backlogMegabytes: number;
  readonly rows: RegExp;
  readonly systems: readonly System[];
  readonly settings: Readonly<Record<'daybook' | 'pulsar', readonly string[]>>;
  /** Starts those of the systems that the flags select, unless they are running, and stops all others. */
  servers(...systems: ServerSystem[]): Promise<Server[]>;
  /** Starts one more server, which the caller stops. Undefined unless the flags select the system. */
  start(system: ServerSystem, settings: readonly string[]): Promise<Server | undefined>;
  /** Like {@link servers}, with `KEY=VALUE` settings for standalone Daybook and Pulsar. */
  serversWith(settings: readonly string[], ...systems: ServerSystem[]): Promise<Server[]>;
}

export interface Turn extends Run {
  readonly server: Server;
  /** A new name. */
  readonly topic: string;
}

export interface Report {
  /** The sizes that were used. */
  readonly caption: string;
  /** The first row is the header. */
  readonly table: readonly (readonly string[])[];
}

let topicsCount = 0;

export function newTopic(): string {
  return `bench-${topicsCount++}`;
}

/** Measures the servers in alternating turns. Returns the results of each server. */
export async function alternate<T>(run: Run, servers: readonly Server[], measure: (turn: Turn) => Promise<T>): Promise<T[][]> {
  const results: T[][] = servers.map(() => []);
  for (let turn = 0; turn < run.turns; turn++) {
    for (const [index, server] of servers.entries()) {
      await writeOutDirtyPages();
      results[index]?.push(await measure({ ...run, server, topic: newTopic() }));
    }
  }
  return results;
}

/** Resolves to undefined on a server that it does not apply to. */
export type Workload = (turn: Turn) => Promise<Throughput | undefined>;

/** One turn's result. */
export interface Sample {
  readonly value: number;
  /** Of the server, per message. */
  readonly cpuUs: number;
}

/** A workload's rows, with a column per system: the median, its spread and the CPU. A row of medians names its `field`. */
export function figureRows(name: string, unit: string, columns: readonly (readonly Sample[])[]): { cells: string[]; field?: keyof Sample }[] {
  const cells = (field: keyof Sample, format: (values: number[]) => string): string[] =>
    columns.map((turns) => (turns.length === 0 ? '' : format(turns.map((sample) => sample[field]))));
  return [
    { cells: [name, unit, ...cells('value', (values) => figure(median(values)))], field: 'value' },
    ...(columns.some((turns) => turns.length > 1) ? [{ cells: ['', 'Spread', ...cells('value', spread)] }] : []),
    { cells: ['', 'Server µs each', ...cells('cpuUs', (values) => figure(median(values), 2))], field: 'cpuUs' },
  ];
}

export async function compareThroughput(run: Run, servers: readonly Server[], workloads: Record<string, Workload>): Promise<Report> {
  const table = [['Workload', 'Figure', ...servers.map(({ name }) => name)]];
  for (const [name, workload] of Object.entries(workloads)) {
    if (!run.rows.test(name)) continue;
    for (const server of servers) {
      await run.warmUps.warm(server, async (seconds) => (await workload({ ...run, server, seconds, topic: newTopic() }))?.cpuUs);
    }
    const columns = (await alternate(run, servers, workload)).map((turns) =>
      turns.flatMap((result) => (result === undefined ? [] : { value: result.rate, cpuUs: result.cpuUs })),
    );
    for (const { cells } of figureRows(name, 'Messages/s', columns)) table.push(progress(cells));
  }
  return { caption: `${turnsText(run)} of ${run.seconds} s ${run.warmUps.text}${run.scale === 1 ? '' : `, scale ${run.scale}`}`, table };
}

export function progress(row: string[]): string[] {
  console.error(row.join(' | '));
  return row;
}

export function turnsText({ turns }: Run): string {
  return turns === 1 ? 'One turn' : `${turns} turns`;
}

export function median(values: readonly number[]): number {
  const sorted = Float64Array.from(values).sort();
  return ((sorted[(sorted.length - 1) >> 1] as number) + (sorted[sorted.length >> 1] as number)) / 2;
}

/** The range as a share of the median. Empty for a single value. */
export function spread(values: readonly number[]): string {
  return values.length < 2 ? '' : `${Math.round((100 * (Math.max(...values) - Math.min(...values))) / median(values))}%`;
}

export function quantile(sorted: Float64Array, share: number): number {
  return sorted[Math.max(0, Math.ceil(sorted.length * share) - 1)] as number;
}

export function figure(value: number, digits = 3): string {
  return value.toLocaleString('en', { maximumSignificantDigits: digits });
}
