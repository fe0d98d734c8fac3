import { parseTopicName, protoErrors } from '@daybook/proto';
import { z } from 'zod';
import { authErrors } from '../../common/contract/auth-errors.ts';
import { topicErrors } from '../../common/contract/errors.ts';
import { hasLetterSuffix, type NamePattern, type Permission, type User, type UserLimits } from '../../common/contract/users.ts';
import { parseFilter, permissionFilters } from '../../common/filters/parse-filter.ts';

export const userClaim = 'daybook';

export const defaultUserLimits: UserLimits = {
  connections: 20,
  sessions: 200,
  messagesPerSecond: 100,
  bytesPerSecond: 1024 * 1024,
  topics: 0,
  subscriptions: 10,
};

const onlyConsume = ['consume'] as const;
const noPatterns: readonly NamePattern[] = [];

const nameLengthMax = 256;
const filtersLengthMax = 16_384;
const name = z.string().min(1).max(1024);
const limit = (min: number) => z.int().min(min).optional();

const claimSchema = z.strictObject({
  permissions: z
    .array(
      z.strictObject({
        topic: name,
        actions: z.array(z.enum(['produce', 'consume'])).min(1),
        subscriptions: z.array(name).max(20).optional(),
        filter: z.string().optional(),
        publishKeys: z.array(name).min(1).max(20).optional(),
      }),
    )
    .max(100),
  limits: z
    .strictObject({
      connections: limit(1),
      sessions: limit(1),
      messagesPerSecond: limit(1),
      bytesPerSecond: limit(1),
      topics: limit(0),
      subscriptions: limit(0),
    })
    .optional(),
});

export type UserClaim = z.input<typeof claimSchema>;

const refused = (path: string, cause: string): Error => authErrors.REFUSED(`the token's claim ${userClaim}${path} is invalid: ${cause}`);

/** The user that a token describes. `tenant` confines its permissions. Throws `AUTH_REFUSED`. */
export function userOf(claim: unknown, userName: string, tenant?: string): User {
  const { data, error } = claimSchema.safeParse(claim);
  if (data === undefined) {
    const [{ path = [], message = '' } = {}] = error.issues;
    throw refused(path.map((part) => (typeof part === 'number' ? `[${part}]` : `.${String(part)}`)).join(''), message.slice(0, 200));
  }
  if (userName.length > nameLengthMax) throw authErrors.REFUSED(`a user's name may have at most ${nameLengthMax} characters`);
  // The name has to fit into the path of the request that revokes the user.
  if (/^\.\.?$|\p{Surrogate}/u.test(userName) || userName.includes('\0'))
    throw authErrors.REFUSED('a user\'s name must be valid Unicode without NUL, and neither "." nor ".."');
  let filtersLength = 0;
  const permissions = data.permissions.map((given, index) => {
    try {
      const permission = permissionOf(given, userName, tenant);
      filtersLength += permission.filter?.length ?? 0;
      if (filtersLength > filtersLengthMax) throw new RangeError(`the filters of a token may have ${filtersLengthMax} characters together`);
      return permission;
    } catch (cause) {
      const isExpected = cause instanceof RangeError || topicErrors.FILTER_INVALID.is(cause) || protoErrors.TOPIC_NAME_INVALID.is(cause);
      throw isExpected ? refused(`.permissions[${index}]`, (cause as Error).message) : cause;
    }
  });
  const limits = data.limits === undefined ? defaultUserLimits : ({ ...defaultUserLimits, ...data.limits } as UserLimits);
  return { name: userName, ...(tenant !== undefined && { tenant }), permissions, limits };
}

function permissionOf(given: UserClaim['permissions'][number], role: string, tenant?: string): Permission {
  const { topic, actions, subscriptions = [], filter, publishKeys } = given;
  if (!actions.includes('produce') && publishKeys !== undefined) throw new RangeError('publishKeys needs the action "produce"');
  if (!actions.includes('consume') && (filter !== undefined || subscriptions.length > 0))
    throw new RangeError('subscriptions and filter need the action "consume"');
  if (filter !== undefined && /\{role\}|'\$role'/.test(filter)) throw new RangeError('in a filter, write $role without quotes');
  // Each user's filter would acknowledge the messages of the others.
  if (filter?.includes('$role') && !topic.includes('{role}') && subscriptions.some((text) => !text.includes('{role}')))
    throw new RangeError('a filter with $role needs {role} in each subscription');
  if (topic.split('/').length === 2) throw new RangeError('a topic is TOPIC or TENANT/NAMESPACE/TOPIC');
  const cut = topic.lastIndexOf('/') + 1;
  if (/\*|\{role\}/.test(topic.slice(0, cut))) throw new RangeError("* and {role} can stand only in the last part of a topic's name");
  const local = patternOf(topic.slice(cut), role);
  // The user's name takes no part in parsing, so it cannot change the namespace.
  const parsed = parseTopicName(`${topic.slice(0, cut)}x`);
  if (tenant !== undefined && parsed.tenant !== tenant) throw new RangeError(`its issuer is confined to the tenant ${tenant}`);
  const parsedFilter = filter === undefined ? undefined : parseFilter(filter, { role });
  const permission: Permission = {
    // Joined, because a concatenation would keep its parts for as long as the user is connected.
    topic: { text: [parsed.full.slice(0, -1), local.text].join(''), isPrefix: local.isPrefix },
    ...(topic.includes('{role}') && !hasLetterSuffix(topic) && { hasRole: true }),
    actions: actions.length === 1 && actions[0] === 'consume' ? onlyConsume : actions,
    subscriptions: subscriptions.length === 0 ? noPatterns : subscriptions.map((text) => patternOf(text, role)),
    ...(parsedFilter && { filter: parsedFilter.text }),
    ...(publishKeys !== undefined && { publishKeys: publishKeys.map((text) => patternOf(text, role)) }),
  };
  if (parsedFilter !== undefined) permissionFilters.set(permission, parsedFilter);
  return permission;
}

function patternOf(text: string, role: string): NamePattern {
  if (text === '') throw new RangeError("the topic's name is empty");
  if (text.includes('$role')) throw new RangeError('in a name, write {role}');
  const isPrefix = text.endsWith('*');
  const fixed = isPrefix ? text.slice(0, -1) : text;
  if (fixed.includes('*')) throw new RangeError('* can stand only at the end of a name');
  if (isPrefix && fixed.endsWith('{role}')) throw new RangeError('{role}* would match the names of other users: put a separator before the *');
  for (const separator of fixed.split('{role}').slice(1)) checkSeparator(role, separator, text);
  return { text: fixed.replaceAll('{role}', () => role), isPrefix };
}

/** The name must end where the separator first occurs. Otherwise `answer-{role}.*` would give `ann` the topics of `ann.lee`. */
function checkSeparator(role: string, separator: string, pattern: string): void {
  if (separator === '' || (role + separator).indexOf(separator) === role.length) return;
  throw new RangeError(`the user's name contains "${separator}", which follows {role} in ${pattern}: choose a separator that no name contains`);
}
