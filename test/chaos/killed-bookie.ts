import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import type { BookieService, LedgerId } from '@daybook/proto';
import type { Cluster } from '../cluster/cluster.ts';
import type { Member } from '../cluster/member.ts';
import { until } from '../cluster/processes.ts';

const program = fileURLToPath(new URL('./bookie-program.ts', import.meta.url));

interface CompactionTally {
  count: number;
  logs: number;
  entries: number;
}

export interface GarbageDetails {
  deletedLedgers: number;
  removedLogs: number;
  compacting?: string;
  compactions: { minor: CompactionTally; major: CompactionTally };
}

export interface EntryLog {
  logId: number;
  bytes: number;
  liveBytes?: number;
  liveEntries?: number;
}

const startMsMax = 30_000;

/** A bookie process that restarts on the same folder after each kill. */
export class KilledBookie {
  readonly folder: string;
  readonly #member: Member;
  #base = '';
  /** Of its gRPC service. */
  address = '';
  /** By ledger, the entries of failed appends that the bookie may have stored all the same. */
  readonly failedEntries = new Map<LedgerId, number>();
  #isServing = false;

  constructor(cluster: Cluster, route: 'journal' | 'bypass' = 'journal') {
    this.folder = join(cluster.folder, 'bookie');
    mkdirSync(this.folder);
    const command = [process.execPath, program, cluster.metadata, this.folder, route];
    this.#member = cluster.add({ role: 'bookie', command, isReady: ({ output }) => output.includes('the bookie is ready') });
  }

  async start(): Promise<number> {
    const tookMs = await this.#member.start();
    if (tookMs > startMsMax) throw new Error(`the bookie took ${Math.round(tookMs)} ms to start`);
    this.address = /gRPC on ([\d.]+:\d+)/.exec(this.#member.output)?.[1] ?? '';
    this.#base = /http:\/\/[\d.]+:\d+/.exec(this.#member.output)?.[0] ?? '';
    this.#isServing = true;
    return tookMs;
  }

  /** An append can also fail without a kill, for example by timing out on a busy machine. */
  countFailedAppends(service: BookieService): void {
    const append = service.append.bind(service);
    service.append = (batch, done) => {
      const wasServing = this.#isServing;
      append(batch, (code) => {
        if (code !== 'OK' && (wasServing || this.#isServing))
          this.failedEntries.set(batch.ledgerId, (this.failedEntries.get(batch.ledgerId) ?? 0) + batch.count);
        done(code);
      });
    };
  }

  async kill(): Promise<void> {
    await this.#member.kill9();
    this.#isServing = false;
  }

  async details(): Promise<GarbageDetails> {
    const [details] = (await this.#call('GET', 'gc_details')) as [GarbageDetails];
    return details;
  }

  /** Since the last start. */
  async bypassedBytes(): Promise<number> {
    const response = await fetch(`${this.#base}/metrics`, { signal: AbortSignal.timeout(30_000) });
    return Number(/^daybook_bookie_journal_bypassed_bytes_total\S* (\d+)/m.exec(await response.text())?.[1]);
  }

  async resumeMajorCompaction(): Promise<void> {
    await this.#call('PUT', 'gc/resume_compaction', { resumeMajor: true });
  }

  async logs(): Promise<EntryLog[]> {
    return (await this.#call('GET', 'entry_logs')) as EntryLog[];
  }

  /** As soon as it is known what is live in each: of a log that compaction has just made, the next round of garbage collection counts it. */
  async measuredLogs(): Promise<EntryLog[]> {
    let logs: EntryLog[] = [];
    await until('all logs are measured', 60_000, async () => {
      logs = await this.logs();
      return logs.every(({ liveEntries }) => liveEntries !== undefined);
    });
    return logs;
  }

  /** A round of garbage collection with major compaction, to its end. */
  async collect(): Promise<void> {
    await this.#call('PUT', 'gc', { forceMajor: true });
    await until('the garbage collection ends', 60_000, async () => {
      const { is_in_force_gc: isRunning } = (await this.#call('GET', 'gc')) as { is_in_force_gc: boolean };
      return !isRunning;
    });
  }

  async #call(method: string, path: string, body?: object): Promise<unknown> {
    const child = this.#member;
    const init = body === undefined ? { method } : { method, body: JSON.stringify(body), headers: { 'content-type': 'application/json' } };
    try {
      const response = await fetch(`${this.#base}/api/v1/bookie/${path}`, init);
      if (!response.ok) throw new Error(`${method} ${path}: ${response.status} ${await response.text()}`);
      return (await response.json()) as unknown;
    } catch (error) {
      throw child.isRunning === true ? error : new Error(`the bookie has ended by itself: ${child.output}`);
    }
  }
}
