// node test/chaos/power-cut-main.ts [--seconds 120] [--set NAME=VALUE ...]
// Cuts the power of a standalone's disk under load. With `--set journalSyncData=false` it must fail.
import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { freePort } from '@daybook/runtime/testing';
import { DaybookProcess, pause, temporaryFolder, until } from '../cluster/processes.ts';
import { type Published, Publisher, type PublisherOptions } from './clients.ts';
import { CuttableDisk } from './cuttable-disk.ts';
import { findLosses } from './losses.ts';

const { values } = parseArgs({
  options: { seconds: { type: 'string', default: '120' }, set: { type: 'string', multiple: true, default: [] }, folder: { type: 'string' } },
});

/** Small files and frequent garbage collection, so that cuts also hit the sealing, reuse and removal of files. */
const settings = ['brokerServicePort=0', `logSizeLimit=${16 * 2 ** 20}`, 'journalMaxSizeMB=16', 'gcWaitTime=1000', ...values.set];
const lightLoad: Record<string, PublisherOptions> = { single: { unansweredMax: 1 }, small: { unansweredMax: 50, payloadBytes: 300, pauseMs: 5 } };
/** Enough for the journal bypass and direct I/O. */
const heavyLoad: Record<string, PublisherOptions> = { ...lightLoad, large: { unansweredMax: 32, payloadBytes: 256 * 1024 } };

/** The acknowledged messages of each topic. */
type Receipts = Map<string, readonly Published[]>;

class Standalone {
  readonly process: DaybookProcess;
  readonly url: string;
  readonly #sockets: string;

  constructor(disk: CuttableDisk, port: number) {
    const flags = ['--port', String(port), '--data', join(disk.path, 'data'), ...settings.flatMap((setting) => ['--set', setting])];
    this.process = new DaybookProcess(['standalone', ...flags]);
    this.url = `http://127.0.0.1:${port}`;
    this.#sockets = `ws://127.0.0.1:${port}/ws/v2`;
  }

  async call(method: string, path: string): Promise<string> {
    const response = await fetch(`${this.url}/${path}`, { method, signal: AbortSignal.timeout(30_000) });
    if (!response.ok) throw new Error(`${method} ${path}: ${response.status} ${await response.text()}`);
    return response.text();
  }

  async bypassedMiB(): Promise<number> {
    return Number(/^daybook_bookie_journal_bypassed_bytes_total\S* (\d+)/m.exec(await this.call('GET', 'metrics'))?.[1] ?? 0) / 2 ** 20;
  }

  async publisher(topic: string, options: PublisherOptions): Promise<Publisher> {
    await this.call('PUT', `admin/v2/${topic}/subscription/keep`);
    return new Publisher([`${this.#sockets}/producer/${topic}`], 0, options);
  }

  async losses(receipts: Receipts): Promise<string[]> {
    const reads = [...receipts].map(async ([topic, published]) => {
      const problems = await findLosses(published, `${this.#sockets}/reader/${topic}?messageId=earliest&receiverQueueSize=200`);
      return problems.map((problem) => `${topic}: ${problem}`);
    });
    return (await Promise.all(reads)).flat();
  }
}

async function publishAndCut(server: Standalone, disk: CuttableDisk, round: number): Promise<{ receipts: Receipts; bypassedMiB: number }> {
  const load = round % 3 === 0 ? lightLoad : heavyLoad;
  const publishers = new Map<string, Publisher>();
  try {
    for (const [name, options] of Object.entries(load)) {
      const topic = `persistent/public/default/${name}-${round}`;
      publishers.set(topic, await server.publisher(topic, options));
    }
    await until('every producer has a receipt', 60_000, () => [...publishers.values()].every(({ published }) => published.length > 0));
    // A busy machine may never reach the rate at which the bypass begins.
    const giveUpMs = performance.now() + (load === heavyLoad ? 4_000 : 0);
    while (performance.now() < giveUpMs && (await server.bypassedMiB()) === 0) await pause(250);
    await pause(Math.random() * 1_500);
    const bypassedMiB = await server.bypassedMiB();
    await pause(Math.random() * 100);
    disk.cutPower(server.process.pid);
    await server.process.ended();
    // The last receipts are the ones most at risk, so each socket is read to its end.
    await until('the sockets close', 30_000, () => [...publishers.values()].every(({ disconnects }) => disconnects.length > 0));
    return { receipts: new Map([...publishers].map(([topic, { published }]) => [topic, published])), bypassedMiB };
  } finally {
    for (const publisher of publishers.values()) publisher.stop();
  }
}

/** Stops at the first failure. A round's topics are read after its own cut and after the next one, and then deleted. */
async function cutRepeatedly(disk: CuttableDisk, onPassed: (line: string) => void): Promise<void> {
  const endMs = performance.now() + Number(values.seconds) * 1000;
  const port = await freePort();
  let server = new Standalone(disk, port);
  let earlier: Receipts = new Map();
  try {
    await server.process.untilHealthy(server.url, 60_000);
    for (let round = 1; round === 1 || performance.now() < endMs; round++) {
      const { receipts, bypassedMiB } = await publishAndCut(server, disk, round);
      await disk.restorePower();
      server = new Standalone(disk, port);
      await server.process.untilHealthy(server.url, 60_000);
      const problems = await server.losses(new Map([...earlier, ...receipts]));
      if (problems.length > 0) throw new Error(`${problems.length} problems after cut ${round}:\n${problems.slice(0, 10).join('\n')}`);
      const count = [...receipts.values()].reduce((sum, { length }) => sum + length, 0);
      onPassed(`cut ${round}: all ${count} acknowledged messages are there; ${Math.floor(bypassedMiB)} MiB bypassed the journal`);
      for (const topic of earlier.keys()) await server.call('DELETE', `admin/v2/${topic}?force=true`);
      earlier = receipts;
    }
  } finally {
    await server.process.kill9();
  }
}

function skip(reason: unknown): number {
  console.log(`SKIPPED power cuts: cannot mount a loop device: ${String(reason).trim().replaceAll('\n', ' ')}\n0 passed, 0 failed`);
  return 0;
}

async function test(folder: string): Promise<number> {
  let disk: CuttableDisk;
  try {
    disk = new CuttableDisk(folder);
  } catch (error) {
    return skip(error);
  }
  let passed = 0;
  let failed = 0;
  try {
    await cutRepeatedly(disk, (line) => {
      passed++;
      console.log(line);
    });
  } catch (error) {
    failed++;
    console.log(`FAILED ${error}`);
  }
  console.log(`${passed} passed, ${failed} failed`);
  return failed;
}

/** In a mount namespace of its own, the kernel removes the mounts and loop devices however the test ends. */
function testInNamespace(): number {
  const probe = spawnSync('unshare', ['--mount', 'true'], { encoding: 'utf8', timeout: 30_000 });
  if (probe.status !== 0) return skip(probe.error ?? probe.stderr);
  const folder = temporaryFolder();
  // A signal to the process group ends the test, and leaves this process to remove the images.
  for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => {});
  const { status } = spawnSync('unshare', ['--mount', ...process.argv, '--folder', folder.path], { stdio: 'inherit' });
  folder.remove();
  return status ?? 1;
}

process.exitCode = values.folder === undefined ? testInNamespace() : await test(values.folder);
