// Loads that are the same for every system.
import { pause, until } from '../cluster/processes.ts';
import type { Driver, Publisher } from './drivers/driver.ts';
import { NatsDriver } from './drivers/nats.ts';
import { WebSocketDriver } from './drivers/websocket.ts';
import { newTopic, type Run } from './section.ts';
import type { Server } from './servers.ts';

export const waitMaxMs = 600_000;

export interface Throughput {
  readonly rate: number;
  /** Of the server, per message. */
  readonly cpuUs: number;
}

export function driverOf({ httpUrl, serviceUrl }: Pick<Server, 'httpUrl' | 'serviceUrl'>, topic: string): Driver {
  return serviceUrl.startsWith('nats:') ? new NatsDriver(serviceUrl, topic) : new WebSocketDriver(httpUrl, topic);
}

/** How fast `count` grows until `end` resolves. */
export async function throughput(server: Server, count: () => number, end: Promise<unknown>): Promise<Throughput> {
  const before = { count: count(), ms: performance.now(), cpuMs: server.cpuMs() };
  await end;
  const done = count() - before.count;
  return { rate: (done * 1000) / (performance.now() - before.ms), cpuUs: ((server.cpuMs() - before.cpuMs) * 1000) / done };
}

interface Flood {
  producers?: number;
  /** Per producer. */
  inFlight?: number;
  messageBytes?: number;
  total?: number;
}

/** Sends a message for each receipt. */
export async function flood(driver: Pick<Driver, 'publisher'>, shape: Flood = {}): Promise<{ count(): number; stop(): Promise<void> }> {
  let { producers = 1, inFlight = 1000, messageBytes = 1024, total = Number.POSITIVE_INFINITY } = shape;
  let sent = 0;
  let stored = 0;
  const send = (publisher: Publisher): void => {
    if (sent >= total) return;
    sent++;
    publisher.send();
  };
  const publishers: Publisher[] = await Promise.all(
    Array.from({ length: producers }, (_, index) =>
      driver.publisher(messageBytes, () => {
        stored++;
        send(publishers[index] as Publisher);
      }),
    ),
  );
  for (const publisher of publishers) for (let i = 0; i < inFlight; i++) send(publisher);
  return {
    count: () => stored,
    async stop() {
      total = 0;
      await until('the last receipt', waitMaxMs, () => stored === sent);
      for (const publisher of publishers) publisher.close();
    },
  };
}

export async function fill(driver: Pick<Driver, 'publisher'>, shape: Flood & { total: number }): Promise<void> {
  const load = await flood(driver, shape);
  await until('the backlog is filled', waitMaxMs, () => load.count() >= shape.total);
  await load.stop();
}

/**
 * Publishes 1 KiB at a steady rate to a topic with a consumer, and returns the receipt latencies while `during` runs.
 * They count from when each message was due, so a stall shows in every message that it delays.
 */
export async function steadyLatencies(driver: Driver, rate: number, during: () => Promise<unknown>): Promise<number[]> {
  await driver.create({ isSubscribed: true });
  const latencies: number[] = [];
  const consumer = await driver.consumer(() => undefined);
  const publisher = await driver.publisher(1024, () => latencies.push(performance.now() - dueMs(latencies.length)));
  const startMs = performance.now();
  const dueMs = (index: number): number => startMs + (index * 1000) / rate;
  let sent = 0;
  const timer = setInterval(() => {
    for (const nowMs = performance.now(); dueMs(sent) <= nowMs; sent++) publisher.send();
  }, 1);
  await pause(2000);
  const warmUpCount = sent;
  await during().finally(() => clearInterval(timer));
  await until('the last receipt', waitMaxMs, () => latencies.length === sent);
  publisher.close();
  consumer.close();
  await driver.remove();
  return latencies.slice(warmUpCount);
}

/** Warms a server up for {@link steadyLatencies}. */
export async function warmAtRate(run: Run, server: Server, rate: number): Promise<void> {
  await run.warmUps.warm(server, async (seconds) => {
    let cpuMs = 0;
    await steadyLatencies(driverOf(server, newTopic()), rate, async () => {
      const beforeMs = server.cpuMs();
      await pause(seconds * 1000);
      cpuMs = server.cpuMs() - beforeMs;
    });
    return cpuMs / (rate * seconds);
  });
}
