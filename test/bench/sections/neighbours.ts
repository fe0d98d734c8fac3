import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { pause, temporaryFolder, until } from '../../chaos/processes.ts';
import { driverOf, steadyLatencies } from '../load.ts';
import { passwordLine, workloads } from '../noisy-tenant.ts';
import { figure, median, progress, quantile, type Report, type Run, turnsText } from '../section.ts';
import type { Server } from '../servers.ts';

const rate = 1000;
const prepareMsMax = 240_000;

const daybookColumns = ['Daybook p99, ms', 'Worst turn', 'Longest pause, ms', 'Peak MiB', 'Served', 'Refused'];
const pulsarColumns = ['Pulsar p99, ms', 'Peak MiB', 'Served', 'Refused'];

type Counts = { accepted: number; refused: number }[];
type Figures = Record<'p99Ms' | 'pauseMs' | 'peakMiB' | 'served' | 'refused', number>;

/** The longest since the previous call. NaN on Pulsar, which lacks this metric. */
async function longestPauseMs({ httpUrl }: Server): Promise<number> {
  const found = /^nodejs_eventloop_lag_max_seconds (\S+)/m.exec(await (await fetch(`${httpUrl}/metrics`)).text());
  return Number(found?.[1]) * 1000;
}

async function measure(run: Run, server: Server, names: string[], topic: string): Promise<Figures> {
  const { httpUrl, serviceUrl } = server;
  const program = [process.execPath, fileURLToPath(new URL('../noisy-program.ts', import.meta.url)), JSON.stringify({ httpUrl, serviceUrl, names })];
  const noisy = spawn('nice', ['-n', '19', ...program], { detached: true, stdio: ['ignore', 'inherit', 'inherit', 'ipc'] });
  const exited = once(noisy, 'exit');
  const reported = (): Promise<unknown[]> =>
    Promise.race([
      once(noisy, 'message', { signal: AbortSignal.timeout(prepareMsMax) }),
      exited.then(() => Promise.reject(new Error('the noisy tenant has failed'))),
    ]);
  try {
    await reported();
    let counts: Counts = [];
    const latencies = await steadyLatencies(driverOf(server, topic), rate, async () => {
      await longestPauseMs(server);
      noisy.send('start');
      await pause(run.seconds * 1000);
      noisy.send('report');
      counts = (await reported())[0] as Counts;
    });
    const pauseMs = await longestPauseMs(server);
    const total = (outcome: 'accepted' | 'refused'): number => counts.reduce((sum, each) => sum + each[outcome], 0);
    const p99Ms = quantile(Float64Array.from(latencies).sort(), 0.99);
    return { p99Ms, pauseMs, peakMiB: server.peakMiB(), served: total('accepted'), refused: total('refused') };
  } finally {
    noisy.kill('SIGKILL');
    await exited;
  }
}

/** Each turn has a new server, so that one workload's damage and memory do not show in the next. */
async function turnOn(run: Run, system: 'daybook' | 'pulsar', settings: string[], names: string[]): Promise<Figures> {
  await run.servers();
  const [server] = (await run.serversWith(settings, system)) as [Server];
  // Pulsar reports that it is healthy before it has created this namespace.
  await until('the default namespace', 60_000, async () => (await fetch(`${server.httpUrl}/admin/v2/namespaces/public/default`)).ok);
  if (system === 'pulsar') await steadyLatencies(driverOf(server, 'warm-up'), rate, () => pause(run.javaWarmUpSeconds * 1000));
  return await measure(run, server, names, 'quiet');
}

function daybookCells(turns: readonly Figures[]): string[] {
  const middle = (field: keyof Figures): string => figure(median(turns.map((turn) => turn[field])));
  const highest = (field: keyof Figures): string => figure(Math.max(...turns.map((turn) => turn[field])));
  return [middle('p99Ms'), highest('p99Ms'), highest('pauseMs'), highest('peakMiB'), middle('served'), middle('refused')];
}

export async function neighbours(run: Run): Promise<Report> {
  const folder = temporaryFolder();
  const passwords = join(folder.path, 'passwords');
  writeFileSync(passwords, `${passwordLine}\n`);
  const settings = ['authenticationEnabled=true', 'authorizationEnabled=false', 'anonymousUserRole=guest', `basicAuthConf=${passwords}`];
  const all = Object.keys(workloads);
  const rows: [string, string[]][] = [['Nothing', []], ...all.map((name): [string, string[]] => [name, [name]]), ['All together', all]];
  const hasDaybook = run.systems.includes('daybook');
  const hasPulsar = run.systems.includes('pulsar');
  const table = [['The other tenant runs', ...(hasDaybook ? daybookColumns : []), ...(hasPulsar ? pulsarColumns : [])]];
  for (const [title, names] of rows.filter(([title]) => run.rows.test(title))) {
    const row = [title];
    if (hasDaybook) {
      const turns: Figures[] = [];
      while (turns.length < run.turns) turns.push(await turnOn(run, 'daybook', settings, names));
      row.push(...daybookCells(turns));
    }
    if (hasPulsar) {
      const turn = await turnOn(run, 'pulsar', settings, names).catch(() => undefined);
      row.push(
        ...(turn === undefined ? ['failed', '', '', ''] : [turn.p99Ms, turn.peakMiB, turn.served, turn.refused].map((value) => figure(value))),
      );
    }
    table.push(progress(row));
  }
  await run.servers();
  folder.remove();
  return { caption: `${turnsText(run)} of ${run.seconds} s at ${figure(rate)}/s`, table };
}
