import { passes } from '../../../../cluster/auth/passes.ts';
import { directoryErrors } from '../../../../cluster/policies/errors.ts';
import { policyTable } from '../../../../cluster/policies/policy-table.ts';
import { Refused } from '../../../shared/error-mapping.ts';
import { lookUpTopics } from '../../../shared/lookups.ts';
import { requireSuperuser } from '../../admit.ts';
import type { Call } from '../../call.ts';
import { namespacePath } from '../../call.ts';
import { discards, does, type JsonSchema, names, notYet, object, oneOf, plainText, query, type Routes, tells, text } from '../../route.ts';
import { deletionOf, isForcedByName, namespaceDeletionQuery } from '../base/incarnations.ts';
import { checkForceAllowed, type RouteContext, requireNamespace, requireTenant } from '../base/route-context.ts';
import { namesAnswer } from '../base/topic-names.ts';
import { addClusterListRoutes } from '../policies/cluster-lists.ts';
import { requireBookiesFor } from '../policies/policy-obstacles.ts';

/** What the other fields may say is the directory's business. */
const policiesSchema: JsonSchema = {
  type: ['object', 'null'],
  description: 'Policies must be a JSON object',
  properties: {
    bundles: {
      type: ['object', 'null'],
      description: 'bundles must be a JSON object, and its numBundles a whole number',
      properties: { numBundles: { type: ['integer', 'null'] } },
    },
    replication_clusters: { type: ['array', 'null'], items: text, description: 'replication_clusters must be an array of strings' },
    properties: { type: ['object', 'null'], additionalProperties: text, description: 'properties must be an object of strings' },
  },
};

/** `/admin/v2/namespaces`. Any broker answers: nothing here needs a topic's owner. */
export function addNamespaceRoutes(routes: Routes, context: RouteContext): void {
  const { broker } = context;
  const { directory } = broker;
  const policiesOf = (call: Call) => requireNamespace(broker, call.namespaceName());
  routes.add('GET', '/admin/v2/namespaces/:tenant', 'tenant admin', tells("Lists a tenant's namespaces", names), async (call) => {
    const tenant = call.tenant();
    if ((await directory.tenant(tenant)) === undefined) throw new Refused(404, 'Tenant not found');
    return directory.namespaces(tenant);
  });
  routes
    .at(namespacePath, 'tenant admin')
    .get('', tells('Returns all policies of a namespace', policiesSchema), async (call) => {
      const policies = await directory.topicGrants.merged(call.namespaceName(), await policiesOf(call));
      // Its older name, for older tools.
      return { ...policies, clusterDispatchRate: policies.topicDispatchRate ?? {} };
    })
    .put('', does('Creates a namespace', { body: policiesSchema }), (call) => createNamespace(call, context))
    .delete('', discards('Deletes an empty namespace; with force, also its topics', { querystring: namespaceDeletionQuery }), async (call) => {
      const name = call.namespaceName();
      if ((await directory.namespace(name)) === undefined) throw new Refused(404, `Namespace ${name} does not exist.`);
      if (isForcedByName(call)) await checkForceAllowed(context, 'Namespace');
      await broker.admin.deleteNamespace(name, deletionOf(call), call);
    })
    .get('/replication', tells("Lists a namespace's clusters", names), async (call) => (await policiesOf(call)).replication_clusters);
  routes
    .at(namespacePath, 'namespace user')
    .get(
      '/topics',
      tells("Lists the full names of a namespace's topics", names, {
        querystring: query({ mode: oneOf('mode', 'PERSISTENT', 'NON_PERSISTENT', 'ALL') }),
      }),
      async (call) => {
        const name = call.namespaceName();
        await requireNamespace(broker, name);
        return lookUpTopics(broker, { namespaceName: name, mode: call.query.mode }, () => broker.admin.liveTopics(name, call), namesAnswer);
      },
    )
    .get('/bundles', tells("Returns a namespace's bundles", object('boundaries, numBundles')), async (call) => (await policiesOf(call)).bundles);
  addPropertyRoutes(routes, context);
  addClusterListRoutes(routes, context);
  routes.add(
    'GET',
    '/admin/namespaces/:tenant/:cluster',
    'tenant admin',
    tells('Returns an empty list: no namespace has a cluster in its name', names),
    async (call) => {
      if ((await directory.cluster(call.cluster())) === undefined) throw directoryErrors.CLUSTER_NOT_FOUND();
      return [];
    },
  );
  routes.add('*', `${namespacePath}/*`, 'tenant admin', notYet, async (call) => {
    await requireNamespace(broker, call.namespaceName());
    throw new Refused(404, `Not Found: a namespace has no ${call.parameter('*').slice(0, 60)}`);
  });
}

/** Texts that operators keep with a namespace. */
function addPropertyRoutes(routes: Routes, { broker }: RouteContext): void {
  const texts: JsonSchema = { type: 'object', additionalProperties: text, description: 'properties must be an object of strings' };
  const read = async (call: Call) => ((await requireNamespace(broker, call.namespaceName())).properties ?? {}) as Record<string, string>;
  const write = async (call: Call, change: (before: Record<string, string>) => Record<string, string>): Promise<void> => {
    const changed = (before: Record<string, unknown>) => ({ ...before, properties: change((before.properties ?? {}) as Record<string, string>) });
    await broker.directory.updateNamespace(call.namespaceName(), changed);
  };
  const key = (call: Call) => call.parameter('key');
  // A name may be one that every object has.
  const own = (texts: Record<string, string>, name: string) => (Object.hasOwn(texts, name) ? (texts[name] ?? '') : '');
  routes
    .at(namespacePath, 'tenant admin')
    .get('/properties', tells("Returns a namespace's properties", texts), read)
    .put('/properties', does('Adds or updates namespace properties', { body: texts }), (call) =>
      write(call, (before) => ({ ...before, ...call.json<Record<string, string>>() })),
    )
    .delete('/properties', does('Deletes all namespace properties'), (call) => write(call, () => ({})))
    .get('/property/:key', tells('Returns a namespace property', plainText), async (call) => own(await read(call), key(call)))
    .put('/property/:key/:value', does('Sets a namespace property'), (call) =>
      write(call, (before) => ({ ...before, [key(call)]: call.parameter('value') })),
    )
    .delete('/property/:key', tells('Deletes a namespace property and returns its value', plainText), async (call) => {
      const was = own(await read(call), key(call));
      await write(call, ({ [key(call)]: _, ...others }) => others);
      return was;
    });
}

async function createNamespace(call: Call, { broker }: RouteContext): Promise<void> {
  const name = call.namespaceName();
  await requireTenant(broker, call);
  const asked = call.json<Record<string, unknown>>() ?? {};
  if (policyTable.some(({ isPlacement, field }) => isPlacement && (asked[field] ?? null) !== null))
    await requireSuperuser(broker.gate, call.identity);
  await requireBookiesFor(broker, asked);
  const isSuperuser = await passes(broker.gate, 'superuser', call.identity, {});
  await broker.directory.createNamespace(name, asked, { inheritsGroup: !isSuperuser });
}
