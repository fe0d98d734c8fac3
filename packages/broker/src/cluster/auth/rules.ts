import { partitionedTopicOf } from '@daybook/proto';
import type { Rule, Target } from '../../common/contract/gate.ts';
import { matchesName, permissionOf, type User } from '../../common/contract/users.ts';
import { type Action, Grants } from '../policies/grants.ts';
import { isSystemTopic } from '../policies/names.ts';

export interface Facts extends Pick<Target, 'topic' | 'subscription' | 'isClientUse' | 'isReader'> {
  readonly tenantAdmins: readonly string[];
  /** Of the namespace, with the grants on the topic; undefined: there is none. */
  readonly policies: Readonly<Record<string, unknown>> | undefined;
  /** The setting `authorizationAllowWildcardsMatching`. */
  readonly allowsWildcards?: boolean | undefined;
}

/** Whether a role that is no superuser passes a rule. */
export function isAllowed(rule: Rule, role: string, facts: Facts): boolean {
  if (rule === 'anybody' || rule === 'known') return true;
  if (rule === 'superuser' || rule === 'metrics reader') return false;
  return facts.tenantAdmins.includes(role) || isGranted(rule, role, facts);
}

function isGranted(rule: Rule, role: string, facts: Facts): boolean {
  const { topic, policies = {} } = facts;
  // Statistics, listings and stored messages would show a role the other clients.
  if (policies.subscription_auth_mode === 'Private' && !facts.isClientUse && (rule !== 'consumer' || facts.subscription !== role)) return false;
  const grants = new Grants(policies, facts.allowsWildcards);
  const hasIn = (action: Action) => grants.hasInNamespace(role, action);
  const hasOn = (action: Action) =>
    hasIn(action) || (topic !== undefined && [topic, partitionedTopicOf(topic)].some(({ full }) => grants.hasOnTopic(full, role, action)));
  switch (rule) {
    case 'namespace user':
      return hasIn('produce') || hasIn('consume');
    case 'namespace consumer':
      return hasIn('consume');
    case 'topic user':
      return hasOn('produce') || hasOn('consume');
    case 'producer':
      return hasOn('produce');
    case 'consumer':
      return hasOn('consume') && mayUseSubscription(role, facts);
    default:
      return false;
  }
}

/** A subscription with roles of its own is for those. Its name begins with the role in the mode `Prefix`, and is the role in `Private`. */
function mayUseSubscription(role: string, { subscription, isReader, policies = {} }: Facts): boolean {
  if (subscription === undefined) return true;
  const roles = new Grants(policies).rolesOfSubscription(subscription);
  if (roles.length > 0 && !roles.includes(role)) return false;
  if (policies.subscription_auth_mode === 'Private') return subscription === role || isReader === true;
  return policies.subscription_auth_mode !== 'Prefix' || subscription.startsWith(role);
}

/** Whether a token's own permissions pass a rule. They never reach administration, whatever their user is called. */
export function isAllowedToUser(rule: Rule, user: User, { topic, subscription, isClientUse, isReader }: Target): boolean {
  if (!isClientUse || topic === undefined || isSystemTopic(topic)) return false;
  if (rule === 'topic user') return permissionOf(user, topic) !== undefined;
  if (rule === 'producer') return permissionOf(user, topic, 'produce') !== undefined;
  const permission = rule === 'consumer' ? permissionOf(user, topic, 'consume') : undefined;
  if (permission === undefined) return false;
  return isReader === true || (subscription !== undefined && permission.subscriptions.some((pattern) => matchesName(pattern, subscription)));
}
