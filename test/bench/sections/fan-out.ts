// One topic with many WebSocket readers: the cost of a delivery, and what an application's users do to a broker.
import { once } from 'node:events';
import { connect } from 'node:net';
import { text } from 'node:stream/consumers';
import { Worker } from 'node:worker_threads';
import { Client } from '@daybook/client';
import { forEachOf } from '@daybook/runtime';
import type { WebSocket } from 'ws';
import { pause, until } from '../../chaos/processes.ts';
import { startBareBroadcast, startCentrifugo, startNatsWebSocket } from '../broadcast-servers.ts';
import { type Broadcast, bareBroadcast, centrifugoBroadcast, daybookBroadcast, natsBroadcast } from '../drivers/broadcast.ts';
import { untilQuiet } from '../machine.ts';
import type { Service } from '../processes.ts';
import { figure, median, progress, quantile, type Report, type Run, spread, turnsText } from '../section.ts';
import { startCluster, startDaybook } from '../servers.ts';
import { signedToken, withTokens } from '../tokens.ts';

const messagesPerTurn = 50;
const connectingAtOnce = 50;

function tokenOf(sub: string, permission?: object): string {
  return signedToken({ sub, daybook: permission && { permissions: [{ actions: ['consume'], ...permission }] } });
}

async function connectAll(count: number, open: (index: number) => Promise<WebSocket>): Promise<WebSocket[]> {
  const sockets: WebSocket[] = [];
  await forEachOf(Array(count).keys(), connectingAtOnce, async (index) => void sockets.push(await open(index)));
  return sockets;
}

/** Each message is sent when all readers have the one before, so that no server can save writes by falling behind. */
async function deliveryCost(run: Run, service: Service, broadcast: Broadcast, count: number): Promise<string[]> {
  const writer = await broadcast.writer();
  const emptyMiB = service.peakMiB();
  let missingCount = 0;
  let complete = (): void => {};
  const sockets = await connectAll(count, () => broadcast.reader(() => --missingCount === 0 && complete()));
  const costsUs: number[] = [];
  for (let turn = -1; turn < run.turns; turn++) {
    const cpuMs = service.cpuMs();
    for (let number = 0; number < messagesPerTurn; number++) {
      missingCount = count;
      await new Promise<void>((resolve, reject) => {
        const timer = setTimeout(() => reject(new Error(`${service.name}: ${missingCount} readers lack a message`)), 20_000);
        complete = () => resolve(clearTimeout(timer));
        writer.send(number);
      });
    }
    if (turn >= 0) costsUs.push(((service.cpuMs() - cpuMs) * 1000) / messagesPerTurn / count);
  }
  const kibibytes = ((service.peakMiB() - emptyMiB) * 1024) / count;
  for (const socket of [writer.socket, ...sockets]) socket.terminate();
  return [figure(median(costsUs)), spread(costsUs), figure(kibibytes, 2)];
}

export async function fanOut(run: Run): Promise<Report> {
  await run.servers();
  const count = Math.ceil(10_000 * run.scale);
  const daybook = (isMultiplexed: boolean) =>
    [() => startDaybook(run.settings.daybook), (url: string) => daybookBroadcast(url, 'public/default/live', { isMultiplexed })] as const;
  const systems: Record<string, readonly [() => Promise<Service>, (url: string) => Broadcast]> = {
    'Daybook, as its client connects': daybook(true),
    "Daybook, Pulsar's reader API": daybook(false),
    Centrifugo: [startCentrifugo, centrifugoBroadcast],
    NATS: [startNatsWebSocket, natsBroadcast],
    'Bare `ws`': [startBareBroadcast, bareBroadcast],
  };
  const table = [['Server', 'CPU per delivery, µs', 'Spread', 'Peak memory per reader, KiB']];
  for (const [name, [start, broadcastAt]] of Object.entries(systems)) {
    if (!run.rows.test(name)) continue;
    const service = await start();
    try {
      await untilQuiet();
      table.push(progress([name, ...(await deliveryCost(run, service, broadcastAt(service.httpUrl), count))]));
    } finally {
      await service.stop();
    }
  }
  return { caption: `${turnsText(run)} of ${messagesPerTurn} messages to ${figure(count)} readers`, table };
}

/** Every reader has a token whose filter selects its own key. */
async function ownMessages({ httpUrl, cpuMs }: Service, count: number): Promise<string> {
  const broadcast = daybookBroadcast(httpUrl, 'app/live/own', { isMultiplexed: true, token: tokenOf('root') });
  const writer = await broadcast.writer();
  let rightCount = 0;
  let wrongCount = 0;
  const token = (index: number): string => tokenOf(`${index}`, { topic: 'app/live/own', filter: 'key = $role' });
  const sockets = await connectAll(count, (index) =>
    broadcast.reader((number) => (number === index ? rightCount++ : wrongCount++), { token: token(index) }),
  );
  const beforeMs = cpuMs();
  for (let number = 0; number < count; number++) {
    writer.send(number, `${number}`);
    if (number % 10 === 0) await pause(5);
  }
  await until('every user has its message', 60_000, async () => rightCount === count);
  const costUs = ((cpuMs() - beforeMs) * 1000) / count;
  for (const socket of [writer.socket, ...sockets]) socket.terminate();
  return `${figure(costUs)} µs of CPU per message, publishing included; ${wrongCount} reached another user`;
}

/** All connections break at once while two messages arrive per second. */
async function reconnectStorm({ httpUrl }: Service, count: number): Promise<string> {
  const broadcast = daybookBroadcast(httpUrl, 'app/live/storm', { isMultiplexed: true, token: tokenOf('root') });
  const writer = await broadcast.writer();
  const users = Array.from({ length: count }, (_, index) => ({ token: tokenOf(`${index}`, { topic: 'app/live/storm' }), place: {}, next: 0 }));
  let sentCount = 0;
  let gapsCount = 0;
  const open = (index: number): Promise<WebSocket> => {
    const user = users[index] as (typeof users)[number];
    const received = (number: number): void => {
      gapsCount += Number(number !== user.next);
      user.next = number + 1;
    };
    return broadcast.reader(received, user).then(
      (socket) => socket.on('error', () => {}),
      () => pause(500).then(() => open(index)),
    );
  };
  const allHaveAll = (): Promise<unknown> =>
    until('all users have every message', 180_000, async () => users.every(({ next }) => next === sentCount));
  let sockets = await connectAll(count, open);
  writer.send(sentCount++);
  await allHaveAll();
  const probe = new Worker(new URL('../latency-probe.ts', import.meta.url), { workerData: { url: httpUrl, token: tokenOf('root') } });
  await once(probe, 'message');
  const startMs = performance.now();
  const sending = setInterval(() => writer.send(sentCount++), 500);
  for (const socket of sockets) socket.removeAllListeners('message').terminate();
  sockets = await Promise.all(users.map((_, index) => open(index)));
  clearInterval(sending);
  await allHaveAll();
  const seconds = (performance.now() - startMs) / 1000;
  probe.postMessage('stop');
  const p99Ms = quantile(Float64Array.from((await once(probe, 'message'))[0]).sort(), 0.99);
  for (const socket of [writer.socket, ...sockets]) socket.terminate();
  return `Resumed in ${figure(seconds, 2)} s with ${gapsCount} gaps; another tenant's p99 was ${figure(p99Ms, 2)} ms`;
}

async function usersInTurn({ httpUrl, zooKeeperPort }: Service, count: number): Promise<string> {
  const nodesCount = async (): Promise<number> => {
    const socket = connect(zooKeeperPort as number, '127.0.0.1');
    socket.write('srvr');
    return Number(/Node count: (\d+)/.exec(await text(socket))?.[1]);
  };
  const broadcast = daybookBroadcast(httpUrl, 'app/live/turns', { isMultiplexed: true });
  const visit = async (index: number): Promise<void> => {
    const token = tokenOf(`user-${index}`, { topic: 'app/live/turns', filter: 'key = $role' });
    const socket = await broadcast.reader(() => {}, { token });
    socket.close();
    await once(socket, 'close');
  };
  await visit(-1);
  const before = await nodesCount();
  await forEachOf(Array(count).keys(), connectingAtOnce, visit);
  return `ZooKeeper had ${before} nodes before and ${await nodesCount()} after`;
}

export async function users(run: Run): Promise<Report> {
  await run.servers();
  const settings = [...withTokens, ...run.settings.daybook];
  const events = [
    ['Each user reads its own key of one topic', 10_000, () => startDaybook(settings), ownMessages],
    ['All reconnect at once', 15_000, () => startDaybook(settings), reconnectStorm],
    ['Distinct users connect in turn', 100_000, () => startCluster(1, settings), usersInTurn],
  ] as const;
  const table = [['Event', 'Users', 'Result']];
  for (const [name, size, start, measure] of events) {
    if (!run.rows.test(name)) continue;
    const count = Math.ceil(size * run.scale);
    const service = await start();
    try {
      const { admin } = new Client({ url: service.httpUrl, token: tokenOf('root') });
      await admin.put('tenants/app', { allowedClusters: (await admin.get('clusters')) as string[] });
      await admin.put('namespaces/app/live', { retention_policies: { retentionTimeInMinutes: 60, retentionSizeInMB: 100 } });
      await untilQuiet();
      table.push(progress([name, figure(count), await measure(service, count)]));
    } finally {
      await service.stop();
    }
  }
  return { caption: 'One turn', table };
}
