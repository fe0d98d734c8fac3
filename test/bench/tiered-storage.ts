// node test/dist/bench/tiered-storage.js [--megabytes 5000] [--size 1024] [--seconds 5] [--set NAME=VALUE ...]
// Drains one backlog from the bookies and from MinIO, and publishes with and without an offload in progress.
// One broker, three bookies, ZooKeeper and MinIO on this machine; clients use WebSocket. Needs Linux and micromamba.
import { readFileSync } from 'node:fs';
import { parseArgs } from 'node:util';
import { Client } from '@daybook/client';
import { forEachOf } from '@daybook/runtime';
import WebSocket from 'ws';
import { DaybookProcess, pause, until } from '../chaos/processes.js';
import { RealCluster } from '../chaos/real-cluster.js';
import { startS3Server } from '../object-storage/s3-server.js';
import { offloadSettings, type TierStatus } from '../object-storage/tiered-broker.js';
import { writeOutDirtyPages } from './page-cache.js';

const { values } = parseArgs({
  options: {
    megabytes: { type: 'string', default: '5000' },
    size: { type: 'string', default: '1024' },
    seconds: { type: 'string', default: '5' },
    set: { type: 'string', multiple: true, default: [] },
  },
});
const megabytes = Number(values.megabytes);
const count = Math.ceil((megabytes * 1e6) / Number(values.size));
const topic = 'persistent/public/default/backlog';
const waitMs = 3_600_000;
/** In this order, neither side gains from drift or from the bookies' periodic flushes. */
const turns = ['during', 'alone', 'alone', 'during', 'alone', 'during', 'during', 'alone'] as const;

const server = await startS3Server();
const settings = [
  ...offloadSettings(await server.createBucket('bench')),
  'managedLedgerMinLedgerRolloverTimeMinutes=0',
  'managedLedgerMaxSizePerLedgerMbytes=64',
  ...values.set,
];
const cluster = new RealCluster(() => {}, ['--brokers', '1', ...settings.flatMap((setting) => ['--set', setting])]);
const url = (): string => `http://${cluster.brokers[0]?.address}`;
const status = (): Promise<TierStatus> => cluster.call('GET', `${topic}/offload`) as Promise<TierStatus>;
const percent = (part: number, whole: number): string => `${Math.round((100 * part) / whole)} %`;

async function untilStatus(isReached: (found: TierStatus) => boolean): Promise<void> {
  await until(`${isReached}`, waitMs, async () => {
    const found = await pause(500).then(status);
    if (found.status === 'ERROR') throw new Error(found.lastError);
    return isReached(found);
  });
}

async function fill(): Promise<void> {
  for (const name of ['bookies-warm-up', 'bucket-warm-up', 'bookies', 'bucket', 'keep'])
    await cluster.call('PUT', `${topic}/subscription/${name}`, '"earliest"');
  const client = new Client(url());
  const producer = client.producer('backlog');
  const payload = Buffer.alloc(Number(values.size), 'daybook');
  await forEachOf(Array(count).keys(), Math.min(2000, Math.ceil(4e6 / payload.length)), async () => void (await producer.send(payload)));
  await client.close();
  await cluster.call('PUT', `${topic}/unload`);
}

/** Acknowledges each message without parsing it, to keep the client cheap. */
async function drain(subscription: string, wanted = count): Promise<{ rate: number; peakMiB: number }> {
  // The restarted broker is this process's newest child.
  const broker = `/proc/${readFileSync(`/proc/self/task/${process.pid}/children`, 'utf8').trim().split(' ').at(-1)}`;
  const socket = new WebSocket(cluster.socketUrls(`consumer/${topic}/${subscription}`)[0] as string, { skipUTF8Validation: true });
  socket.once('upgrade', ({ socket: stream }) =>
    stream.prependListener('data', () => {
      stream.cork();
      process.nextTick(() => stream.uncork());
    }),
  );
  let received = 0;
  socket.on('message', (frame: Buffer) => {
    const start = frame.indexOf('"messageId":"');
    socket.send(`{${frame.toString('latin1', start, frame.indexOf('"', start + 13))}"}`);
    received++;
  });
  const tookMs = await until('the backlog is drained', waitMs, () => received >= wanted || socket.readyState === WebSocket.CLOSED);
  socket.terminate();
  if (received < wanted) throw new Error(`the consumer was closed after ${received} messages`);
  const rate = (wanted * Number(values.size)) / 1000 / tookMs;
  const peakMiB = Math.round(Number(/VmHWM:\s*(\d+)/.exec(readFileSync(`${broker}/status`, 'utf8'))?.[1]) / 1024);
  console.log(`drain, ${subscription}: ${rate.toFixed(1)} MB/s, broker peak ${peakMiB} MiB`);
  return { rate, peakMiB };
}

async function restartBroker(): Promise<void> {
  cluster.kill('broker', 0);
  await pause(500);
  await cluster.restartDead();
  await until('the topic is served', 60_000, () =>
    status().then(
      () => true,
      () => false,
    ),
  );
}

/** On a new broker process, so that its peak memory comes from this tier alone. */
async function measureDrain(tier: string): ReturnType<typeof drain> {
  await restartBroker();
  await drain(`${tier}-warm-up`, Math.min(count, 200_000));
  await writeOutDirtyPages();
  return drain(tier);
}

async function publish(): Promise<number> {
  const bench = new DaybookProcess(['bench', 'produce', '--url', url(), '--seconds', values.seconds, '--warm-up', '1', '--json']);
  await until('publishing has ended', waitMs, () => !bench.isRunning);
  return Number(/"messagesPerSecond": ?(\d+)/.exec(bench.output)?.[1]);
}

async function setThreshold(bytes: number): Promise<void> {
  await cluster.call('POST', `${topic}/offloadPolicies`, JSON.stringify({ managedLedgerOffloadThresholdInBytes: bytes }));
}

async function comparePublishing(): Promise<void> {
  const sums = { alone: 0, during: 0 };
  await setThreshold(0);
  await publish();
  for (const turn of turns) {
    await setThreshold(turn === 'during' ? 0 : -1);
    // Cancels the upload in progress.
    if (turn === 'alone') await cluster.call('PUT', `${topic}/unload`);
    await pause(1500).then(writeOutDirtyPages);
    const [before, beganMs] = [await status(), performance.now()];
    const rate = await publish();
    const { pendingBytes } = await status();
    if (turn === 'during' && pendingBytes === 0) throw new Error('the offload ended during the measurement: raise --megabytes or lower --seconds');
    console.log(
      `publish: ${rate} messages/s while offloading ${((before.pendingBytes - pendingBytes) / 1000 / (performance.now() - beganMs)).toFixed(1)} MB/s`,
    );
    sums[turn] += rate;
  }
  console.log(`Publishing keeps ${percent(sums.during, sums.alone)} of its rate.`);
}

try {
  await cluster.start();
  await fill();
  const bookies = await measureDrain('bookies');
  await comparePublishing();
  // The rest of the backlog moves at full speed.
  process.env.DAYBOOK_MANAGED_LEDGER_OFFLOAD_MAX_BYTES_PER_SECOND = '0';
  await restartBroker();
  await setThreshold(0);
  await untilStatus(({ bookieBytes }) => bookieBytes === 0);
  const bucket = await measureDrain('bucket');
  console.log(
    `${megabytes} MB drain from the bucket at ${percent(bucket.rate, bookies.rate)} of the rate from bookies, with ${bucket.peakMiB - bookies.peakMiB} MiB more memory.`,
  );
} finally {
  await cluster.end();
  await server.stop();
}
