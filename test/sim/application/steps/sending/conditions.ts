import { defineCheck } from '../../checks.ts';
import { signToken, superuser } from '../../machines/tokens.ts';
import { type Topic, Topics } from '../../model/topics.ts';
import type { StepKind, Tenant } from '../../program.ts';
import type { World } from '../../world.ts';

/* Two operators change what they have both read. Their limits are too high to affect anything. */

const staleIsRefused = defineCheck(
  'if-match-ignored',
  'reference/rest-api.md',
  'A change with the header `If-Match` gets 412 if its subject has changed since the read',
);
const othersRefuse = defineCheck(
  'if-match-accepted',
  'reference/rest-api.md',
  'Every other change refuses the header with 400, and changes nothing.',
);

/** What is read, and a change that gives it a new value. */
type Subject = (topic: Topic, number: number) => readonly [read: string, method: string, path: string, body: unknown];

const subjects: Readonly<Record<string, Subject>> = {
  'topic policy': ({ path }, number) => [`${path}/policies/explain`, 'POST', `${path}/maxProducers`, number],
  'namespace policy': ({ namespacePath: path }, number) => [`${path}/policies/explain`, 'POST', `${path}/maxProducersPerTopic`, number],
  quotas: ({ tenant }, number) => [`tenants/${tenant}/quotas`, 'PUT', `tenants/${tenant}/quotas`, { maxNamespaces: number }],
  grant: ({ namespacePath: path }, number) => [`${path}/permissions`, 'POST', `${path}/permissions/role${number}`, ['consume']],
  revocation: ({ tenant }, number) => [`tenants/${tenant}`, 'PUT', `tenants/${tenant}/revokedUsers/user${number}`, undefined],
};

interface Change {
  readonly tenant: Tenant;
  readonly variant: string;
  readonly number: number;
  /** Between the two changes. Without a pause, they go to the same broker. */
  readonly pauseMs: number;
}

export const changeIfMatch: StepKind<Change> = {
  name: 'change-if-match',
  role: 'feature',
  variants: Object.keys(subjects),
  draw: ({ tenant, pick, earlier }) => ({
    tenant,
    variant: pick(Object.keys(subjects)),
    number: 10_000 + 2 * earlier(changeIfMatch).length,
    pauseMs: pick([0, 0.1, 3, 200]),
  }),
  async run(world, { tenant, variant, number, pauseMs }) {
    const topic = world.part(Topics).of(tenant);
    const subject = subjects[variant] as Subject;
    const begunMs = world.nowMs;
    const tag = (await call(world, number, subject(topic, number)[0], {}))?.headers.get('etag');
    if (!tag) return;
    const change = async (own: number, afterMs: number): Promise<number | undefined> => {
      const [, method, path, body] = subject(topic, own);
      await world.clock.sleep(afterMs);
      return (await call(world, pauseMs === 0 ? number : own, path, { method, body: JSON.stringify(body) }, { 'if-match': tag }))?.status;
    };
    const statuses = await Promise.all([change(number, 0), change(number + 1, pauseMs)]);
    const successesCount = statuses.filter((status = 500) => status < 300).length;
    // A new topic has no policies again.
    const isRecreated = topic.deletionsMs.some((atMs) => atMs >= begunMs);
    if (variant === 'revocation') world.check(othersRefuse, successesCount === 0, () => `a revocation with If-Match got ${statuses}`);
    else world.check(staleIsRefused, successesCount < 2 || isRecreated, () => `two changes of a ${variant} with the same ETag have succeeded`);
  },
  print: ({ tenant, variant, pauseMs }) => `// Two changes of a ${variant} of ${tenant} have the same If-Match, ${pauseMs} ms apart.`,
};

/** Undefined without a response. */
function call(world: World, brokerNumber: number, path: string, init: RequestInit, more: object = {}): Promise<Response | undefined> {
  const headers = { authorization: `Bearer ${signToken({ sub: superuser })}`, 'content-type': 'application/json', ...more };
  const url = `${world.brokers[brokerNumber % world.brokers.length]?.url}/admin/v2/${path}`;
  return world
    .device('operator')
    .fetch(url, { ...init, headers, signal: AbortSignal.timeout(90_000) })
    .catch(() => undefined);
}
