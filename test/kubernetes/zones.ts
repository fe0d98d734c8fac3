import { execFile } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { promisify } from 'node:util';
import { Client, type ClientOptions, type ConnectionEvent } from '@daybook/client';
import type { Published } from '../chaos/clients.ts';
import { findLosses } from '../chaos/losses.ts';
import { pause } from '../cluster/processes.ts';
import { chart, type Values } from './cluster.ts';
import type { World } from './world.ts';

/** One broker and one ZooKeeper server in each zone, and requests that three nodes on two cores can meet. */
export const zonedValues: Values = {
  'zookeeper.replicas': 3,
  'broker.replicas': 3,
  'autorecovery.replicas': 2,
  'broker.service.preferSameZone': 'true',
  'spread.zones': 'DoNotSchedule',
};

const [, hosts = '', zones = ''] =
  /^spread: { hosts: (\w+), zones: (\w+) }$/m.exec(readFileSync(new URL(`../../${chart}/values-production.yaml`, import.meta.url), 'utf8')) ?? [];
/** With the spread constraints of the production values. */
export const productionSpread: Values = { ...zonedValues, 'spread.hosts': hosts, 'spread.zones': zones };

export interface Report {
  problems: { kind: string; summary: string }[];
  scaling?: { replicas: number; daysUntilFull?: number; reason: string; decisions: { from: number; to: number; reason: string }[] };
}

/** An application on Daybook's client, which reconnects and resends. It knows the address of every node. */
export class Application {
  readonly client: Client;
  readonly published: Published[] = [];
  readonly errors: string[] = [];
  readonly #events: { atMs: number; event: ConnectionEvent }[] = [];
  readonly #world: World;
  readonly #topic: string;
  readonly #producer: ReturnType<Client['producer']>;
  #sending: Promise<void> | undefined;
  #isStopped = false;

  private constructor(world: World, topic: string, options: ClientOptions) {
    this.#world = world;
    this.#topic = topic;
    this.client = new Client({ ...options, onConnection: (event) => this.#events.push({ atMs: performance.now(), event }) });
    this.#producer = this.client.producer(topic);
  }

  /** Creates a topic with the subscription `keeper`. With `node`, it tries until the client has chosen that one. */
  static async connect(world: World, topic: string, node?: string): Promise<Application> {
    const nodes = await world.cluster.nodes();
    const options = { url: nodes.map(({ url }) => url), token: await world.token(), timeoutMs: 120_000 };
    for (let attempt = 0; attempt < 100; attempt++) {
      const application = new Application(world, topic, options);
      await application.client.admin.put(`persistent/public/default/${topic}/subscription/keeper`, 'earliest').catch((error: { status?: number }) => {
        if (error.status !== 409) throw error;
      });
      await application.#producer.ready();
      if (node === undefined || application.#events[0]?.event.url === nodes.find(({ name }) => name === node)?.url) return application;
      await application.close();
    }
    throw new Error(`the client never chose ${node}`);
  }

  /** Sends `count` numbered messages at a time, every 100 ms at most. */
  publish({ count = 1, payloadBytes = 0 } = {}): void {
    const send = async (number: number): Promise<void> => {
      const messageId = await this.#producer.send(String(number).padEnd(payloadBytes));
      this.published.push({ number, messageId, atMs: performance.now() });
    };
    this.#sending = (async () => {
      for (let next = 0; !this.#isStopped;) {
        const sends = Array.from({ length: count }, () => send(next++).catch((error) => this.errors.push(String(error))));
        await Promise.all([...sends, pause(100)]);
      }
    })();
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    await this.#sending;
  }

  /** What the client did since then, to explain a pause. */
  eventsSince(sinceMs: number): string {
    const events = this.#events.filter(({ atMs }) => atMs > sinceMs);
    return events
      .map(({ atMs, event }) => `${((atMs - sinceMs) / 1000).toFixed(1)} s ${event.kind} ${event.url} ${event.error?.message ?? ''}`)
      .join('; ');
  }

  /** The longest time without a receipt, including the present one. */
  longestPauseMs(sinceMs: number): number {
    const times = [sinceMs, ...this.published.map(({ atMs }) => atMs).filter((atMs) => atMs > sinceMs), performance.now()];
    return times.reduce((longest, atMs, index) => Math.max(longest, atMs - (times[index - 1] ?? atMs)), 0);
  }

  /** Stops, and reads every acknowledged message again. */
  async verify(): Promise<void> {
    await this.stop();
    const { cluster } = this.#world;
    const url = `${cluster.url.replace(/^http/, 'ws')}/ws/v2/reader/persistent/public/default/${this.#topic}?messageId=earliest&token=${await this.#world.token()}`;
    const problems = [...this.errors, ...(await this.#world.until('the topic can be read', 120_000, () => findLosses(this.published, url)))];
    if (problems.length > 0) throw new Error(`${this.#topic}: ${problems.slice(0, 5).join('; ')}`);
  }

  async close(): Promise<void> {
    this.#isStopped = true;
    await this.client.close({ timeoutMs: 1_000 }).catch(() => undefined);
  }
}

export function doctor(world: World): Promise<Report> {
  return world.rest('broker-stats/cluster/problems');
}

/** The node of the broker that serves a topic. */
export async function ownerNode(world: World, topic: string): Promise<string> {
  const { ownerBroker } = await world.rest<{ ownerBroker: string }>(`persistent/public/default/${topic}/stats`);
  const pod = (await world.cluster.pods('broker')).find(({ address }) => ownerBroker.startsWith(`${address}:`));
  if (pod === undefined) throw new Error(`no pod has the address of ${ownerBroker}`);
  return pod.node;
}

/** Waits for all three servers, because losing a zone before the previous one has rejoined is a double failure. */
export function zooKeeperLeaderNode(world: World): Promise<string> {
  const { cluster } = world;
  return world.until('ZooKeeper has a leader and two followers', 120_000, async () => {
    const pods = await cluster.pods('zookeeper');
    const states = await Promise.all(
      pods.map(({ name }) => cluster.exec(name, ['bash', '-c', 'exec 3<>/dev/tcp/127.0.0.1/2181; printf srvr >&3; cat <&3'])),
    );
    return states.every((state) => state.includes('Mode: ')) && pods[states.findIndex((state) => state.includes('Mode: leader'))]?.node;
  });
}

export async function localCluster(...words: string[]): Promise<void> {
  await promisify(execFile)('test/kubernetes/local/cluster.sh', words, { timeout: 300_000 });
}

/** Runs `during` while a node is dead or cut off, and the tests call the brokers through another one. */
export async function without<T>(world: World, { node, how }: { node: string; how: 'kill' | 'cut' }, during: () => Promise<T>): Promise<T> {
  const control = (command: string) => localCluster(command, node.replace('node', ''));
  await world.cluster.avoid(node);
  await control(how);
  try {
    return await during();
  } finally {
    await control(how === 'kill' ? 'start' : 'connect');
  }
}

/** Waits until every ledger has a replica in each of the three zones, by the nodes of the pods and not by what Daybook believes. */
export async function untilSpread(world: World): Promise<void> {
  await world.until('every ledger spans three zones', 240_000, async () => {
    const nodes = new Map((await world.cluster.pods('bookie')).map(({ name, node }) => [name, node]));
    const ensembles = (await world.records()).flatMap((record) => record.ensembles);
    const shared = ensembles.find((ensemble) => new Set(ensemble.map((name) => nodes.get(name))).size < ensemble.length);
    if (shared !== undefined) throw new Error(`the ensemble ${shared} shares a zone`);
    return true;
  });
}
