/**
 * Counts the disk reads for single entries at random places in a bookie with 1,000 ledgers:
 * `node test/bench/bookie/read-bench.ts DIRECTORY [gigabytes]`
 */

import type { Bookie } from '@daybook/bookie';
import { AppendBatchBuilder, createDigest, type EntryId, type LedgerId, masterKey } from '@daybook/proto';
import { below, type DiskFile, type OpenOptions } from '@daybook/runtime';
import { RealDisk, RealRandom } from '@daybook/runtime/real';
import { openBenchBookie } from './open-bench-bookie.ts';

const [directory = '/tmp/daybook-read-bench', gigabytes = '10'] = process.argv.slice(2);
const payloadBytes = 1024;
const ledgersCount = 1_000;
const perBatch = 64;
const singleReads = 20_000;
const source = new RealRandom();
const password = Buffer.from('bench');
const payload = Buffer.alloc(payloadBytes, 'x');
const digest = createDigest('CRC32C', password);

/** Counts reads by the suffix of the file. */
class CountingDisk extends RealDisk {
  readonly reads: Record<string, number> = {};

  override async open(path: string, options?: OpenOptions): Promise<DiskFile> {
    const file = await super.open(path, options);
    const { readAt } = file;
    const suffix = /\.([a-z]+)$/.exec(path)?.[1] ?? 'other';
    file.readAt = (position, target) => {
      this.reads[suffix] = (this.reads[suffix] ?? 0) + 1;
      return readAt.call(file, position, target);
    };
    return file;
  }

  clear(): void {
    for (const suffix of Object.keys(this.reads)) delete this.reads[suffix];
  }
}

const disk = new CountingDisk();

const open = (folder: string): Promise<Bookie> => openBenchBookie(folder, { disk });

function newBuilder(ledger: number): AppendBatchBuilder {
  return new AppendBatchBuilder({
    ledgerId: ledger as LedgerId,
    masterKey: masterKey(password),
    isRecovery: false,
    digest,
    batchBytesLimit: 1 << 30,
  });
}

function append(bookie: Bookie, builder: AppendBatchBuilder, first: number, count: number): Promise<void> {
  for (let next = first; next < first + count; next++) builder.add(next as EntryId, (next - 1) as EntryId, next * payloadBytes, payload);
  return new Promise((resolve, reject) => {
    bookie.service.append(builder.finish(), (code) => (code === 'OK' ? resolve() : reject(new Error(code))));
  });
}

async function random(): Promise<void> {
  const folder = `${directory}/random`;
  const bookie = await open(folder);
  const each = Math.ceil((Number(gigabytes) * 1e9) / payloadBytes / ledgersCount);
  const writers = Array.from({ length: ledgersCount }, (_, ledger) => newBuilder(ledger));
  for (let next = 0; next < each; next += perBatch) {
    const count = Math.min(perBatch, each - next);
    for (let ledger = 0; ledger < ledgersCount; ledger += 16) {
      await Promise.all(writers.slice(ledger, ledger + 16).map((builder) => append(bookie, builder, next, count)));
    }
  }
  await bookie.flush();
  // In a bookie that has just come up everything is on disk; the block tables of the logs (28 bytes for 8 KiB of index) are read with the first look-ups.
  await bookie.close();
  const again = await open(folder);
  const pick = () => ({ ledger: below(source, ledgersCount), entry: below(source, each) as EntryId });
  for (let i = 0; i < singleReads / 10; i++) await readOne(again, pick());
  const mostForOne: Record<string, number> = {};
  const total: Record<string, number> = {};
  for (let i = 0; i < singleReads; i++) {
    disk.clear();
    await readOne(again, pick());
    for (const [suffix, count] of Object.entries(disk.reads)) {
      mostForOne[suffix] = Math.max(mostForOne[suffix] ?? 0, count);
      total[suffix] = (total[suffix] ?? 0) + count;
    }
  }
  process.stdout.write(`${JSON.stringify({ entries: singleReads, storeEntries: each * ledgersCount, readsOfDisk: total, mostForOne })}\n`);
  await again.close();
}

async function readOne(bookie: Bookie, { ledger, entry }: { ledger: number; entry: EntryId }): Promise<void> {
  const reply = await bookie.service.read({ ledgerId: ledger as LedgerId, entryIds: [entry], bytesMax: 1 << 20 });
  if (reply.code !== 'OK') throw new Error(`entry ${entry} of ledger ${ledger}: ${reply.code}`);
}

await random();
