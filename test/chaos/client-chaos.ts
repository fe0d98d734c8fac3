import { Session } from 'node:inspector/promises';
import { fileURLToPath } from 'node:url';
import { openPage } from '../client/chromium-page.ts';
import { LocalCluster } from '../cluster/local-cluster.ts';
import { pause } from '../cluster/processes.ts';
import { ClientProgram, type ClientProgramResult } from './client-program.ts';
import { type Cut, TcpProxy } from './tcp-proxy.ts';

export interface ClientChaosOptions {
  seconds: number;
  /** The clients run in a web page, not in this process. */
  isInBrowser?: boolean;
  log(line: string): void;
}

export interface ClientChaosResult extends ClientProgramResult {
  faultsCount: number;
  /** What is live where the clients run, at the start and at the end. */
  heapBytes: [start: number, end: number];
}

const cuts: readonly Cut[] = ['reset', 'both', 'to-server', 'to-client'];
/** Longer than the client waits for a sign of life. */
const longCutMs = 12_000;
/** A slow machine, or a run of long faults, gets extra time to exceed this number of messages. */
export const sentCountMin = 500;
const overtimeMaxMs = 120_000;
/** What compiled code and full buffers may take. */
const heapGrowthBytesMax = 10_000_000;

/**
 * Programs that use the client library behind bad networks: each broker is killed or cut off now and then, while messages with keys go to a plain and to a partitioned topic, and
 * consumers of each type take them. No call may fail, and each subscription gets each message, in the order of its key, stored once.
 */
export async function clientChaos({ seconds, isInBrowser = false, log }: ClientChaosOptions): Promise<ClientChaosResult> {
  const cluster = new LocalCluster({ log });
  const proxies: TcpProxy[] = [];
  let load: RunningLoad | undefined;
  try {
    await cluster.start();
    for (const { address } of cluster.brokers) proxies.push(await TcpProxy.start(() => Number(address.split(':')[1])));
    await cluster.call('POST', 'namespaces/public/default/deduplication', 'true');
    await cluster.call('POST', 'namespaces/public/default/retention', '{"retentionTimeInMinutes":-1,"retentionSizeInMB":-1}');
    await cluster.call('PUT', 'persistent/public/default/parted/partitions', '4');
    load = await (isInBrowser ? startInPage : startHere)(proxies.map(({ port }) => `http://127.0.0.1:${port}`));
    const startBytes = await load.heapBytes();
    const faultsCount = await disturb(cluster, proxies, load, { seconds, log });
    const result = await load.finish();
    const endBytes = await load.heapBytes();
    if (endBytes > startBytes + heapGrowthBytesMax) result.problems.push(`the heap grew from ${startBytes} to ${endBytes} bytes`);
    return { ...result, faultsCount, heapBytes: [startBytes, endBytes] };
  } finally {
    await load?.close();
    await Promise.all(proxies.map((proxy) => proxy.close()));
    await cluster.end();
  }
}

interface RunningLoad {
  sentCount(): Promise<number>;
  finish(): Promise<ClientProgramResult>;
  heapBytes(): Promise<number>;
  close(): Promise<void>;
}

const topics = ['plain', 'parted'];

async function startHere(urls: string[]): Promise<RunningLoad> {
  const load = await ClientProgram.start(urls, topics);
  const inspector = new Session();
  inspector.connect();
  const heapBytes = async () => {
    await inspector.post('HeapProfiler.collectGarbage');
    return process.memoryUsage().heapUsed;
  };
  return { sentCount: async () => load.sentCount, finish: () => load.finish(), heapBytes, close: () => load.close() };
}

async function startInPage(urls: string[]): Promise<RunningLoad> {
  const { page, close } = await openPage(fileURLToPath(new URL('client-program.ts', import.meta.url)));
  // Runs in the page, as what is handed to `evaluate`.
  const start = ([urls, topics]: [string[], string[]]) =>
    (globalThis as unknown as { daybook: { ClientProgram: typeof ClientProgram } }).daybook.ClientProgram.start(urls, topics);
  const load = await page.evaluateHandle(start, [urls, topics] as [string[], string[]]);
  const inspector = await page.context().newCDPSession(page);
  const heapBytes = async () => {
    await inspector.send('HeapProfiler.collectGarbage');
    return (await inspector.send('Runtime.getHeapUsage')).usedSize;
  };
  return {
    sentCount: () => load.evaluate((running) => running.sentCount),
    finish: () => load.evaluate((running) => running.finish()),
    heapBytes,
    close,
  };
}

async function disturb(
  cluster: LocalCluster,
  proxies: readonly TcpProxy[],
  load: RunningLoad,
  { seconds, log }: ClientChaosOptions,
): Promise<number> {
  const endMs = performance.now() + seconds * 1_000;
  const isDone = async (): Promise<boolean> => performance.now() >= endMs + ((await load.sentCount()) > sentCountMin ? 0 : overtimeMaxMs);
  let faultsCount = 0;
  for (; !(await isDone()); faultsCount++) {
    await pause(Math.random() * 2_000);
    const index = faultsCount % proxies.length;
    if (Math.random() < 0.2) {
      cluster.kill('broker', index);
      await pause(Math.random() * 2_000);
      await cluster.restartKilled();
      continue;
    }
    const cut = cuts[Math.floor(Math.random() * cuts.length)] as Cut;
    const cutMs = Math.random() < 0.1 ? longCutMs : Math.random() * 1_000;
    log(`broker ${index + 1} is cut off for ${Math.round(cutMs)} ms (${cut})`);
    proxies[index]?.set(cut);
    await pause(cutMs);
    proxies[index]?.set('none');
  }
  return faultsCount;
}
