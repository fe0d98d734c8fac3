import { forEachOf } from '@daybook/runtime';
import { pause, until } from '../../chaos/processes.ts';
import type { Connection, Publisher } from '../drivers/driver.ts';
import { WebSocketDriver } from '../drivers/websocket.ts';
import { fill, waitMaxMs } from '../load.ts';
import { figure, progress, type Report, type Run } from '../section.ts';
import type { Server } from '../servers.ts';

interface Trial {
  readonly server: Server;
  readonly driver: WebSocketDriver;
  readonly size: number;
  /** Records the server's CPU time since the previous step, per operation. */
  step(name: string, operations?: number): void;
}

const times = (count: number, task: (index: number) => Promise<unknown>): Promise<void> =>
  forEachOf(Array(count).keys(), 100, async (index) => void (await task(index)));

async function topics({ server, size, step }: Trial): Promise<void> {
  const topic = (index: number): WebSocketDriver => new WebSocketDriver(server.httpUrl, `topic-${index}`);
  await times(size, (index) => topic(index).admin('PUT', '/subscription/bench'));
  step('create');
  const unloadedCount = Math.ceil(size / 10);
  await times(unloadedCount, (index) => topic(index).admin('PUT', '/unload'));
  step('unload', unloadedCount);
}

async function subscriptions({ driver, size, step }: Trial): Promise<void> {
  const total = 500;
  let received = 0;
  const consumers: Connection[] = [];
  await times(size, async (index) => consumers.push(await driver.consumer(() => received++, `subscription-${index}`)));
  step('subscribe');
  await fill(driver, { total, messageBytes: 100, inFlight: 50 });
  await until('every subscription has every message', waitMaxMs, () => received >= total * size);
  step('deliver', received);
  for (const consumer of consumers) consumer.close();
}

/** Half are producers and half are consumers of one subscription. */
async function sockets({ driver, size, step }: Trial, query = 'subscriptionType=Shared'): Promise<void> {
  const rounds = 20;
  let received = 0;
  const consumers: Connection[] = [];
  const publishers: Publisher[] = [];
  await times(Math.ceil(size / 2), async () => {
    consumers.push(await driver.consumer(() => received++, `bench?${query}`));
    publishers.push(await driver.publisher(100, () => undefined));
  });
  step('connect');
  for (let round = 1; round <= rounds; round++) {
    for (const publisher of publishers) publisher.send();
    await until('the round is delivered', waitMaxMs, () => received >= round * publishers.length);
  }
  step('deliver', received);
  for (const connection of [...consumers, ...publishers]) connection.close();
  await until(
    'the sockets are closed',
    waitMaxMs,
    async () => !/"(consumer|producer)Name"/.test(await pause(200).then(() => driver.admin('GET', '/stats'))),
  );
  step('close');
}

/** All are due at the same time. */
async function delayed({ driver, size, step }: Trial): Promise<void> {
  const deliverAt = Date.now() + 5000 + Math.round(size / 25);
  let received = 0;
  const consumer = await driver.consumer(() => {
    if (Date.now() < deliverAt) throw new Error('a delayed message was delivered early');
    received++;
  }, 'bench?subscriptionType=Shared');
  await fill({ publisher: (bytes, onReceipt) => driver.publisher(bytes, onReceipt, { deliverAt }) }, { total: size, messageBytes: 100 });
  if (received > 0) throw new Error('the messages were due before all were published: lower --scale');
  step('publish');
  await until('the delayed messages are delivered', waitMaxMs, () => received >= size);
  step('deliver');
  consumer.close();
}

/** Acknowledges every other message, reloads the topic, and acknowledges the rest. */
async function holes({ driver, size, step }: Trial): Promise<void> {
  const backlogIs = (count: number): Promise<number> =>
    until(`a backlog of ${count}`, waitMaxMs, async () =>
      (await pause(200).then(() => driver.admin('GET', '/stats'))).includes(`"msgBacklog":${count},`),
    );
  await driver.create({ isSubscribed: true });
  let received = 0;
  const first = await driver.consumer(() => received++ % 2 === 0, 'bench?pullMode=true');
  await fill(driver, { total: 2 * size, messageBytes: 10 });
  await backlogIs(size);
  first.close();
  step('make');
  await driver.admin('PUT', '/unload');
  const second = await driver.consumer(() => true);
  await backlogIs(0);
  step('fill');
  second.close();
}

const workloads = [
  { name: 'topics', size: 100_000, workload: topics },
  { name: 'subscriptions', size: 1000, workload: subscriptions },
  { name: 'sockets', size: 10_000, workload: sockets },
  { name: 'Key_Shared sockets', size: 10_000, workload: (trial: Trial) => sockets(trial, 'subscriptionType=Key_Shared&ackTimeoutMillis=60000') },
  { name: 'delayed messages', size: 1_000_000, workload: delayed },
  { name: 'acknowledgement holes', size: 1_000_000, workload: holes },
];

async function measure(run: Run, workload: (trial: Trial) => Promise<void>, size: number): Promise<{ cpuUs: Map<string, string>; peakMiB: string }> {
  // The default limits would stop delivery long before a million holes.
  const server = (await run.start('daybook', ['maxUnackedMessagesPerConsumer=0', 'maxUnackedMessagesPerSubscription=0'])) as Server;
  try {
    const steps = new Map<string, string>();
    let cpuMs = server.cpuMs();
    const step = (name: string, operations = size): void => {
      steps.set(name, figure(((server.cpuMs() - cpuMs) * 1000) / operations, 2));
      cpuMs = server.cpuMs();
    };
    await workload({ server, size, step, driver: new WebSocketDriver(server.httpUrl, 'growth') });
    return { cpuUs: steps, peakMiB: figure(server.peakMiB()) };
  } catch (error) {
    // Stopping the server resets the open sockets, whose error would hide this one.
    console.error(error);
    throw error;
  } finally {
    await server.stop();
  }
}

/** Linear growth keeps the cost of an operation the same at both sizes. */
export async function growth(run: Run): Promise<Report> {
  await run.servers();
  const table = [['Server µs per operation', 'A tenth', 'Full size', 'Peak MiB']];
  for (const { name, size, workload } of workloads.filter(({ name }) => run.rows.test(name))) {
    const count = Math.ceil(size * run.scale);
    const tenth = await measure(run, workload, Math.ceil(count / 10));
    const full = await measure(run, workload, count);
    for (const [index, [step, cpuUs]] of [...full.cpuUs].entries())
      table.push(progress([`${figure(count)} ${name}: ${step}`, tenth.cpuUs.get(step) ?? '', cpuUs, index === 0 ? full.peakMiB : '']));
  }
  return { caption: 'One turn', table };
}
