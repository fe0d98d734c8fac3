import { Cluster } from '../cluster/cluster.ts';
import { pause, until } from '../cluster/processes.ts';
import { namespace, type PartitionStats, Region } from './geo-regions.ts';
import { NumberedLoad, settleMaxMs } from './load/numbered-load.ts';

export interface GeoChaosOptions {
  clustersCount: number;
  /** The run goes on beyond this until it has had its partition, with a kill before and after it. */
  seconds: number;
  partitionSeconds: number;
  log(line: string): void;
}

export interface GeoChaosResult {
  problems: string[];
  sentCount: number;
  killsCount: number;
  failoversCount: number;
  /** Messages that the replicated subscriptions got more than once. */
  repeatedCount: number;
  /** The longest wait for a local receipt during the partition. */
  partitionedSendMs: number;
  /** From the end of the partition until the backlog of that time had crossed. */
  catchUpMs: number;
  peaksMiB: number[];
}

/** A replicated subscription, whose consumer moves between the regions. */
const subscription = 'roaming';
const delayMs = 100;
const topics = ['plain', 'parted'];
const partitions = ['plain', 'parted-partition-0', 'parted-partition-1', 'parted-partition-2'];
/** Far below the replicators' timeouts, which a send that waited for the remote would have to sit out. */
const partitionedSendMaxMs = 8_000;

/**
 * Standalones replicate to each other over slow links, while each is killed in turn and one is cut off for a time. Every cluster must store
 * every message once, in the order of its origin and key, and a consumer that keeps failing over must skip none.
 */
export async function geoChaos(options: GeoChaosOptions): Promise<GeoChaosResult> {
  const servers = new Cluster({ log: options.log });
  const regions: Region[] = [];
  for (const name of 'abcdefgh'.slice(0, options.clustersCount)) regions.push(await Region.create(servers, name));
  const loads: NumberedLoad[] = [];
  try {
    await Promise.all(regions.map((region) => region.start()));
    await Promise.all(regions.map((region) => region.join(regions, delayMs)));
    await createTopics(regions);
    loads.push(...topics.map((topic) => new NumberedLoad(`${namespace}/${topic}`)));
    for (const load of loads) for (const { name, client } of regions) load.publish(name, client, 'bursts');
    return await new GeoRun(regions, loads, options).run();
  } catch (error) {
    servers.printLogs();
    throw error;
  } finally {
    for (const origin of loads.flatMap(({ origins }) => origins)) origin.stop();
    await Promise.all(regions.map((region) => region.end()));
    await servers.end();
  }
}

async function createTopics(regions: readonly Region[]): Promise<void> {
  const create = async ({ client: { admin } }: Region): Promise<void> => {
    // Another region may have been first.
    const unlessExists = (error: { status?: number }): unknown => error.status === 409 || Promise.reject(error);
    await admin.put(`persistent/${namespace}/parted/partitions`, partitions.length - 1).catch(unlessExists);
    await admin.put(`persistent/${namespace}/plain`).catch(unlessExists);
    for (const topic of topics) {
      const path = `persistent/${namespace}/${topic}/subscription/${subscription}`;
      await admin.put(path).catch(unlessExists);
      await admin.post(`${path}/replicatedSubscriptionStatus`, true);
    }
  };
  await Promise.all(regions.map(create));
}

class GeoRun {
  readonly #regions: readonly Region[];
  readonly #loads: readonly NumberedLoad[];
  readonly #options: GeoChaosOptions;
  readonly #result = { problems: [] as string[], killsCount: 0, failoversCount: 0, partitionedSendMs: 0, catchUpMs: 0 };
  #consuming: Region;

  constructor(regions: readonly Region[], loads: readonly NumberedLoad[], options: GeoChaosOptions) {
    this.#regions = regions;
    this.#loads = loads;
    this.#options = options;
    this.#consuming = regions[0] as Region;
  }

  async run(): Promise<GeoChaosResult> {
    const { seconds } = this.#options;
    const startMs = performance.now();
    const result = this.#result;
    const killUntil = async (share: number, killsMin: number): Promise<void> => {
      while (performance.now() < startMs + share * seconds * 1_000 || result.killsCount < killsMin) {
        await pause(Math.random() * seconds * 25);
        await this.#kill();
      }
    };
    await this.#consume();
    await killUntil(1 / 3, 1);
    await this.#partition();
    await killUntil(1, 2);
    await this.#untilConnected();
    await until('enough messages are sent', 120_000, () => this.#loads.reduce((sum, load) => sum + load.sentCount, 0) > 500);
    await Promise.all(this.#loads.map((load) => load.stopPublishing()));
    await this.#until('the replicators have caught up', ({ replication }) =>
      Object.values(replication).every((one) => one?.replicationBacklog === 0),
    );
    const stored = this.#loads.flatMap((load) => this.#regions.map(({ name, client }) => load.storedProblems(name, client)));
    result.problems.push(...(await Promise.all(stored)).flat());
    result.problems.push(...(await Promise.all(this.#loads.map((load) => load.problems()))).flat());
    if (result.problems.length > 0) result.problems.push(...(await this.#subscriptionStates()));
    // Otherwise a subscription that is not replicated at all would pass, by repeating everything.
    if (result.problems.length === 0)
      await this.#until('the subscription has no backlog in any cluster', ({ subscriptions }) => subscriptions[subscription]?.msgBacklog === 0);
    await Promise.all(this.#regions.map((region) => region.client.close()));
    await Promise.all(this.#regions.map((region) => region.kill9()));
    const sum = (field: 'sentCount' | 'repeatedCount'): number => this.#loads.reduce((total, load) => total + load[field], 0);
    return { ...result, sentCount: sum('sentCount'), repeatedCount: sum('repeatedCount'), peaksMiB: this.#regions.map(({ peakMiB }) => peakMiB) };
  }

  /** Every region has its turn first. After that, chance also kills one twice in a row, before it has caught up. */
  async #kill(): Promise<void> {
    const { killsCount } = this.#result;
    const region = (this.#regions[killsCount] ?? this.#regions[Math.floor(Math.random() * this.#regions.length)]) as Region;
    await region.kill9();
    this.#result.killsCount++;
    this.#options.log(`${region.name} is killed`);
    if (region === this.#consuming) await this.#failOver();
    await pause(Math.random() * this.#options.seconds * 5);
    await region.start();
  }

  async #consume(): Promise<void> {
    await Promise.all(this.#loads.map((load) => load.consume(this.#consuming.client, subscription, 'Failover')));
  }

  async #failOver(): Promise<void> {
    this.#consuming = this.#regions[(this.#regions.indexOf(this.#consuming) + 1) % this.#regions.length] as Region;
    await this.#consume();
    this.#result.failoversCount++;
  }

  /** Cuts off the consumers' region. They fail over half way, when each side has messages that the other lacks. */
  async #partition(): Promise<void> {
    const { partitionSeconds, log } = this.#options;
    const origins = this.#loads.flatMap((load) => load.origins);
    const untilConfirmed = (): Promise<number> => {
      const counts = origins.map(({ sentCount }) => sentCount);
      return until('local sends are confirmed', 30_000, () => origins.every(({ confirmedCount }, index) => confirmedCount > (counts[index] ?? 0)));
    };
    await Promise.all([this.#untilConnected(), untilConfirmed()]);
    const region = this.#consuming;
    region.isolate(true);
    log(`${region.name} is cut off for ${partitionSeconds} s`);
    for (const origin of origins) origin.longestMs = 0;
    await pause(partitionSeconds * 500);
    await this.#failOver();
    await pause(partitionSeconds * 500);
    await untilConfirmed();
    const longestMs = Math.round(Math.max(...origins.map((origin) => origin.longestMs)));
    this.#result.partitionedSendMs = longestMs;
    if (longestMs > partitionedSendMaxMs) this.#result.problems.push(`a local send took ${longestMs} ms during the partition`);
    const backlogOf = ({ replication }: PartitionStats): number => Math.max(...Object.values(replication).map((one) => one?.replicationBacklog ?? 0));
    const backlog = backlogOf(await region.stats('plain'));
    log(`the partition ends, with ${backlog} entries of the plain topic waiting in ${region.name}`);
    region.isolate(false);
    // 100 entries are about two seconds of one topic.
    this.#result.catchUpMs = Math.round(await this.#until('the backlog of the partition has crossed', (stats) => backlogOf(stats) < 100));
  }

  /** Tells a skipped message from a stalled consumer. */
  #subscriptionStates(): Promise<string[]> {
    const stateOf = async ({ name, client }: Region, partition: string): Promise<string> =>
      `${partition} in ${name}: ${JSON.stringify(await client.admin.get(`persistent/${namespace}/${partition}/subscription/${subscription}/explain`))}`;
    return Promise.all(this.#regions.flatMap((region) => partitions.map((partition) => stateOf(region, partition))));
  }

  /** Also proves that no replicator has got round its proxy, as it could by following a lookup. */
  async #untilConnected(): Promise<void> {
    await this.#until('every replicator is connected through its proxy', ({ replication }, region) =>
      [...region.entrances].every(([{ name }, { binary }]) => {
        const { connected, inboundConnection = '' } = replication[name] ?? {};
        return connected && binary.connectsFrom(Number(inboundConnection.split(':').at(-1)));
      }),
    );
  }

  /** Waits until something holds for every partition in every region. */
  async #until(what: string, holds: (stats: PartitionStats, region: Region) => boolean): Promise<number> {
    let obstacle = '';
    const holdsEverywhere = async (): Promise<boolean> => {
      for (const region of this.#regions)
        for (const partition of partitions) {
          const stats = await region.stats(partition);
          if (holds(stats, region)) continue;
          obstacle = `${partition} in ${region.name}: ${JSON.stringify(stats)}`;
          await pause(100);
          return false;
        }
      return true;
    };
    return until(what, settleMaxMs, holdsEverywhere).catch((error: Error) => Promise.reject(new Error(`${error.message}; ${obstacle}`)));
  }
}
