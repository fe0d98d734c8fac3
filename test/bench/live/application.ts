// A worker that plays all users of one server, so that no client outlives its measurement. It posts the figures by their rows' titles.
import { subscribe } from 'node:diagnostics_channel';
import type { Socket } from 'node:net';
import { parentPort, workerData } from 'node:worker_threads';
import { forEachOf } from '@daybook/runtime';
import { pause, until } from '../../cluster/processes.ts';
import { usageOf } from '../processes.ts';
import { quantile } from '../section.ts';
import { type Audience, products } from './products.ts';

export interface Plan {
  readonly product: keyof typeof products;
  readonly urls: readonly string[];
  /** The server's processes. */
  readonly pids: readonly number[];
  readonly usersCount: number;
  /** Of each workload, after a warm-up of half as long. */
  readonly seconds: number;
  /** 0: not measured. */
  readonly idleSeconds: number;
}

export type Figures = Record<string, number>;

const { usersCount, seconds, idleSeconds, ...plan } = workerData as Plan;
const product = products[plan.product](plan.urls);
const server = usageOf(() => plan.pids);
const roomsCount = Math.ceil(usersCount / 10);
const tickerUsersCount = Math.min(usersCount, 1000);
const patienceMs = 180_000;
/** Makes a message about 200 bytes. */
const text = 'x'.repeat(165);
const figures: Figures = {};
let latenciesMs: number[] = [];

const roomOf = (user: number): string => `room-${user % roomsCount}`;
/** Visits the users in a scattered order. */
const userAt = (index: number): number => (index * 7919) % usersCount;

const publish = await product.publisher(['all', 'ticker', ...Array.from({ length: roomsCount }, (_, user) => roomOf(user))]);
const send = (to: Audience): Promise<unknown> => publish(to, { sentMs: Math.round(performance.now() * 10) / 10, text });

/** Only those of users: the publisher is connected already. */
const sockets = new Set<Socket>();
subscribe('net.client.socket', (event) => {
  const { socket } = event as { socket: Socket };
  sockets.add(socket.once('close', () => sockets.delete(socket)));
});

function listenersOf(to: Audience): number {
  if (typeof to === 'number') return 1;
  if (to === 'all') return usersCount;
  return to === 'ticker' ? tickerUsersCount : Math.ceil((usersCount - Number(to.slice('room-'.length))) / roomsCount);
}

/** The server's CPU time in µs, including what it does shortly afterwards. */
async function costOf(work: () => Promise<unknown>, afterMs = 500): Promise<number> {
  const beforeMs = server.cpuMs();
  latenciesMs = [];
  await work();
  await pause(afterMs);
  return (server.cpuMs() - beforeMs) * 1000;
}

async function delivered(count: number): Promise<void> {
  await until(`${count} deliveries`, patienceMs, () => latenciesMs.length >= count);
  if (latenciesMs.length > count) throw new Error(`${latenciesMs.length} deliveries instead of ${count}`);
}

/** Sends on schedule, whether or not the users keep up. */
async function stream(rate: number, count: number, audienceAt: (index: number) => Audience): Promise<void> {
  const startMs = performance.now();
  const sends = [] as Promise<unknown>[];
  let dueCount = 0;
  while (sends.length < count) {
    const waitMs = startMs + (sends.length * 1000) / rate - performance.now();
    if (waitMs > 0) await pause(Math.max(2, waitMs));
    const to = audienceAt(sends.length);
    dueCount += listenersOf(to);
    sends.push(send(to));
  }
  await Promise.all(sends);
  await delivered(dueCount);
}

async function measureDeliveries(title: string, rate: number, audienceAt: (index: number) => Audience): Promise<void> {
  await costOf(() => stream(rate, (rate * seconds) / 2, audienceAt));
  const costUs = await costOf(() => stream(rate, rate * seconds, audienceAt));
  figures[`${title}: µs per delivery`] = costUs / latenciesMs.length;
  figures[`${title}: p99, ms`] = quantile(Float64Array.from(latenciesMs).sort(), 0.99);
}

/** `interrupt` resolves when the clock starts. It ends when the users have what was sent to them while they were away. */
async function measureReturn(title: string, audiences: readonly Audience[], interrupt: () => Promise<unknown>): Promise<void> {
  const costUs = await costOf(async () => {
    await interrupt();
    const startMs = performance.now();
    await pause(50);
    await until('all users are back', patienceMs, () => (product.connectedCount ?? usersCount) === usersCount);
    await Promise.all(audiences.map(send));
    await delivered(audiences.reduce<number>((sum, to) => sum + listenersOf(to), 0));
    figures[`${title}: seconds`] = (performance.now() - startMs) / 1000;
  }, 3000);
  figures[`${title}: µs per user`] = costUs / usersCount;
}

function join(user: number): Promise<void> {
  const channels = ['all', roomOf(user), ...(user < tickerUsersCount ? ['ticker'] : [])];
  return product.join(user, channels, ({ sentMs }) => latenciesMs.push(performance.now() - sentMs));
}

await pause(1000);
const emptyMiB = server.residentMiB();
figures['A user joins, µs'] = (await costOf(() => forEachOf(Array(usersCount).keys(), 50, join))) / usersCount;
await measureDeliveries('Announcements to all, 2/s', 2, () => 'all');
await measureDeliveries(`A ticker for ${tickerUsersCount.toLocaleString('en')}, 50/s`, 50, () => 'ticker');
await measureDeliveries('Rooms of ten, 500/s', 500, (index) => roomOf(userAt(index)));
await measureDeliveries('Inboxes, 1,000/s', 1000, userAt);
figures['Memory per user, KiB'] = ((server.residentMiB() - emptyMiB) * 1024) / usersCount;
if (idleSeconds > 0) figures[`Idle for ${idleSeconds} s, µs per user`] = (await costOf(() => pause(idleSeconds * 1000), 0)) / usersCount;
await measureReturn('All reconnect', ['all'], async () => {
  for (const socket of sockets) socket.destroy();
});
parentPort?.postMessage(figures);
