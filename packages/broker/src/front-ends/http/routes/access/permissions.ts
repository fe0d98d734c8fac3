import { parseTopicName } from '@daybook/proto';
import { forEachOf } from '@daybook/runtime';
import { type Action, actions, Grants } from '../../../../cluster/policies/grants.ts';
import { Refused } from '../../../shared/error-mapping.ts';
import { noContent, Unreadable } from '../../answer.ts';
import { byRole } from '../../answer-schemas.ts';
import type { Call } from '../../call.ts';
import { namespacePath } from '../../call.ts';
import { does, doesIfMatch, type JsonSchema, names, type Routes, tells, text } from '../../route.ts';
import { type RouteContext, requireNamespace, requireTopic } from '../base/route-context.ts';
import { requireVersion, versionedAnswer } from '../base/versions.ts';

const topics = ['persistent', 'scalable'].map((domain) => `/admin/v2/${domain}/:tenant/:namespace/:topic/permissions`);

const actionsSchema: JsonSchema = { type: 'array', items: { enum: actions }, description: `permissions must be an array of ${actions.join(', ')}` };
const rolesSchema: JsonSchema = { ...names, description: 'roles must be an array of strings' };

/** Grants on namespaces, subscriptions and topics. */
export function addPermissionRoutes(routes: Routes, { broker }: RouteContext): void {
  const stateOf = ({ inNamespace, ofSubscriptions }: Grants) => ({ inNamespace, ofSubscriptions });
  const show = async (call: Call, part: 'inNamespace' | 'ofSubscriptions') => {
    const state = stateOf(new Grants(await requireNamespace(broker, call.namespaceName())));
    return versionedAnswer(state[part], state);
  };
  const change = async (call: Call, how: (grants: Grants) => Readonly<Record<string, unknown>>, granted?: readonly Action[]) => {
    await broker.directory.updateNamespace(call.namespaceName(), (policies) => {
      const grants = new Grants(policies);
      requireVersion(call, stateOf(grants));
      return { ...how(grants) };
    });
    return { ...noContent, audited: { permissions: granted?.join() } };
  };
  routes
    .at(`${namespacePath}/permissions`, 'tenant admin')
    .get('', tells('Returns the permissions on a namespace, by role', byRole), (call) => show(call, 'inNamespace'))
    .post('/:role', doesIfMatch('Grants a role permissions on a namespace', { body: actionsSchema }), (call) => {
      const granted = given<Action>(call, actionsSchema);
      return change(call, (grants) => grants.withInNamespace(call.parameter('role'), granted), granted);
    })
    .delete('/:role', doesIfMatch('Revokes the permissions of a role on a namespace'), (call) =>
      change(call, (grants) => grants.withInNamespace(call.parameter('role'), undefined)),
    )
    .delete('', doesIfMatch('Revokes the namespace-level permissions of all roles'), (call) =>
      change(call, (grants) => grants.withoutNamespaceRoles()),
    )
    .get('/subscription', tells('Lists the subscriptions that are restricted to certain roles', byRole), (call) => show(call, 'ofSubscriptions'))
    .post('/subscription/:subscription', doesIfMatch('Grants roles access to a subscription', { body: rolesSchema }), (call) => {
      const roles = given<string>(call, rolesSchema);
      return change(call, (grants) => grants.withSubscription(call.subscription(), roles));
    })
    // Pulsar's own path, unlike that of POST.
    .delete('/:subscription/:role', doesIfMatch("Revokes a role's access to a subscription"), (call) => {
      const role = call.parameter('role');
      return change(call, (grants) =>
        grants.withSubscription(
          call.subscription(),
          grants.rolesOfSubscription(call.subscription()).filter((one) => one !== role),
        ),
      );
    });
  addTopicRoutes(routes, broker);
  addBulkRoutes(routes, broker);
}

function addTopicRoutes(routes: Routes, broker: RouteContext['broker']): void {
  const changeTopic = async (call: Call, how: (grants: Grants, topic: string) => Readonly<Record<string, unknown>>, granted?: readonly Action[]) => {
    await broker.directory.updateTopicGrants(call.namespaceName(), [{ topic: call.topic().full }], (policies, { topic }) => {
      const grants = new Grants(policies);
      requireVersion(call, grants.forTopic(topic));
      return how(grants, topic);
    });
    return { ...noContent, audited: { permissions: granted?.join() } };
  };
  for (const topic of topics)
    routes
      .at(topic, 'tenant admin')
      .get('', tells('Returns the permissions on a topic, by role', byRole), async (call) => {
        const { full, namespaceName } = call.topic();
        const policies = await broker.directory.topicGrants.merged(namespaceName, await requireNamespace(broker, namespaceName), full);
        return versionedAnswer(new Grants(policies).forTopic(full));
      })
      .post('/:role', doesIfMatch('Grants a role permissions on a topic', { body: actionsSchema }), (call) => {
        const granted = given<Action>(call, actionsSchema);
        return changeTopic(call, (grants, full) => grants.withOnTopic(full, call.parameter('role'), granted), granted);
      })
      .delete('', doesIfMatch('Revokes the topic-level permissions of all roles'), (call) =>
        changeTopic(call, (grants, full) => grants.withoutTopicRoles(full)),
      )
      .delete('/:role', doesIfMatch('Revokes the permissions of a role on a topic'), (call) =>
        changeTopic(call, (grants, full) => grants.withOnTopic(full, call.parameter('role'), undefined)),
      );
}

/** Each change copies the namespace's grants. */
const bulkChangesMax = 1000;
const lookupsAtOnceMax = 16;

interface TopicPermission {
  readonly topic: string;
  readonly role: string;
  readonly actions?: readonly Action[];
}

/** Changes the permissions on several topics of one namespace. The body names it, so the handler checks access. */
function addBulkRoutes(routes: Routes, broker: RouteContext['broker']): void {
  for (const isGrant of [true, false]) {
    const properties = { topic: text, role: text, ...(isGrant && { actions: actionsSchema }) };
    const required = Object.keys(properties);
    const description = `the body must be an array of at most ${bulkChangesMax} objects {${required.join(', ')}}`;
    const body = { type: 'array', items: { type: 'object', properties, required }, maxItems: bulkChangesMax, description };
    const schema = does(`${isGrant ? 'Grants' : 'Revokes'} permissions on several topics of one namespace; only for admins of its tenant`, { body });
    const path = `/admin/v2/namespaces/${isGrant ? 'grant' : 'revoke'}PermissionsOnTopics`;
    routes.add('POST', path, 'known', schema, async (call) => {
      const changes = given<TopicPermission>(call, body).map((one) => ({ ...one, name: parseTopicName(one.topic) }));
      const { tenant, namespaceName } = changes[0]?.name ?? {};
      if (namespaceName === undefined || changes.some(({ name }) => name.namespaceName !== namespaceName))
        throw new Refused(400, 'The namespace should be the same: name one or more topics of one namespace');
      if (changes.some(({ role }) => role === '')) throw new Refused(400, 'A role must not be empty');
      await broker.gate.check('tenant admin', call.identity, () => ({ tenant, namespaceName }));
      // A grant on a missing topic can still be revoked.
      if (isGrant) await forEachOf(changes, lookupsAtOnceMax, ({ name }) => requireTopic(broker, name));
      const items = changes.map((one) => ({ ...one, topic: one.name.full }));
      await broker.directory.updateTopicGrants(namespaceName, items, (policies, { topic, role, actions: granted }) => {
        const grants = new Grants(policies);
        return isGrant || grants.hasRoleOnTopic(topic, role) ? grants.withOnTopic(topic, role, isGrant ? granted : undefined) : undefined;
      });
      // The request's own entry has only its path, which names no topic.
      for (const { name, role, actions } of changes) {
        broker.gate.audit.changed({
          caller: call.caller,
          action: call.method,
          target: { path, topic: name.full, grantee: role, permissions: actions?.join() },
        });
      }
    });
  }
}

function given<T>(call: Call, { description }: JsonSchema): readonly T[] {
  const list = call.json<readonly T[]>();
  if (list === undefined || list === null) throw new Unreadable(String(description));
  return list;
}
