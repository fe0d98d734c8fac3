import { defineCheck } from '../../checks.ts';
import { binaryPort } from '../../machines/brokers.ts';
import { signToken, superuser } from '../../machines/tokens.ts';
import { Topics } from '../../model/topics.ts';
import type { StepKind } from '../../program.ts';
import type { World } from '../../world.ts';
import { Sandbox, task } from './sandbox.ts';

const arrivesOnce = defineCheck('replicated-once', 'geo-replication.md', 'Geo-replication copies persistent topics asynchronously between clusters');
const staysInOrder = defineCheck('replicated-order', 'geo-replication.md', 'and stay in order per origin and partition.');

async function nameOf({ admin }: World): Promise<string> {
  return ((await admin.get('clusters')) as [string])[0];
}

async function register({ admin }: World, name: string, { brokers }: World): Promise<void> {
  await admin.put(`clusters/${name}`, {
    serviceUrl: brokers.map(({ url }) => url).join(),
    brokerServiceUrl: brokers.map(({ address }) => `pulsar://${address}:${binaryPort}`).join(),
    authenticationPlugin: 'org.apache.pulsar.client.impl.auth.AuthenticationToken',
    authenticationParameters: `token:${signToken({ sub: superuser })}`,
  });
}

/** Sends until the result is called. Each text has its origin, its key and its number. */
function keepSending({ world, producer }: Sandbox, origin: string): () => Promise<string[]> {
  const texts: string[] = [];
  let isStopped = false;
  const running = (async (): Promise<void> => {
    for (let round = 0; !isStopped; round++) {
      const keys = ['key0', 'key1', 'key2'];
      texts.push(...keys.map((key) => `${origin} ${key} ${round}`));
      await Promise.all(keys.map((key) => producer.send(`${origin} ${key} ${round}`, { key, timeoutMs: Number.POSITIVE_INFINITY })));
      await world.clock.sleep(1000);
    }
  })();
  return async () => {
    isStopped = true;
    await running;
    return texts;
  };
}

async function checkArrivals(sandbox: Sandbox, texts: readonly string[]): Promise<void> {
  const consumer = sandbox.client.consumer(sandbox.name, 'audit');
  const lastRounds = new Map<string, number>();
  for (const { text } of await sandbox.receive(arrivesOnce, consumer, texts, 120_000)) {
    const [origin, key, round] = text.split(' ');
    const last = lastRounds.get(`${origin} ${key}`) ?? -1;
    sandbox.world.check(staysInOrder, last < Number(round), () => `on a ${sandbox.shape} topic, "${text}" follows number ${last}`);
    lastRounds.set(`${origin} ${key}`, Number(round));
  }
  await consumer.close();
}

export const replicate: StepKind = task({
  name: 'replicate',
  variants: ['one way', 'both ways'],
  share: 0.03,
  apart: { storages: ['memory', 'memory', 'bookies'] },
  isBusy: true,
  text: 'replicates a topic to a second cluster, and both clusters change meanwhile',
  async perform(here, variant) {
    const { world, tenant, shape, path, namespacePath } = here;
    const names = [await nameOf(world), 'west'];
    // The documented way to add partitions or to convert involves both clusters.
    const changes = here.takeChanges().filter((change) => shape !== 'partitioned' || (change !== 'split' && change !== 'convert'));
    const there = new Sandbox(await world.startAnother({ clusterName: 'west', hasBucket: true }), tenant, shape, []);
    await register(world, 'west', there.world);
    await register(there.world, names[0] as string, world);
    await world.admin.post(`tenants/${tenant}`, { allowedClusters: names });
    await there.world.admin.put(`tenants/${tenant}`, { allowedClusters: names });
    await there.world.admin.put(namespacePath);
    await there.world.part(Topics).createTopic(there);
    const senders = variant === 'both ways' ? [here, there] : [here];
    for (const { world } of [here, there]) await world.admin.put(`${path}/subscription/audit`, 'earliest');
    for (const { world } of senders) await world.admin.post(`${namespacePath}/replication`, names);
    await world.clock.sleep(3000);
    const stops = senders.map((sender, index) => keepSending(sender, names[index] as string));
    for (const [index, change] of changes.entries()) await (index % 2 === 0 ? here : there).change(change);
    const texts = (await Promise.all(stops.map((stop) => stop()))).flat();
    for (const sandbox of [here, there]) await checkArrivals(sandbox, texts);
    there.world.kill();
  },
});
