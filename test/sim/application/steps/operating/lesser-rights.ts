import type { DescribedRoute } from '@daybook/broker/testing';
import { defineCheck } from '../../checks.ts';
import { ask, pathOf, routes } from '../../machines/routes.ts';
import { signToken } from '../../machines/tokens.ts';
import type { StepKind } from '../../program.ts';
import { type Sandbox, statusOf, task } from './sandbox.ts';

const isRefused = defineCheck('lesser-right-admitted', 'security.md', '| Roles with a grant | `produce` or `consume` on that namespace or topic |');
const othersJobsStay = defineCheck(
  'others-subscription',
  'security.md',
  'only if it has created or consumed that subscription, was granted it, or has the same name.',
);
const topicStaysOpen = defineCheck('others-topic-terminated', 'security.md', 'but no topic that others use.');

type Rule = DescribedRoute['rule'];

const role = 'lesser';
const ofRoles: readonly Rule[] = ['anybody', 'known'];
const ofGrants: readonly Rule[] = [...ofRoles, 'namespace user', 'topic user'];

/** The rules that each caller passes. */
const callers: Readonly<Record<string, readonly Rule[]>> = {
  'no token': ['anybody'],
  "another tenant's admin": ofRoles,
  produce: [...ofGrants, 'producer'],
  consume: [...ofGrants, 'namespace consumer', 'consumer'],
  "the tenant's admin": [...ofGrants, 'producer', 'namespace consumer', 'consumer', 'topic admin', 'tenant admin'],
};

/** Returns the caller's token. */
async function grant({ world, tenant, namespacePath }: Sandbox, caller: string): Promise<string | undefined> {
  const { admin } = world;
  if (caller === 'no token') return undefined;
  if (caller === "another tenant's admin") return world.serviceToken('acme');
  if (caller === "the tenant's admin") await admin.post(`tenants/${tenant}`, { adminRoles: [role], allowedClusters: await admin.get('clusters') });
  else await admin.post(`${namespacePath}/permissions/${role}`, [caller]);
  await world.clock.sleep(1000);
  return signToken({ sub: role });
}

/** The admin has created the topic, which is still empty and has no subscription. */
async function tryToTerminate({ world, name }: Sandbox, token: string): Promise<void> {
  const client = world.device('operator').client({ token });
  const status = await statusOf(client.producer(name, { accessMode: 'Exclusive' }).terminate());
  world.check(topicStaysOpen, status === 403, () => `a role with produce got ${status} when it terminated the admin's ${name}`);
  await client.close();
}

/** Creating a subscription and analyzing its backlog change no existing one. */
function changesSubscription({ method, path, schema }: DescribedRoute): boolean {
  const isHarmless = method === 'GET' || schema.isRead || path.endsWith('/analyzeBacklog') || (method === 'PUT' && path.endsWith('{subscription}'));
  return path.includes('{subscription}') && !isHarmless;
}

/** The broker checks the form of a body before it looks at the subscription's roles. */
function bodyFor({ schema: { body } }: DescribedRoute): string | undefined {
  if (body === undefined) return undefined;
  return body.type?.includes('boolean') ? 'true' : JSON.stringify(Object.fromEntries((body.required ?? []).map((name) => [name, 0])));
}

export const tryLesserRights: StepKind = task({
  name: 'try-lesser-rights',
  variants: Object.keys(callers),
  share: 0.02,
  text: 'tries every route that needs more than the caller has',
  async perform(sandbox, caller) {
    const { world, client, name, tenant, path, namespacePath } = sandbox;
    const { admin, brokers } = world;
    const token = await grant(sandbox, caller);
    if (caller === 'produce') await tryToTerminate(sandbox, token as string);
    await admin.put(`${path}/subscription/billing`, 'earliest');
    const id = await sandbox.producer.send('job', { key: 'ann' });
    const texts = ['job', ...(await sandbox.send())];
    await sandbox.change();
    await sandbox.change();
    const paths = [
      'tenants',
      `tenants/${tenant}`,
      namespacePath,
      `persistent/${tenant}/own`,
      `${path}/subscriptions`,
      'brokers/configuration/values',
    ];
    const look = (): Promise<unknown[]> => Promise.all(paths.map((one) => world.persist(() => admin.get(one))));
    const before = await look();
    const names = { tenant, namespace: 'own', topic: 'events', subscription: 'billing', domain: 'persistent', policy: 'retention', role, id };
    for (const [index, route] of routes.entries()) {
      const passes = callers[caller]?.includes(route.rule);
      if (passes && !(caller === 'consume' && changesSubscription(route))) continue;
      const url = `${brokers[index % brokers.length]?.url}${pathOf(route, names)}`;
      const { status, body } = await ask(world, route.method, url, token, bodyFor(route));
      const text = (): string => `with ${caller}, ${route.method} ${url} gave ${status} ${body.slice(0, 200)}`;
      world.check(passes ? othersJobsStay : isRefused, status === 401 || status === 403, text);
    }
    await sandbox.expect(isRefused, `the state after the calls with ${caller}`, look, before);
    texts.push(...(await sandbox.send()));
    await sandbox.consume(isRefused, client.consumer(name, 'billing'), texts);
  },
});
