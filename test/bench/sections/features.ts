// Times each feature through each interface that offers it, at a small and a tenfold size: features/workloads.ts.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { compile } from '../../cluster/java.ts';
import { latestPulsarHome } from '../../cluster/pulsar-home.ts';
import { each, type Interface, interfaces, type Operations } from '../features/interfaces.ts';
import { type Product, preciseCpuMs, type Shape, Site, turnMaxMs } from '../features/site.ts';
import { type Turn, type Workload, workloads } from '../features/workloads.ts';
import { javaSources } from '../kafka.ts';
import { ratioTitle } from '../page.ts';
import { stopper, tethered } from '../processes.ts';
import { figure, progress, type Report, type Run } from '../section.ts';
import { TurnWorker } from '../turn-worker.ts';

/** Per item. The client's CPU leaves out Java's. */
type Cost = Readonly<Record<'serverUs' | 'clientUs' | 'elapsedUs', number>>;
type Row = { workload: Workload; via: Interface } & Partial<Record<Product, { small: Cost; large: Cost } | 'failed'>>;

let turnsCount = 0;

/** Of the commands that have ended. */
function commandsCpuMs(): number {
  const [userTicks, systemTicks] = readFileSync('/proc/self/stat', 'utf8')
    .replace(/^.*\) /, '')
    .split(' ')
    .slice(13);
  return (Number(userTicks) + Number(systemTicks)) * 10;
}

async function measure(site: Site, { workload, via }: Row, count: number): Promise<Cost> {
  const counters = (): Cost => {
    const { user, system } = process.cpuUsage();
    const commandsUs = commandsCpuMs() * 1000;
    const serverUs = preciseCpuMs(site.services.flatMap((service) => service.pids())) * 1000 + (workload.isCommandCounted ? commandsUs : 0);
    return { serverUs, clientUs: user + system + commandsUs, elapsedUs: performance.now() * 1000 };
  };
  let cost: Cost | undefined;
  const timed: Turn['timed'] = async (work) => {
    const before = counters();
    const result = await work();
    const after = counters();
    const perItem = (field: keyof Cost): number => (after[field] - before[field]) / count;
    cost = { serverUs: perItem('serverUs'), clientUs: perItem('clientUs'), elapsedUs: perItem('elapsedUs') };
    return result;
  };
  if (workload.shape !== undefined) {
    const topics = await site.admin<string[]>('GET', 'persistent/public/default');
    await each(topics.length, 20, (index) => site.admin('DELETE', `${topics[index]?.replace(':/', '')}?force=true`));
  }
  let timer: NodeJS.Timeout | undefined;
  const late = new Promise((_, reject) => (timer = setTimeout(reject, turnMaxMs, new Error(`the turn took over ${turnMaxMs} ms`))));
  const turn = { site, via, api: interfaces[via](site) as Operations, topic: `feature-${turnsCount++}`, count, timed };
  await Promise.race([workload.run(turn), late]).finally(() => clearTimeout(timer));
  return cost as Cost;
}

/** A failed row is marked, and fails the command at its end. */
async function measureOn(run: Run, product: Product, shape: Shape, rows: readonly Row[]): Promise<void> {
  let worker: TurnWorker | undefined;
  const stopJava = stopper(async () => worker?.kill9());
  const startJava = (): TurnWorker => {
    const classPath = compile(join(latestPulsarHome(), 'lib/*'), [join(javaSources, 'Features.java')]);
    return new TurnWorker(...tethered('java', ['-Xmx1g', '-XX:+UseSerialGC', '-XX:TieredStopAtLevel=1', '-cp', classPath, 'Features']));
  };
  const site = new Site(run, product, () => (worker ??= startJava()));
  try {
    await site.add(shape);
    for (const row of rows) {
      const label = [`${row.workload.name}, ${row.via}`, site.main.name];
      const count = 2 * Math.ceil((row.workload.count * run.scale) / 20);
      try {
        if (row.workload.hasPeer) await site.addPeer();
        // The warm-up has the tenfold size, except where it would mostly start JVMs. The workloads on a cluster mostly wait, and have none.
        const warmUpCount = row.via === 'CLI' && product === 'pulsar' ? count : 10 * count;
        if (shape !== 'cluster') await run.warmUps.warm(site.main, async () => (await measure(site, row, warmUpCount)).serverUs);
        const small = await measure(site, row, count);
        const large = await measure(site, row, 10 * count);
        const both = (field: keyof Cost): string => `${figure(small[field])} and ${figure(large[field])}`;
        row[product] = { small, large };
        progress([
          ...label,
          `${count} and ${10 * count} items`,
          `µs each: server ${both('serverUs')}`,
          `client ${both('clientUs')}`,
          `elapsed ${both('elapsedUs')}`,
        ]);
      } catch (error) {
        progress([...label, String((error as Error).stack)]);
        row[product] = 'failed';
        process.exitCode = 1;
        await worker?.kill9();
        worker = undefined;
      }
    }
  } finally {
    await Promise.all([stopJava(), site.files.stop()]);
  }
}

function cellsOf({ workload, via, daybook, pulsar }: Row, isFirst: boolean): string[] {
  const name = [isFirst ? workload.name : '', via];
  if (typeof daybook !== 'object')
    return [...name, daybook ?? '', '', typeof pulsar === 'object' ? `Pulsar: ${figure(pulsar.large.serverUs, 2)} µs` : (pulsar ?? '')];
  const { serverUs } = daybook.large;
  const ratio = typeof pulsar === 'object' ? (serverUs / pulsar.large.serverUs).toFixed(2) : (pulsar ?? '');
  return [...name, figure(serverUs, 2), (serverUs / daybook.small.serverUs).toFixed(1), ratio];
}

/** A growth of 1 means that an item costs the same at both sizes. */
export async function features(run: Run): Promise<Report> {
  await run.servers();
  const rows = workloads.flatMap((workload) =>
    workload.daybook.flatMap((via): Row[] => (run.rows.test(`${workload.name}, ${via}`) ? [{ workload, via }] : [])),
  );
  for (const product of (['daybook', 'pulsar'] as const).filter((name) => run.systems.includes(name))) {
    for (const shape of ['shared', 'empty', 'cluster'] as const) {
      const chosen = rows.filter(({ workload, via }) => (workload.shape ?? 'shared') === shape && workload[product]?.includes(via));
      if (chosen.length > 0) await measureOn(run, product, shape, chosen);
    }
  }
  const shown = rows.filter(({ daybook, pulsar }) => daybook ?? pulsar);
  const table = shown.map((row, index) => cellsOf(row, row.workload !== shown[index - 1]?.workload));
  const caption = `One turn at each size ${run.warmUps.text}${run.scale === 1 ? '' : `, scale ${run.scale}`}`;
  return { caption, table: [['Feature', 'Interface', 'Server µs each', 'Growth', ratioTitle], ...table] };
}
