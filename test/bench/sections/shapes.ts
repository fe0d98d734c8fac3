import { Client } from '@daybook/client';
import { pause, until } from '../../cluster/processes.ts';
import type { Connection } from '../drivers/driver.ts';
import { driverOf, fill, flood, throughput, waitMaxMs } from '../load.ts';
import { compareThroughput, type Report, type Run, type Workload } from '../section.ts';

function publish(producers: number, inFlight: number): Workload {
  return async ({ server, topic, seconds }) => {
    const driver = driverOf(server, topic);
    await driver.create();
    const load = await flood(driver, { producers, inFlight });
    await pause(seconds * 250);
    const result = await throughput(server, load.count, pause(seconds * 1000));
    await load.stop();
    await driver.remove();
    return result;
  };
}

function libraryConsumer(url: string, topic: string, onMessage: () => void): Connection {
  const client = new Client(url);
  void client.consumer(topic, 'bench').run(onMessage);
  return { close: () => void client.close() };
}

/** The backlog is what the server stores in one turn. */
function consume(partitions: number, { usesLibrary = false } = {}): Workload {
  return async ({ server, topic, seconds }) => {
    if (server.name.startsWith('Bare') || (partitions > 0 && server.name.startsWith('NATS'))) return undefined;
    if (usesLibrary && !server.name.startsWith('Daybook')) return undefined;
    const driver = driverOf(server, topic);
    await driver.create({ partitions, isSubscribed: true });
    // Opening the partitions' ledgers is not part of the turn.
    await fill(driver, { total: partitions });
    const load = await flood(driver);
    await pause(seconds * 1000);
    await load.stop();
    let received = 0;
    const onMessage = (): void => void received++;
    const consumer = usesLibrary ? libraryConsumer(server.httpUrl, topic, onMessage) : await driver.consumer(onMessage);
    await until('the first message', waitMaxMs, () => received > 0);
    const endMs = performance.now() + seconds * 1000;
    const end = until('the turn ends', waitMaxMs, () => received >= load.count() || performance.now() > endMs);
    const result = await throughput(server, () => received, end);
    consumer.close();
    await driver.remove();
    return result;
  };
}

export async function shapes(run: Run): Promise<Report> {
  const servers = await run.servers('daybook', 'baseline', 'cluster', 'pulsar', 'nats', 'nats-unsynced', 'bare-synced', 'bare-cluster', 'bare');
  return compareThroughput(run, servers, {
    '1 producer, 1,000 in flight': publish(1, 1000),
    '100 producers, 10 each': publish(100, 10),
    '100 producers, 1 each': publish(100, 1),
    Consume: consume(0),
    'Consume with `@daybook/client`': consume(0, { usesLibrary: true }),
    'Consume 16 partitions': consume(16),
    'Consume 100 partitions': consume(100),
  });
}
