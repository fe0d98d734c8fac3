import type { DescribedRoute } from '@daybook/broker/testing';
import type { ClientError, ConsumerMessage } from '@daybook/client';
import { defineCheck } from '../../checks.ts';
import { ask, pathOf, routes } from '../../machines/routes.ts';
import { signToken, superuser } from '../../machines/tokens.ts';
import type { StepKind } from '../../program.ts';
import { diagnose, expectSeries, scrape } from '../inspecting.ts';
import { type Sandbox, task } from './sandbox.ts';

const isClear = defineCheck('extreme-unclear', 'reference/rest-api.md', 'invalid request; 412 where Pulsar uses it for names, states and values');
const neverEarly = defineCheck('extreme-delay', 'jobs.md', 'never early, also across restarts');
const staysUsable = defineCheck('extreme-option', 'client.md', 'invalid argument, option name or option value');

/** The last time that a `Date` can hold, in the year 275,760. */
const dateMsMax = 8_640_000_000_000_000n;
/** The ends of the ranges of timers, dates, numbers and 64-bit integers, and the first values beyond them. */
const large = [2n ** 31n - 1n, dateMsMax, 2n ** 53n - 1n, 2n ** 63n - 1n].flatMap((max) => [max, max + 1n]);
const extremes = [-1n, 0n, ...large];
/** Routes take other parameters as names. */
const numericParameters = /\{(what|time|seconds|id|number|entry|ledger|version|partition|other)\}/g;
const requestsCount = 80;

/** Returns false after a clear refusal. */
async function isAccepted({ world }: Sandbox, what: string, call: () => Promise<unknown>): Promise<boolean> {
  try {
    await call();
    return true;
  } catch (error) {
    const { code, status = 400, message } = error as ClientError;
    const isRefusal = code === 'BAD_ARGUMENT' || (code === 'REFUSED' && status < 500) || (code === 'SEND_FAILED' && message.includes('not stored'));
    world.check(staysUsable, isRefusal, () => `${what} gave ${code}: ${error}`);
    return false;
  }
}

async function request({ world }: Sandbox, method: string, path: string, body?: string): Promise<string> {
  const reply = await ask(world, method, `${world.brokers[0]?.url}${path}`, signToken({ sub: superuser }), body);
  world.check(isClear, reply.status < 500, () => `${method} ${path} ${body ?? ''} gave ${reply.status} ${reply.body.slice(0, 200)}`);
  return reply.body;
}

async function delays(sandbox: Sandbox): Promise<void> {
  const { client, name, producer } = sandbox;
  const consumer = client.consumer(name, 'billing', { type: 'Shared', start: 'earliest' });
  await consumer.ready();
  const due: string[] = [];
  // The figures show only the earliest time, so the latest one is sent first.
  for (const value of extremes.toReversed()) {
    const text = `after ${value}`;
    const wasSent = await isAccepted(sandbox, `a delay of ${value}`, () => producer.send(text, { key: 'ann', deliverAfterMs: Number(value) }));
    if (wasSent && value <= 0n) due.push(text);
    if (value < dateMsMax) continue;
    for (const field of ['deliverAt', 'deliverAfterMs'])
      await request(sandbox, 'POST', `/topics/persistent/${name}`, `{"messages":[{"payload":"${field} ${value}","${field}":${value}}]}`);
    await sandbox.world.clock.sleep(1000);
    await inspect(sandbox);
  }
  await sandbox.consume(neverEarly, consumer, due);
  await sandbox.change();
  await sandbox.change();
  const later = await sandbox.send();
  await sandbox.consume(neverEarly, consumer, later);
}

/** A consumer with such an option is refused, or gets the messages. */
async function options(sandbox: Sandbox): Promise<void> {
  const { client, name, world } = sandbox;
  const random = world.queue.random.fork('extremes');
  await world.admin.put(`${sandbox.path}/subscription/audit`, 'earliest');
  const texts = await sandbox.send();
  await sandbox.change();
  for (const option of ['prefetchCount', 'retryDelayMs', 'retryDelayMaxMs', 'ackTimeoutMs', 'concurrencyPerKey'])
    for (const value of extremes.filter(() => random.chance(0.3))) {
      await isAccepted(sandbox, `a consumer with the ${option} ${value}`, async () => {
        const one = client.consumer(name, `${option}${value}`, { type: 'Shared', start: 'earliest', [option]: Number(value) });
        await one.ready();
        for (const message of await sandbox.receive<ConsumerMessage>(staysUsable, one, texts)) message.nack();
        await sandbox.stats();
        await one.close();
      });
    }
}

/** Every number in a path, query or body of a route on a topic, with the extremes and its declared limits. */
function requestsOf(route: DescribedRoute, names: Readonly<Record<string, string>>): [string, string, string?][] {
  const { method, path, schema } = route;
  const inPath = Array.from(path.matchAll(numericParameters), ([, name]) => name as string);
  const inQuery = Object.entries(schema.querystring?.properties ?? {}).filter(
    ([, one]) => one.enum === undefined && one.description !== 'true or false',
  );
  const inBody = Object.entries(schema.body?.properties ?? {}).filter(([, { type }]) => type?.includes('integer'));
  const body = schema.body && '{}';
  return [
    ...inPath.flatMap((name) => extremes.map((value) => [method, pathOf(route, { ...names, [name]: `${value}` }), body])),
    ...inQuery.flatMap(([name]) => extremes.map((value) => [method, `${pathOf(route, names)}?${name}=${value}`, body])),
    ...inBody.flatMap(([name, { minimum = 0, maximum = 0 }]) =>
      [...extremes, minimum - 1, minimum, maximum, maximum + 1].map((value) => [method, pathOf(route, names), `{"${name}":${value}}`]),
    ),
  ] as [string, string, string?][];
}

async function routeParameters(sandbox: Sandbox): Promise<void> {
  const { world, tenant, path } = sandbox;
  await world.admin.put(`${path}/subscription/billing`, 'earliest');
  await sandbox.send();
  await sandbox.change();
  const names = { tenant, namespace: 'own', topic: 'events', subscription: 'billing', domain: 'persistent', policy: 'retention' };
  // The topic has to stay, and a backup's routes would lock it.
  const usable = routes.filter((route) => route.path.includes('{topic}') && route.method !== 'DELETE' && !/backup|terminate/.test(route.path));
  const all = usable.flatMap((route) => requestsOf(route, names));
  const random = world.queue.random.fork('extremes');
  for (const one of all) if (random.chance(requestsCount / all.length)) await request(sandbox, ...one);
  await sandbox.change();
}

async function inspect(sandbox: Sandbox): Promise<void> {
  await scrape(sandbox.world);
  await expectSeries(sandbox.world, sandbox);
  await diagnose(sandbox.world, true);
}

const uses: Readonly<Record<string, (sandbox: Sandbox) => Promise<void>>> = {
  delays,
  'options of consumers': options,
  'parameters of routes': routeParameters,
};

export const useExtremes: StepKind = task({
  name: 'use-extremes',
  variants: Object.keys(uses),
  share: 0.02,
  isBusy: true,
  text: 'uses numbers from the ends of their ranges, and then reads the statistics, the metrics and the diagnosis',
  async perform(sandbox, variant) {
    await uses[variant]?.(sandbox);
    await inspect(sandbox);
  },
});
