// One warm Java client (java/Load.java) drives all systems of a topology in alternating turns.

import { statfsSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { freePort } from '@daybook/runtime/testing';
import { compile } from '../../cluster/java.ts';
import { pause, until } from '../../cluster/processes.ts';
import { latestPulsarHome } from '../../cluster/pulsar-home.ts';
import { javaSources, kafkaClassPath, startKafka } from '../kafka.ts';
import { untilQuiet } from '../machine.ts';
import { ratioTitle } from '../page.ts';
import { writeOutDirtyPages } from '../page-cache.ts';
import { dataFolder, respondsOk, type Service, tethered } from '../processes.ts';
import { productionIn } from '../production.ts';
import { startPulsarCluster } from '../pulsar-cluster.ts';
import { figure, figureRows, median, progress, type Report, type Run, type Sample, turnsText } from '../section.ts';
import { startBarePulsar, startCluster, startDaybook, startPulsar } from '../servers.ts';
import { TurnWorker } from '../turn-worker.ts';

type Topology = 'standalone' | 'cluster' | 'production';

/** The columns. */
const titles = { daybook: 'Daybook', pulsar: 'Pulsar', kafka: 'Kafka, flush', 'kafka-unsynced': 'Kafka, no flush', 'bare-synced': 'Bare' } as const;
type JavaSystem = keyof typeof titles;
export const javaSystems = Object.keys(titles) as JavaSystem[];

/** Frees the disk space of deleted topics during the next workload's warm-up. */
const reclaim = ['gcWaitTime=5000'];
/** Bookies become read-only when 5% of the disk is left, and a turn can write several GB. */
const reserve = { share: 0.05, bytes: 8e9 };
const backlogPerSecond = 50_000;
const pacedRates = { unbatched: 2000, batched: 80_000 };

type Words = readonly (string | number)[];

interface Contender {
  readonly system: JavaSystem;
  readonly service: Service;
  /** Only a paced turn has `p99Ms`. */
  ask(...words: Words): Promise<{ count: number; ms: number; p99Ms?: number }>;
}

interface Workload {
  readonly name: string;
  readonly unit: string;
  readonly topics: number;
  readonly isBatched: boolean;
  readonly hasConsumer?: true;
  /** Prepares a turn, and returns the client's command for it. */
  command(contender: Contender, seconds: number): Promise<Words> | Words;
}

async function measure({ service, ask }: Contender, words: Words): Promise<Sample> {
  const cpuMs = service.cpuMs();
  const { count, ms, p99Ms } = await ask(...words);
  return { value: p99Ms ?? (count * 1000) / ms, cpuUs: ((service.cpuMs() - cpuMs) * 1000) / count };
}

/** `inFlight` is per topic. */
function publishing(name: string, { bytes = 1024, inFlight = 1, topics = 1, isBatched = false }): Workload {
  return { name, unit: 'Messages/s', topics, isBatched, command: (_, seconds) => ['publish', bytes, inFlight, seconds, Number.MAX_SAFE_INTEGER] };
}

function paced(name: string, rate: number, isBatched: boolean): Workload {
  return { name, unit: 'p99, ms', topics: 1, isBatched, command: (_, seconds) => ['pace', 1024, rate, seconds] };
}

/** In this order: the latency is that of a server that has just been busy. */
const javaWorkloads: readonly Workload[] = [
  publishing('Unbatched 1 KiB', { inFlight: 1000 }),
  publishing('100 topics, one in flight each', { topics: 100 }),
  publishing('Batched 100 B', { bytes: 100, inFlight: 20_000, isBatched: true }),
  publishing('Batched 1 KiB', { inFlight: 10_000, isBatched: true }),
  {
    name: 'Consume 1 KiB',
    unit: 'Messages/s',
    topics: 1,
    isBatched: true,
    hasConsumer: true,
    async command(contender, seconds) {
      const { count } = await contender.ask('publish', 1024, 10_000, 600, Math.ceil(backlogPerSecond * seconds));
      return ['consume', count];
    },
  },
  paced(`Publish at ${figure(pacedRates.unbatched)}/s`, pacedRates.unbatched, false),
  paced(`Batched at ${figure(pacedRates.batched)}/s`, pacedRates.batched, true),
];
const withBookieTls = publishing('Batched 1 KiB, TLS to the bookies', { inFlight: 10_000, isBatched: true });

function hasRoom(): boolean {
  const { bavail, blocks, frsize } = statfsSync(tmpdir());
  return (bavail - blocks * reserve.share) * frsize > reserve.bytes;
}

/** Returns the turns of each contender. Topics are deleted at the end, and in between if the disk runs short. */
async function compare(run: Run, contenders: readonly Contender[], workload: Workload): Promise<Map<Contender, Sample[]>> {
  const open = async (): Promise<void> => {
    await until(`${reserve.bytes / 1e9} GB more than ${reserve.share * 100}% of the disk of ${tmpdir()} are free`, 180_000, hasRoom);
    for (const { ask } of contenders) {
      await ask('open', workload.topics, String(workload.isBatched));
      if (workload.hasConsumer) await ask('subscribe');
    }
  };
  const clear = async (): Promise<void> => {
    for (const { ask } of contenders) await ask('clear');
  };
  const prepare = async (contender: Contender, seconds: number): Promise<Words> => {
    if (!hasRoom()) {
      console.error('the disk is nearly full: deleting the topics');
      await clear().then(open);
    }
    return workload.command(contender, seconds);
  };
  const samples = new Map(contenders.map((contender) => [contender, [] as Sample[]]));
  await open();
  // Daybook comes last, because V8 compiles again after a long idle period.
  for (const contender of contenders.toReversed()) {
    const costs = await run.warmUps.warm(contender.service, async (seconds) => (await measure(contender, await prepare(contender, seconds))).cpuUs);
    progress([workload.name, `Warm-up of ${titles[contender.system]}, µs each`, costs.map((cost) => figure(cost)).join(' ')]);
  }
  for (let round = 0; round < run.turns; round++) {
    for (const contender of round % 2 === 0 ? contenders : contenders.toReversed()) {
      const words = await prepare(contender, run.seconds);
      await writeOutDirtyPages();
      await untilQuiet();
      samples.get(contender)?.push(await measure(contender, words));
    }
  }
  await clear();
  return samples;
}

async function start(run: Run, system: JavaSystem, topology: Topology): Promise<Service> {
  const isCluster = topology !== 'standalone';
  if (system === 'bare-synced') return startBarePulsar(isCluster ? 'cluster' : topology);
  if (system === 'daybook') {
    const settings = [...reclaim, ...run.settings.daybook];
    return isCluster ? startCluster(1, settings) : startDaybook(settings);
  }
  if (system !== 'pulsar') return startKafka(isCluster ? 3 : 1);
  // By default, each bookie keeps 10 GiB of journals that it no longer needs.
  const settings = [...reclaim, 'journalMaxBackups=0', ...run.settings.pulsar];
  const pulsar = await (isCluster ? startPulsarCluster(settings) : startPulsar(settings, latestPulsarHome()));
  await until("Pulsar's default namespace", 60_000, () => pause(100).then(() => respondsOk(`${pulsar.httpUrl}/admin/v2/namespaces/public/default`)));
  return pulsar;
}

async function startForProduction(run: Run, system: 'daybook' | 'pulsar', settings: readonly string[]): Promise<Service> {
  const port = await freePort();
  const own = [...settings, `brokerServicePortTls=${port}`, ...run.settings[system]];
  const service = await start({ ...run, settings: { ...run.settings, [system]: own } }, system, 'production');
  return { ...service, serviceUrl: `pulsar+ssl://127.0.0.1:${port}` };
}

/** Inserts Daybook's ratio to Pulsar after their columns. */
function withRatio(row: readonly string[], ratio: string): string[] {
  return row.toSpliced(4, 0, ratio);
}

async function tableOf(run: Run, contenders: readonly Contender[], workloads: readonly Workload[]): Promise<string[][]> {
  const hasRatio = contenders[1]?.system === 'pulsar';
  const table: string[][] = [];
  const add = (row: string[], ratio: string): number => table.push(progress(hasRatio ? withRatio(row, ratio) : row));
  const ratioOf = ([ours = 0, theirs = 0]: readonly number[]): string => (theirs > 0 ? (ours / theirs).toFixed(2) : '');
  add(['Workload', 'Figure', ...contenders.map(({ system }) => titles[system])], ratioTitle);
  for (const workload of workloads) {
    const samples = await compare(run, contenders, workload);
    const columns = contenders.map((contender) => samples.get(contender) ?? []);
    for (const { cells, field } of figureRows(workload.name, workload.unit, columns))
      add(cells, field === undefined ? '' : ratioOf(columns.map((turns) => median(turns.map((sample) => sample[field])))));
  }
  const peaks = contenders.map(({ service }) => service.peakMiB());
  add(['Peak memory', 'MiB', ...peaks.map((peak) => figure(peak))], ratioOf(peaks));
  return table;
}

export async function java(run: Run, topology: Topology): Promise<Report> {
  await run.servers();
  const chosen = javaWorkloads.filter(({ name }) => run.rows.test(name));
  const hasTlsRow = topology === 'production' && run.rows.test(withBookieTls.name);
  const table = chosen.length > 0 || !hasTlsRow ? await onNewServers(run, topology, chosen) : [];
  const encrypted = hasTlsRow ? await onNewServers(run, topology, [withBookieTls]) : [];
  const caption = `${turnsText(run)} of ${run.seconds} s ${run.warmUps.text}`;
  // The peak memory is that of the first servers.
  return { caption, table: table.length === 0 ? encrypted : table.toSpliced(-1, 0, ...encrypted.slice(1, -1)) };
}

async function onNewServers(run: Run, topology: Topology, workloads: readonly Workload[]): Promise<string[][]> {
  let client: TurnWorker | undefined;
  const secrets = dataFolder(async () => client?.kill9());
  const contenders: Contender[] = [];
  try {
    const kafkaClient = kafkaClassPath()
      .split(':')
      .filter((jar) => jar.includes('kafka-clients'));
    const sources = ['Load', 'Target', 'PulsarTarget', 'KafkaTarget'].map((name) => join(javaSources, `${name}.java`));
    const classPath = compile([join(latestPulsarHome(), 'lib/*'), ...kafkaClient].join(':'), sources);
    const worker = new TurnWorker(...tethered('java', ['-Xmx2g', '-XX:+UseParallelGC', '-cp', classPath, 'Load']));
    client = worker;
    const production = topology === 'production' ? productionIn(secrets.path) : undefined;
    for (const system of javaSystems.filter((name) => run.systems.includes(name))) {
      const isPaired = system === 'daybook' || system === 'pulsar';
      if (production !== undefined && !isPaired) continue;
      const isKafka = system.startsWith('kafka');
      // The flush is a setting of the topic.
      const shared = isKafka ? contenders.find((other) => other.system === 'kafka') : undefined;
      const settings = production &&
        isPaired && [...production.settings[system], ...(workloads.includes(withBookieTls) ? production.bookieTls[system] : [])];
      const service = shared?.service ?? (await (settings && isPaired ? startForProduction(run, system, settings) : start(run, system, topology)));
      const ask: Contender['ask'] = (...words) =>
        worker.ask([system, ...words].join(' ')).catch((cause: unknown) => {
          throw new Error(`${titles[system]} failed at "${words.join(' ')}"`, { cause });
        }) as ReturnType<Contender['ask']>;
      contenders.push({ system, service, ask });
      const credentials = production === undefined ? [] : [production.certificate, production.token];
      await (isKafka
        ? ask('kafka', service.serviceUrl, String(system === 'kafka'))
        : ask('pulsar', service.serviceUrl, service.httpUrl, ...credentials));
    }
    return await tableOf(run, contenders, workloads);
  } finally {
    await secrets.stop();
    await Promise.all(contenders.map(({ service }) => service.stop()));
  }
}
