import { once } from 'node:events';
import { readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { Worker } from 'node:worker_threads';
import { pause } from '../../cluster/processes.ts';
import { driverOf, fill, flood, steadyLatencies, warmAtRate } from '../load.ts';
import { dropFromPageCache } from '../page-cache.ts';
import { alternate, figure, median, quantile, type Report, type Run, turnsText } from '../section.ts';

const header = ['Receipt latency, ms', 'p50', 'p99', 'p99.9', 'Max'];
const backlogMessageBytes = 32_000;
/** A VM stalls while it returns the evicted pages to its host. That is an effect of the setup, not of the drain. */
const settleMsPerMegabyte = 6;

const pooled = (turns: number[][] = []): Float64Array => Float64Array.from(turns.flat()).sort();
const cellsOf = (sorted: Float64Array): string[] => [0.5, 0.99, 0.999, 1].map((share) => figure(quantile(sorted, share)));

/** With default intervals, neither Daybook nor Pulsar would collect garbage or compact within two minutes. */
const eagerReclaim = ['gcWaitTime=20000', 'minorCompactionInterval=40', 'majorCompactionInterval=60', `logSizeLimit=${256 * 2 ** 20}`];

function megabytesIn(folder: string): number {
  const sizes = readdirSync(folder, { recursive: true }).map((name) => statSync(join(folder, String(name)), { throwIfNoEntry: false })?.size ?? 0);
  return sizes.reduce((sum, size) => sum + size, 0) / 1e6;
}

/** The burst goes to two topics. Deleting the larger one leaves sparse entry logs, which are compacted during the measurement. */
export async function tail(run: Run): Promise<Report> {
  const servers = await run.serversWith(eagerReclaim, 'daybook', 'pulsar', 'nats');
  for (const server of servers) await warmAtRate(run, server, run.rate);
  const results = await alternate(run, servers, async ({ server, topic }) => {
    const deleted = driverOf(server, `${topic}-deleted`);
    const kept = driverOf(server, `${topic}-kept`);
    await deleted.create();
    await kept.create({ isSubscribed: true });
    const loads = [await flood(deleted, { inFlight: 950 }), await flood(kept, { inFlight: 50 })];
    await pause(run.burstSeconds * 1000);
    await Promise.all(loads.map((load) => load.stop()));
    const beforeMegabytes = megabytesIn(server.folder);
    await deleted.remove();
    const latencies = await steadyLatencies(driverOf(server, topic), run.rate, () => pause(run.tailSeconds * 1000));
    const afterMegabytes = megabytesIn(server.folder);
    await kept.remove();
    return { latencies, beforeMegabytes, afterMegabytes };
  });
  const series = servers.map(({ name }, index) => ({ name, sorted: pooled(results[index]?.map(({ latencies }) => latencies)) }));
  const disk = results.map((turns) =>
    (['beforeMegabytes', 'afterMegabytes'] as const).map((moment) => figure(median(turns.map((turn) => turn[moment])))),
  );
  return {
    caption: `${turnsText(run)} of ${run.tailSeconds} s at ${figure(run.rate)}/s after a ${run.burstSeconds} s burst, ${run.warmUps.text}`,
    table: [
      [...header, 'Disk before, MB', 'Disk after, MB'],
      ...series.map(({ name, sorted }, index) => [name, ...cellsOf(sorted), ...(disk[index] ?? [])]),
    ],
  };
}

export async function drain(run: Run): Promise<Report> {
  const servers = await run.servers('daybook', 'pulsar', 'nats');
  for (const server of servers) await warmAtRate(run, server, run.rate);
  const total = Math.ceil((run.backlogMegabytes * 1e6) / backlogMessageBytes);
  const results = await alternate(run, servers, async ({ server, topic }) => {
    const backlog = driverOf(server, topic);
    await backlog.create({ isSubscribed: true });
    await fill(backlog, { total, messageBytes: backlogMessageBytes, inFlight: 200 });
    await dropFromPageCache(server.folder);
    await pause(run.backlogMegabytes * settleMsPerMegabyte);
    const { httpUrl, serviceUrl } = server;
    const worker = new Worker(new URL('../drain-worker.ts', import.meta.url), { workerData: { httpUrl, serviceUrl, topic, total } });
    const drained = once(worker, 'message') as Promise<[number]>;
    const latencies = await steadyLatencies(driverOf(server, `${topic}-live`), run.rate, () => {
      worker.postMessage('start');
      return drained;
    });
    await backlog.remove();
    return { latencies, megabytesPerSecond: ((await drained)[0] * backlogMessageBytes) / 1e6 };
  });
  const rows = results.map((turns, index) => [
    servers[index]?.name ?? '',
    ...cellsOf(pooled(turns.map(({ latencies }) => latencies))),
    figure(median(turns.map(({ megabytesPerSecond }) => megabytesPerSecond))),
  ]);
  return {
    caption: `${turnsText(run)} at ${figure(run.rate)}/s while ${figure(run.backlogMegabytes)} MB drain, ${run.warmUps.text}`,
    table: [[...header, 'Drain, MB/s'], ...rows],
  };
}
