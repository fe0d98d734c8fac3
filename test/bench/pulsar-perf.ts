// node test/dist/bench/pulsar-perf.js [--only NAME,...] [--turns N] [--seconds N] [--alone] [--pulsar KEY=VALUE]
// Runs Pulsar's own load generator against both servers in alternating turns. Needs Java and Maven.
import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { ChildProgram, pause, until } from '../chaos/processes.js';
import { pulsarHome, type Server, startDaybook, startPulsar } from './servers.js';

const { values } = parseArgs({
  options: {
    only: { type: 'string' },
    turns: { type: 'string', default: '3' },
    seconds: { type: 'string', default: '8' },
    alone: { type: 'boolean' },
    pulsar: { type: 'string', multiple: true, default: [] },
  },
});
/** Of the warm-up, and of the measurement after it. */
const phaseMs = Number(values.seconds) * 1000;
const unthrottled = ['-r', '10000000'];

interface Result {
  readonly rate: number;
  readonly cpuUs: number;
}

async function admin(server: Server, method: string, path: string): Promise<Response> {
  return await fetch(`${server.httpUrl}/admin/v2/persistent/public/default/${path}`, { method, signal: AbortSignal.timeout(60_000) });
}

async function counter(server: Server, topic: string, name: string): Promise<number> {
  return ((await (await admin(server, 'GET', `${topic}/stats`)).json()) as Record<string, number>)[name] ?? 0;
}

function perf({ serviceUrl }: Server, words: readonly string[]): ChildProgram {
  return new ChildProgram('env', ['PULSAR_MEM=-Xmx1g -XX:MaxDirectMemorySize=1g', join(pulsarHome(), 'bin/pulsar-perf'), ...words, '-u', serviceUrl]);
}

/** Reads the rate from the server's own counter, after a warm-up. A finite workload of `total` is measured from 30 % to 90 % at the latest. */
async function measure(server: Server, words: readonly string[], count: () => Promise<number>, total = Number.POSITIVE_INFINITY): Promise<Result> {
  const load = perf(server, words);
  const sampleAt = async (waitMs: number, countMax: number): Promise<{ count: number; ms: number; cpuMs: number }> => {
    const endMs = performance.now() + waitMs;
    while (performance.now() < endMs && (await count()) < countMax && load.isRunning) await pause(countMax < total ? 250 : 1000);
    if (!load.isRunning) throw new Error(`pulsar-perf has exited:\n${load.output}`);
    return { count: await count(), ms: performance.now(), cpuMs: server.cpuMs() };
  };
  try {
    await sampleAt(60_000, 1);
    const first = await sampleAt(phaseMs, total * 0.3);
    const last = await sampleAt(phaseMs, total * 0.9);
    const done = last.count - first.count;
    return { rate: (done * 1000) / (last.ms - first.ms), cpuUs: ((last.cpuMs - first.cpuMs) * 1000) / done };
  } finally {
    await load.kill9();
  }
}

function produce(...flags: string[]): (server: Server, topic: string) => Promise<Result> {
  return (server, topic) => measure(server, ['produce', topic, ...unthrottled, ...flags], () => counter(server, topic, 'msgInCounter'));
}

async function fill(server: Server, topic: string, total: number, flags: readonly string[]): Promise<void> {
  await admin(server, 'PUT', `${topic}/subscription/sub`);
  const load = perf(server, ['produce', topic, ...unthrottled, '-m', String(total), ...flags]);
  await until('the backlog is filled', 300_000, () => !load.isRunning);
}

/** Each transaction consumes one message and publishes one. */
async function transact(server: Server, topic: string): Promise<Result> {
  const total = 400_000;
  await fill(server, topic, total, ['-s', '100', '-db']);
  const words = ['transaction', '--topics-c', topic, '--topics-p', `${topic}-out`, '-ss', 'sub', '-threads', '32'];
  return measure(server, words, () => counter(server, `${topic}-out`, 'committedTxnCount'), total);
}

const workloads: Record<string, (server: Server, topic: string) => Promise<Result>> = {
  'batched-100': produce('-s', '100'),
  'batched-1024': produce('-s', '1024'),
  'unbatched-1024': produce('-s', '1024', '-db'),
  transaction: transact,
  async consume(server, topic) {
    const total = 1_500_000;
    await fill(server, topic, total, ['-s', '1024']);
    return measure(server, ['consume', topic, '-ss', 'sub'], () => counter(server, topic, 'msgOutCounter'), total);
  },
};

const servers: Server[] = [];
try {
  servers.push(await startDaybook());
  if (!values.alone) servers.push(await startPulsar(['transactionCoordinatorEnabled=true', ...values.pulsar]));
  console.log(`| Workload | ${servers.map(({ name }) => name).join(' | ')} |\n|---|${'---|'.repeat(servers.length)}`);
  for (const [name, run] of Object.entries(workloads)) {
    if (values.only?.split(',').includes(name) === false) continue;
    const results: Result[][] = servers.map(() => []);
    for (let turn = 0; turn < Number(values.turns); turn++) {
      for (const [index, server] of servers.entries()) {
        results[index]?.push(await run(server, `${name}-${turn}`));
        await admin(server, 'DELETE', `${name}-${turn}?force=true`);
        execFileSync('sync', { timeout: 120_000 });
      }
    }
    const medians = results.map((turns) => turns.sort((one, other) => one.rate - other.rate)[turns.length >> 1] as Result);
    console.log(
      `| ${name} | ${medians.map(({ rate, cpuUs }) => `${Math.round(rate).toLocaleString('en')}/s; ${cpuUs.toFixed(2)} µs`).join(' | ')} |`,
    );
  }
  console.log(`| Peak memory | ${servers.map((server) => `${Math.round(server.peakMiB())} MiB`).join(' | ')} |`);
} finally {
  for (const server of servers) await server.stop();
}
