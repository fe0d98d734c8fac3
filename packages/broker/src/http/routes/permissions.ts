import { type Action, actions, Grants } from '../../auth/grants.js';
import { jsonAnswer, noContent, Unreadable } from '../answer.js';
import { byRole } from '../answer-schemas.js';
import type { Call } from '../call.js';
import { does, type JsonSchema, names, type Routes, tells } from '../route.js';
import { type RouteContext, requireNamespace } from './route-context.js';

const namespace = '/admin/v2/namespaces/:tenant/:namespace/permissions';
const topic = '/admin/v2/persistent/:tenant/:namespace/:topic/permissions';

const actionsSchema: JsonSchema = { type: 'array', items: { enum: actions }, description: `permissions must be an array of ${actions.join(', ')}` };
const rolesSchema: JsonSchema = { ...names, description: 'roles must be an array of strings' };

/** Who was allowed what. They are kept with the namespace, those for a topic as well. */
export function addPermissionRoutes(routes: Routes, { broker }: RouteContext): void {
  const grantsOf = async (call: Call) => new Grants(await requireNamespace(broker, call.namespaceName()));
  const change = async (call: Call, how: (grants: Grants) => Readonly<Record<string, unknown>>) => {
    await broker.directory.updateNamespace(call.namespaceName(), (policies) => ({ ...how(new Grants(policies)) }));
    return noContent;
  };
  routes
    .add('GET', namespace, 'tenant admin', tells('Returns the permissions on a namespace, by role', byRole), async (call) =>
      jsonAnswer((await grantsOf(call)).inNamespace),
    )
    .add('POST', `${namespace}/:role`, 'tenant admin', does('Grants a role permissions on a namespace', { body: actionsSchema }), (call) => {
      const granted = given<Action>(call, actionsSchema);
      return change(call, (grants) => grants.withInNamespace(call.parameter('role'), granted));
    })
    .add('DELETE', `${namespace}/:role`, 'tenant admin', does('Revokes the permissions of a role on a namespace'), (call) =>
      change(call, (grants) => grants.withInNamespace(call.parameter('role'), undefined)),
    )
    .add('DELETE', namespace, 'tenant admin', does('Revokes the namespace-level permissions of all roles'), (call) =>
      change(call, (grants) => grants.withoutNamespaceRoles()),
    )
    .add(
      'GET',
      `${namespace}/subscription`,
      'tenant admin',
      tells('Lists the subscriptions that are restricted to certain roles', byRole),
      async (call) => jsonAnswer((await grantsOf(call)).ofSubscriptions),
    )
    .add(
      'POST',
      `${namespace}/subscription/:subscription`,
      'tenant admin',
      does('Grants roles access to a subscription', { body: rolesSchema }),
      (call) => {
        const roles = given<string>(call, rolesSchema);
        return change(call, (grants) => grants.withSubscription(call.subscription(), roles));
      },
    )
    // Pulsar's own path, unlike that of POST.
    .add('DELETE', `${namespace}/:subscription/:role`, 'tenant admin', does("Revokes a role's access to a subscription"), (call) => {
      const role = call.parameter('role');
      return change(call, (grants) =>
        grants.withSubscription(
          call.subscription(),
          grants.rolesOfSubscription(call.subscription()).filter((one) => one !== role),
        ),
      );
    });
  routes
    .add('GET', topic, 'tenant admin', tells('Returns the permissions on a topic, by role', byRole), async (call) =>
      jsonAnswer((await grantsOf(call)).forTopic(call.topic().full)),
    )
    .add('POST', `${topic}/:role`, 'tenant admin', does('Grants a role permissions on a topic', { body: actionsSchema }), (call) => {
      const { full } = call.topic();
      const granted = given<Action>(call, actionsSchema);
      return change(call, (grants) => grants.withOnTopic(full, call.parameter('role'), granted));
    })
    .add('DELETE', topic, 'tenant admin', does('Revokes the topic-level permissions of all roles'), (call) => {
      const { full } = call.topic();
      return change(call, (grants) => grants.withoutTopicRoles(full));
    })
    .add('DELETE', `${topic}/:role`, 'tenant admin', does('Revokes the permissions of a role on a topic'), (call) => {
      const { full } = call.topic();
      return change(call, (grants) => grants.withOnTopic(full, call.parameter('role'), undefined));
    });
}

function given<T extends string>(call: Call, { description }: JsonSchema): readonly T[] {
  const list = call.json<readonly T[]>();
  if (list === undefined || list === null) throw new Unreadable(String(description));
  return list;
}
