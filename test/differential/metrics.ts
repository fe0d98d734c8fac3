// Sends the same traffic to Pulsar and Daybook, and compares the `pulsar_` series that Daybook exports.

import { setTimeout as sleep } from 'node:timers/promises';
import { WebSocket } from 'ws';
import { type Server, startDaybook, startPulsar } from '../bench/servers.ts';
import { until } from '../cluster/processes.ts';

const topic = 'persistent/public/default/metered';
const payload = Buffer.alloc(3000).toString('base64');
/** Both brokers count in periods of a minute, so the last complete one lies within this time. */
const trafficMs = 135_000;
const intervalMs = 100;

/** Values that depend on the machine, on defaults that differ, or on Pulsar's system topics. Their series must still exist. */
const incomparable = /write_latency_(le|overflow|sum)|^pulsar_(broker_|topics_count|active_connections)|backlog_(quota_limit|age_seconds)$/;

/** Publishes steadily to a topic with one consuming and one idle subscription. Returns the series of the topic and the broker. */
async function seriesUnderTraffic({ httpUrl }: Server): Promise<Map<string, number>> {
  const signal = AbortSignal.timeout(trafficMs + 60_000);
  const request = { method: 'PUT', headers: { 'content-type': 'application/json' }, signal };
  await until('the idle subscription is created', 30_000, async () => (await fetch(`${httpUrl}/admin/v2/${topic}/subscription/idle`, request)).ok);
  const open = (path: string): Promise<WebSocket> =>
    new Promise((resolve, reject) => {
      const socket = new WebSocket(`${httpUrl.replace('http', 'ws')}/ws/v2/${path}`, { handshakeTimeout: 30_000 });
      socket.on('open', () => resolve(socket)).on('error', reject);
    });
  const consumer = await open(`consumer/${topic}/busy?subscriptionType=Shared`);
  consumer.on('message', (data) => consumer.send(JSON.stringify({ messageId: (JSON.parse(String(data)) as { messageId: string }).messageId })));
  const producer = await open(`producer/${topic}`);
  // Timestamps count from here, because one broker may have accepted the connections later than the other.
  const startMs = Date.now();
  for (let dueMs = 0; dueMs < trafficMs; dueMs += intervalMs) {
    producer.send(JSON.stringify({ payload }));
    await sleep(startMs + dueMs - Date.now());
  }
  await sleep(1000);
  const page = await (await fetch(`${httpUrl}/metrics/`, { signal })).text();
  for (const socket of [producer, consumer]) socket.close();
  const series = new Map<string, number>();
  for (const [, name = '', labels = '', value] of page.matchAll(/^(pulsar_\w+)\{(.*)\} (\S+)/gm))
    if (/^cluster="standalone"($|, broker=|,namespace="public\/default"($|,topic="[^"]+\/metered"))/.test(labels))
      series.set(`${name}{${labels.replace(/, broker=.*/, '')}}`, Number(value) - (name.endsWith('_timestamp') && Number(value) > 0 ? startMs : 0));
  return series;
}

function isClose(name: string, ours: number, theirs: number): boolean {
  if (name.endsWith('_timestamp')) return Math.abs(ours - theirs) < 5000;
  // Rates cover different minutes, whose ends shift on a busy machine.
  if (/rate|throughput|write_latency_count/.test(name)) return Math.abs(ours - theirs) <= 0.1 * theirs;
  // Daybook stores a stamp with each entry.
  return /size|bytes/.test(name) ? Math.abs(ours - theirs) <= 0.05 * theirs : ours === theirs;
}

const servers: Server[] = [];
try {
  servers.push(await startDaybook());
  servers.push(await startPulsar());
  const [ours = new Map<string, number>(), theirs] = await Promise.all(servers.map(seriesUnderTraffic));
  let failedCount = 0;
  for (const [series, value] of ours) {
    const [name = ''] = series.split('{');
    const expected = theirs?.get(series);
    if (expected !== undefined && (incomparable.test(name) || isClose(name, value, expected))) continue;
    failedCount++;
    console.log(`${series}: Daybook ${value}, Pulsar ${expected ?? 'has no such series'}`);
  }
  console.log(`${ours.size - failedCount} passed, ${failedCount} failed`);
  process.exitCode = failedCount > 0 || ours.size === 0 ? 1 : 0;
} finally {
  await Promise.all(servers.map((server) => server.stop()));
}
