import { partitionedTopicOf, type TopicName } from '@daybook/proto';
import type { Rule } from '../../common/contract/gate.js';
import { type Action, Grants } from '../policies/grants.js';

export interface Facts {
  readonly tenantAdmins: readonly string[];
  /** Of the namespace, as stored; undefined: there is none. */
  readonly policies: Readonly<Record<string, unknown>> | undefined;
  readonly topic: TopicName | undefined;
  readonly subscription: string | undefined;
}

/** Whether a role that is no superuser passes a rule. */
export function isAllowed(rule: Rule, role: string, facts: Facts): boolean {
  const isAdmin = facts.tenantAdmins.includes(role);
  const { topic, policies = {} } = facts;
  const grants = new Grants(policies);
  const hasIn = (action: Action) => isAdmin || grants.hasInNamespace(role, action);
  const hasOn = (action: Action) =>
    hasIn(action) || (topic !== undefined && [topic, partitionedTopicOf(topic)].some(({ full }) => grants.hasOnTopic(full, role, action)));
  switch (rule) {
    case 'anybody':
    case 'known':
      return true;
    case 'superuser':
    case 'metrics reader':
      return false;
    case 'tenant admin':
    case 'topic admin':
      return isAdmin;
    case 'namespace user':
      return hasIn('produce') || hasIn('consume');
    case 'namespace consumer':
      return hasIn('consume');
    case 'topic user':
      return hasOn('produce') || hasOn('consume');
    case 'producer':
      return hasOn('produce');
    case 'consumer':
      return isAdmin || (hasOn('consume') && mayUseSubscription(role, facts));
  }
}

/** A subscription with roles of its own is for those; with the mode `Prefix` its name begins with the role. */
function mayUseSubscription(role: string, { subscription, policies = {} }: Facts): boolean {
  if (subscription === undefined) return true;
  const roles = new Grants(policies).rolesOfSubscription(subscription);
  if (roles.length > 0 && !roles.includes(role)) return false;
  return policies.subscription_auth_mode !== 'Prefix' || subscription.startsWith(role);
}
