// Pulsar's own load generator, on the binary protocol. Needs Java.
import { join } from 'node:path';
import { ChildProgram, pause, until } from '../chaos/processes.js';
import type { Throughput } from './load.js';
import type { Turn } from './section.js';
import { pulsarHome, type Server } from './servers.js';

/** With the Java client's default memory limit: pulsar-perf otherwise queues without bound. */
const unthrottled = ['-r', '10000000', '--memory-limit', '64M'];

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
async function measure(
  { server, seconds }: Turn,
  words: readonly string[],
  count: () => Promise<number>,
  total = Number.POSITIVE_INFINITY,
): Promise<Throughput> {
  const load = perf(server, words);
  const sampleAt = async (waitMs: number, countMax: number): Promise<{ count: number; ms: number; cpuMs: number }> => {
    const endMs = performance.now() + waitMs;
    while (performance.now() < endMs && (await count()) < countMax && load.isRunning) await pause(countMax < total ? 250 : 1000);
    if (!load.isRunning) throw new Error(`pulsar-perf has exited:\n${load.output}`);
    return { count: await count(), ms: performance.now(), cpuMs: server.cpuMs() };
  };
  try {
    await sampleAt(60_000, 1);
    const first = await sampleAt(seconds * 1000, total * 0.3);
    const last = await sampleAt(seconds * 1000, total * 0.9);
    const done = last.count - first.count;
    if (done === 0) throw new Error('the workload ended before it was measured: raise --scale');
    return { rate: (done * 1000) / (last.ms - first.ms), cpuUs: ((last.cpuMs - first.cpuMs) * 1000) / done };
  } finally {
    await load.kill9();
  }
}

export function produce(...flags: string[]): (turn: Turn) => Promise<Throughput> {
  return (turn) => measure(turn, ['produce', turn.topic, ...unthrottled, ...flags], () => counter(turn.server, turn.topic, 'msgInCounter'));
}

async function fill(server: Server, topic: string, total: number, flags: readonly string[]): Promise<void> {
  await admin(server, 'PUT', `${topic}/subscription/sub`);
  const load = perf(server, ['produce', topic, ...unthrottled, '-m', String(total), ...flags]);
  await until('the backlog is filled', 300_000, () => !load.isRunning);
}

/** Each transaction consumes one message and publishes one. */
export async function transact(turn: Turn): Promise<Throughput> {
  const { server, topic } = turn;
  const total = Math.round(400_000 * turn.scale);
  await fill(server, topic, total, ['-s', '100', '-db']);
  const words = ['transaction', '--topics-c', topic, '--topics-p', `${topic}-out`, '-ss', 'sub', '-threads', '32'];
  return measure(turn, words, () => counter(server, `${topic}-out`, 'committedTxnCount'), total);
}

export async function consume(turn: Turn): Promise<Throughput> {
  const { server, topic } = turn;
  const total = Math.round(1_500_000 * turn.scale);
  await fill(server, topic, total, ['-s', '1024']);
  return measure(turn, ['consume', topic, '-ss', 'sub'], () => counter(server, topic, 'msgOutCounter'), total);
}
