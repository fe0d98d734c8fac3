import { passes } from '../../../../cluster/auth/passes.ts';
import { Grants } from '../../../../cluster/policies/grants.ts';
import { authErrors } from '../../../../common/contract/auth-errors.ts';
import type { Outcome, TopicRef } from '../../../../common/contract/calls.ts';
import { topicErrors } from '../../../../common/contract/errors.ts';
import { rolesOf } from '../../../../common/contract/gate.ts';
import type { Call } from '../../call.ts';
import { type Handler, type Routes, wrapping } from '../../route.ts';
import { partitionsOf, type RouteContext } from '../base/route-context.ts';

/**
 * The permission `consume` covers every subscription of a topic. These routes let a role change only the subscriptions that it
 * has created or consumed, that it was granted, or that have its name. Any role may still connect a consumer.
 */
export function guardingSubscriptions(routes: Routes, context: RouteContext): Routes {
  return wrapping(routes, (handler, schema, { method, path, rule }) => {
    const isChange = ['PUT', 'POST', 'DELETE'].includes(method) && !schema.isRead && !path.endsWith('/analyzeBacklog');
    if (!isChange || rule !== 'consumer' || !path.includes('/:subscription')) return handler;
    return (method === 'PUT' && path.endsWith('/:subscription') ? recordingCreator : refusingOthers)(context, handler);
  });
}

function recordingCreator(context: RouteContext, create: Handler): Handler {
  return async (call) => {
    await create(call);
    const [role] = await restrictedRoles(context, call);
    if (role === undefined) return;
    // The subscription exists whatever the outcome is, and the role's first consumer records it again.
    const owners = context.broker.cluster.atEach(await partsOf(context, call), call);
    await owners.call('recordUse', () => ({ subscription: call.subscription(), role }));
  };
}

function refusingOthers(context: RouteContext, change: Handler): Handler {
  return async (call) => {
    const roles = await restrictedRoles(context, call);
    if (roles[0] === undefined || !(await isOfOthers(context, call, roles))) return change(call);
    throw authErrors.OTHERS_SUBSCRIPTION(roles[0], call.subscription());
  };
}

/** The caller's roles. None for an admin, for a user, whose token names its subscriptions, and where the topic keeps no backlog. */
async function restrictedRoles({ broker }: RouteContext, call: Call): Promise<readonly string[]> {
  const { identity } = call;
  if (identity.role === undefined || identity.user !== undefined) return [];
  const { tenant, namespaceName, domain } = call.topic();
  return domain === 'non-persistent' || (await passes(broker.gate, 'tenant admin', identity, { tenant, namespaceName })) ? [] : rolesOf(identity);
}

async function isOfOthers(context: RouteContext, call: Call, roles: readonly string[]): Promise<boolean> {
  const { cluster, directory } = context.broker;
  const subscription = call.subscription();
  const granted = new Grants((await directory.namespace(call.topic().namespaceName)) ?? {}).rolesOfSubscription(subscription);
  if (roles.some((role) => role === subscription || granted.includes(role))) return false;
  const owners = cluster.atEach(await partsOf(context, call), call);
  const uses = (await owners.call('isUsedBy', () => ({ subscription, roles }))).map(useIn);
  return uses.includes(false) && !uses.includes(true);
}

/** The route itself reports a missing topic. */
function useIn(outcome: Outcome<boolean | null>): boolean | null {
  if ('result' in outcome) return outcome.result;
  if (topicErrors.NOT_FOUND.is(outcome.error)) return null;
  throw outcome.error;
}

async function partsOf(context: RouteContext, call: Call): Promise<TopicRef[]> {
  const partitions = await partitionsOf(context, call.topic());
  return (partitions.length === 0 ? [call.topic()] : partitions).map((name) => ({ name }));
}
