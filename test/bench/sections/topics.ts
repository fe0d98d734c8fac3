// What one topic costs a cluster's servers, and what a cluster's events cost with many topics.
import { readFileSync } from 'node:fs';
import { connect } from 'node:net';
import { text } from 'node:stream/consumers';
import { Client } from '@daybook/client';
import { forEachOf } from '@daybook/runtime';
import type { Member } from '../../cluster/member.ts';
import { pause, until } from '../../cluster/processes.ts';
import { call, WebSocketDriver } from '../drivers/websocket.ts';
import { untilQuiet } from '../machine.ts';
import { ratioTitle } from '../page.ts';
import { respondsOk, type Service } from '../processes.ts';
import { startPulsarCluster } from '../pulsar-cluster.ts';
import { figure, progress, type Report, type Run } from '../section.ts';
import { type Server, startCluster, startDaybook } from '../servers.ts';

const inFlight = 64;
const waitMaxMs = 900_000;
const waitingClientsCount = 50;

function each(count: number, task: (index: number) => Promise<unknown>): Promise<void> {
  return forEachOf(Array(count).keys(), inFlight, async (index) => void (await task(index)));
}

async function zooKeeperRequests({ zooKeeperPort }: Service): Promise<number> {
  const socket = connect(zooKeeperPort as number, '127.0.0.1');
  socket.write('srvr');
  return Number(/Received: (\d+)/.exec(await text(socket))?.[1]);
}

async function costOf(service: Service, work: () => Promise<unknown>): Promise<{ ms: number; cpuMs: number; requests: number }> {
  await untilQuiet();
  const requests = await zooKeeperRequests(service);
  const cpuMs = service.cpuMs();
  const startMs = performance.now();
  await work();
  return { ms: performance.now() - startMs, cpuMs: service.cpuMs() - cpuMs, requests: (await zooKeeperRequests(service)) - requests };
}

async function publishOnce(driver: WebSocketDriver): Promise<void> {
  let received = (): void => {};
  const receipt = new Promise<void>((resolve) => (received = resolve));
  const publisher = await driver.publisher(1, () => received());
  publisher.send();
  await receipt;
  publisher.close();
}

function lifeOfTopics({ httpUrl }: Service, count: number, prefix: string): Record<string, () => Promise<unknown>> {
  const all = (task: (driver: WebSocketDriver) => Promise<unknown>) => () =>
    each(count, (index) => task(new WebSocketDriver(httpUrl, `${prefix}-${index}`)));
  return {
    'Create, with a subscription and a message': all((driver) => driver.admin('PUT', '/subscription/bench').then(() => publishOnce(driver))),
    'Connect and publish': all(publishOnce),
    Unload: () => call('PUT', `${httpUrl}/admin/v2/namespaces/public/default/unload`),
    'Load and publish': all(publishOnce),
    'An idle minute': () => pause(prefix === 'warm' ? 0 : 60_000),
    Delete: all((driver) => driver.admin('DELETE', '?force=true')),
  };
}

/** One broker and three bookies. The systems run one after the other, because an idle JVM uses CPU too. */
export async function topics(run: Run): Promise<Report> {
  await run.servers();
  const count = Math.ceil(1000 * run.scale);
  const systems = (['daybook', 'pulsar'] as const).filter((system) => run.systems.includes(system));
  const rows = new Map<string, { cpuMs: number[]; requests: number[] }>();
  for (const system of systems) {
    const service = await (system === 'daybook'
      ? startCluster(1, run.settings.daybook)
      : startPulsarCluster(['webSocketServiceEnabled=true', ...run.settings.pulsar]));
    try {
      await until('the default namespace', 60_000, () => pause(100).then(() => respondsOk(`${service.httpUrl}/admin/v2/namespaces/public/default`)));
      await run.warmUps.warm(service, async () => {
        const warmUpCount = Math.ceil(count / 10);
        const cpuMs = service.cpuMs();
        for (const work of Object.values(lifeOfTopics(service, warmUpCount, 'warm'))) await work();
        return (service.cpuMs() - cpuMs) / warmUpCount;
      });
      for (const [name, work] of Object.entries(lifeOfTopics(service, count, 'topic'))) {
        const { cpuMs, requests } = await costOf(service, work);
        const row = rows.get(name) ?? { cpuMs: [], requests: [] };
        rows.set(name, { cpuMs: [...row.cpuMs, cpuMs / count], requests: [...row.requests, requests / count] });
      }
    } finally {
      await service.stop();
    }
  }
  const ratio = ([ours = 0, theirs = 0]: number[]): string[] => (systems.length < 2 ? [] : [theirs < 0.05 ? '' : (ours / theirs).toFixed(2)]);
  const cells = (values: number[]): string[] => [...values.map((value) => value.toFixed(1)), ...ratio(values)];
  const table = [
    ['Per topic', 'Figure', ...systems.map((system) => (system === 'daybook' ? 'Daybook' : 'Pulsar')), ...(systems.length < 2 ? [] : [ratioTitle])],
  ];
  for (const [name, { cpuMs, requests }] of rows)
    table.push([name, 'Server CPU, ms', ...cells(cpuMs)], ['', 'ZooKeeper requests', ...cells(requests)]);
  return { caption: `One turn of ${figure(count)} topics ${run.warmUps.text}`, table };
}

/** A standalone whose topics are all loaded, and have a subscription each. */
export async function idleTopics(run: Run): Promise<Report> {
  await run.servers();
  const count = Math.ceil(100_000 * run.scale);
  const server = await startDaybook(run.settings.daybook);
  const table = [['Idle minute', 'Share of a core', 'Resident MiB']];
  try {
    await each(count, (index) => new WebSocketDriver(server.httpUrl, `topic-${index}`).admin('PUT', '/subscription/bench'));
    for (const name of ['First', 'Second']) {
      const cpuMs = server.cpuMs();
      await pause(60_000);
      table.push(progress([name, `${figure((server.cpuMs() - cpuMs) / 600, 2)}%`, figure(residentMiB([server.process.pid]))]));
    }
  } finally {
    await server.stop();
  }
  return { caption: `One turn with ${figure(count)} topics`, table };
}

/** A cluster with many topics. `public/default/topic-N` has a subscription and one message for each round. */
class ManyTopics {
  roundsCount = 0;
  readonly #cluster: Server;
  readonly #count: number;

  constructor(cluster: Server, count: number) {
    this.#cluster = cluster;
    this.#count = count;
  }

  async create(): Promise<void> {
    await each(this.#count, (index) => new WebSocketDriver(this.#cluster.httpUrl, `topic-${index}`).admin('PUT', '/subscription/bench'));
    await this.publishToEach();
  }

  async publishToEach(): Promise<void> {
    const body = JSON.stringify({ messages: [{ payload: String(this.roundsCount++) }] });
    const isStored = (index: number): Promise<boolean> =>
      call('POST', `${this.#cluster.httpUrl}/topics/persistent/public/default/topic-${index}`, body).then(
        (response) => response.includes('"errorCode":0'),
        () => pause(200).then(() => false),
      );
    await each(this.#count, (index) => until(`topic-${index} takes a message`, waitMaxMs, () => isStored(index)));
  }

  /** The longest wait for a receipt among producers that publish twice a second through `url`, or else the first broker. */
  async longestPauseDuring(url: string, event: () => Promise<unknown>, payload = 'next'): Promise<string> {
    const client = new Client({ url: [...new Set([url, this.#cluster.httpUrl])], timeoutMs: waitMaxMs });
    const producers = Array.from({ length: waitingClientsCount }, (_, index) => client.producer(`waiting-${index}`));
    await Promise.all(producers.map((producer) => producer.send('first')));
    let isOver = false;
    let longestMs = 0;
    const loops = producers.map(async (producer, index) => {
      for (await pause(10 * index); !isOver; await pause(500)) {
        const startMs = performance.now();
        await producer.send(payload);
        longestMs = Math.max(longestMs, performance.now() - startMs);
      }
    });
    await event().finally(() => (isOver = true));
    await Promise.all(loops);
    await client.close();
    return `Longest pause ${figure(longestMs / 1000, 2)} s`;
  }

  async readAll(): Promise<void> {
    const client = new Client({ url: this.#cluster.httpUrl, timeoutMs: waitMaxMs });
    const consumer = client.consumer({ pattern: 'persistent://public/default/topic-.*' }, 'bench');
    const seen = new Set<string>();
    for (const deadlineMs = performance.now() + waitMaxMs; seen.size < this.roundsCount * this.#count;) {
      if (performance.now() > deadlineMs) throw new Error(`only ${seen.size} of ${this.roundsCount * this.#count} messages arrived`);
      const message = await consumer.receive();
      if (message !== undefined) seen.add(`${message.topic} ${message.text}`);
      message?.ack();
    }
    await client.close();
  }
}

function residentMiB(pids: readonly number[]): number {
  return pids.reduce((sum, pid) => sum + Number(/VmRSS:\s*(\d+)/.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))?.[1]) / 1024, 0);
}

async function loadedCountAt(url: string): Promise<number> {
  return Number(/^daybook_topics\S* (\d+)/m.exec(await call('GET', `${url}/metrics`))?.[1]);
}

/** Two brokers and three bookies. The CPU is that of the processes that the cluster began with. */
export async function failover(run: Run): Promise<Report> {
  await run.servers();
  const count = Math.ceil(10_000 * run.scale);
  const service = await startCluster(2, ['forceDeleteNamespaceAllowed=true', ...run.settings.daybook]);
  const many = new ManyTopics(service, count);
  const brokers = service.cluster.brokers;
  const table = [['Event', 'Seconds', 'Server CPU, s', 'ZooKeeper requests', 'Result']];
  const measure = async (name: string, work: () => Promise<unknown>): Promise<void> => {
    if (table.length > 1 && !run.rows.test(name)) return;
    let result: unknown;
    const { ms, cpuMs, requests } = await costOf(service, async () => (result = await work()));
    table.push(progress([name, figure(ms / 1000), figure(cpuMs / 1000), figure(requests), typeof result === 'string' ? result : '']));
  };
  const third = await service.cluster.addBroker({
    flags: ['--host', '127.0.0.1'],
    settings: { brokerServicePort: -1 },
    isReady: ({ url }) => respondsOk(`${url}/readyz`),
  });
  const addBroker = async (): Promise<void> => {
    await third.start();
    await until('the new broker has topics', 90_000, () => pause(1000).then(async () => (await loadedCountAt(third.url)) > 0));
  };
  try {
    await measure('Create, and publish to each', () => many.create());
    await measure('Idle minute', () => pause(60_000).then(() => `Brokers use ${figure(residentMiB(brokers.map(({ pid }) => pid)))} MiB`));
    await measure('List, and run doctor', async () => {
      await call('GET', `${service.httpUrl}/admin/v2/persistent/public/default`);
      await call('GET', `${service.httpUrl}/admin/v2/broker-stats/cluster/problems`);
    });
    await measure('Publish to each', () => many.publishToEach());
    await measure('Kill a broker, and publish to each', async () => {
      const victim = brokers[1] as Member;
      const loadedCount = await loadedCountAt(victim.url);
      const kill = (): Promise<unknown> => Promise.all([victim.kill9(), many.publishToEach()]);
      return `${await many.longestPauseDuring(service.httpUrl, kill)}, ${figure(loadedCount)} topics`;
    });
    await measure('Add a broker, until it serves a waiting client', () => many.longestPauseDuring(service.httpUrl, addBroker, 'x'.repeat(64 * 1024)));
    if (third.isRunning) await pause(10_000).then(() => many.publishToEach());
    await measure('Shut down that broker', async () => {
      if (!third.isRunning) return undefined;
      const loadedCount = await loadedCountAt(third.url);
      return `${await many.longestPauseDuring(third.url, () => third.stop().then(() => pause(2000)))}, ${figure(loadedCount)} topics`;
    });
    await measure('Read all through one pattern', () => many.readAll());
    await measure('Delete the namespace', () => call('DELETE', `${service.httpUrl}/admin/v2/namespaces/public/default?force=true`));
  } finally {
    await service.stop();
  }
  return { caption: `One turn with ${figure(count)} topics`, table };
}
