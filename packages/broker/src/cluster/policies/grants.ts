import { z } from 'zod';
import { directoryErrors } from './errors.ts';

/** What a role can be allowed to do in a namespace or with a topic. */
export const actions = ['produce', 'consume', 'functions', 'sources', 'sinks', 'packages'] as const;
export type Action = (typeof actions)[number];

type Lists = Readonly<Record<string, readonly string[]>>;

/** `auth_policies` of a namespace, as Pulsar stores it. */
interface AuthPolicies {
  /** By role. */
  readonly namespace_auth: Lists;
  /** By full name of the topic, then by role. */
  readonly destination_auth: Readonly<Record<string, Lists>>;
  /** Roles by subscription. */
  readonly subscription_auth_roles: Lists;
  /** Ours: set once `destination_auth` has moved to the shards with this id. */
  readonly shardsId?: string | undefined;
}

type Policies = Readonly<Record<string, unknown>>;

const recordGrantsBytesMax = 512 * 1024;

/** Who was granted what in a namespace. Every change gives new policies. */
export class Grants {
  readonly #policies: Policies;
  readonly #auth: AuthPolicies;
  readonly #allowsWildcards: boolean;

  constructor(policies: Policies, allowsWildcards = false) {
    this.#allowsWildcards = allowsWildcards;
    this.#policies = policies;
    const none = { namespace_auth: {}, destination_auth: {}, subscription_auth_roles: {} };
    this.#auth = { ...none, ...(policies.auth_policies as Partial<AuthPolicies> | undefined) };
  }

  get inNamespace(): Lists {
    return this.#auth.namespace_auth;
  }

  get ofTopics(): AuthPolicies['destination_auth'] {
    return this.#auth.destination_auth;
  }

  get shardsId(): string | undefined {
    return this.#auth.shardsId;
  }

  withTopicGrants(byTopic: Readonly<Record<string, unknown>>, shardsId?: string): Policies {
    const { shardsId: _before, ...auth } = { ...this.#auth, destination_auth: byTopic };
    return { ...this.#policies, auth_policies: shardsId === undefined ? auth : { ...auth, shardsId } };
  }

  get ofSubscriptions(): Lists {
    return this.#auth.subscription_auth_roles;
  }

  /** What holds for a topic: what the namespace grants, and what the topic adds. */
  forTopic(full: string): Lists {
    const merged = new Map(Object.entries(this.inNamespace));
    for (const [role, more] of Object.entries(this.#onTopic(full))) merged.set(role, [...new Set([...(merged.get(role) ?? []), ...more])]);
    return Object.fromEntries(merged);
  }

  hasInNamespace(role: string, action: Action): boolean {
    return this.#has(this.inNamespace, role, action);
  }

  hasOnTopic(full: string, role: string, action: Action): boolean {
    return this.#has(this.#onTopic(full), role, action);
  }

  hasRoleOnTopic(full: string, role: string): boolean {
    return valueIn(this.#onTopic(full), role) !== undefined;
  }

  hasOnSomeTopic(role: string, action: Action): boolean {
    return Object.keys(this.#auth.destination_auth).some((full) => this.hasOnTopic(full, role, action));
  }

  /** Whether any role has been granted anything in the namespace, on a topic or on a subscription. */
  get hasAny(): boolean {
    return this.shardsId !== undefined || [this.inNamespace, this.ofTopics, this.ofSubscriptions].some((all) => Object.keys(all).length > 0);
  }

  hasAnyOnTopic(full: string): boolean {
    return Object.keys(this.#onTopic(full)).length > 0;
  }

  /** The policies without the grants on a topic and on its partitions; undefined when there are none. */
  withoutTopic(full: string): Policies | undefined {
    const all = Object.entries(this.#auth.destination_auth);
    const kept = all.filter(([name]) => name.replace(/-partition-\d+$/, '') !== full);
    return kept.length === all.length ? undefined : this.#with({ destination_auth: Object.fromEntries(kept) });
  }

  /** Takes over another's grants on a topic, unless it has some here. */
  withTopicOf(other: Grants, full: string): Policies | undefined {
    if (this.hasAnyOnTopic(full) || !other.hasAnyOnTopic(full)) return undefined;
    return this.#with({ destination_auth: { ...this.#auth.destination_auth, [full]: other.#onTopic(full) } });
  }

  rolesOfSubscription(subscription: string): readonly string[] {
    return valueIn(this.ofSubscriptions, subscription) ?? [];
  }

  /** `granted` undefined takes back what the role had. */
  withInNamespace(role: string, granted: readonly Action[] | undefined): Policies {
    return this.#withinLimit({ namespace_auth: withValue(this.inNamespace, role, granted) });
  }

  withoutNamespaceRoles(): Policies {
    return this.#with({ namespace_auth: {} });
  }

  withoutTopicRoles(full: string): Policies {
    return this.#with({ destination_auth: withValue(this.#auth.destination_auth, full, undefined) });
  }

  withOnTopic(full: string, role: string, granted: readonly Action[] | undefined): Policies {
    const before = this.#onTopic(full);
    if (granted === undefined && !this.hasRoleOnTopic(full, role)) throw directoryErrors.INVALID('Permissions are not set at the topic level');
    const after = withValue(before, role, granted);
    return this.#with({ destination_auth: withValue(this.#auth.destination_auth, full, Object.keys(after).length === 0 ? undefined : after) });
  }

  withSubscription(subscription: string, roles: readonly string[]): Policies {
    return this.#withinLimit({
      subscription_auth_roles: withValue(this.ofSubscriptions, subscription, roles.length === 0 ? undefined : [...new Set(roles)]),
    });
  }

  /** As in Pulsar, a wildcard stands at the start or at the end of a granted role. */
  #has(byRole: Lists, role: string, action: Action): boolean {
    if (valueIn(byRole, role)?.includes(action)) return true;
    const matches = (granted: string): boolean =>
      (granted.endsWith('*') && role.startsWith(granted.slice(0, -1))) || (granted.startsWith('*') && role.endsWith(granted.slice(1)));
    return this.#allowsWildcards && Object.keys(byRole).some((granted) => matches(granted) && byRole[granted]?.includes(action));
  }

  #onTopic(full: string): Lists {
    return valueIn(this.#auth.destination_auth, full) ?? {};
  }

  /** These grants stay in the namespace's record, and must leave room for its policies. */
  #withinLimit(change: Partial<AuthPolicies>): Policies {
    const bytesOf = (auth: AuthPolicies): number => Buffer.byteLength(JSON.stringify([auth.namespace_auth, auth.subscription_auth_roles]));
    if (bytesOf({ ...this.#auth, ...change }) > Math.max(recordGrantsBytesMax, bytesOf(this.#auth)))
      throw directoryErrors.INVALID(
        `The namespace and subscription grants of a namespace are limited to ${recordGrantsBytesMax} bytes: use wildcard roles, topic grants or user tokens`,
      );
    return this.#with(change);
  }

  #with(change: Partial<AuthPolicies>): Policies {
    return { ...this.#policies, auth_policies: { ...this.#auth, ...change } };
  }
}

function valueIn<T>(all: Readonly<Record<string, T>>, name: string): T | undefined {
  return Object.hasOwn(all, name) ? all[name] : undefined;
}

function withValue<T>(all: Readonly<Record<string, T>>, name: string, value: T | undefined): Record<string, T> {
  const others = Object.entries(all).filter(([key]) => key !== name);
  return Object.fromEntries(value === undefined ? others : [...others, [name, value]]);
}

/** Checks the `auth_policies` of a new namespace. `DIRECTORY_POLICY_MALFORMED`. */
export function checkedGrants(value: unknown): AuthPolicies {
  const byName = <T extends z.ZodType>(inner: T) =>
    z
      .record(z.string(), inner)
      .nullish()
      .transform((found) => found ?? {});
  const byRole = byName(z.array(z.enum(actions)));
  const parsed = z
    .object({ namespace_auth: byRole, destination_auth: byName(byRole), subscription_auth_roles: byName(z.array(z.string())) })
    .safeParse(value);
  if (!parsed.success)
    throw directoryErrors.POLICY_MALFORMED(
      `Invalid auth_policies at ${parsed.error.issues[0]?.path.join('.')}: expected lists of permissions by role`,
    );
  return parsed.data;
}
