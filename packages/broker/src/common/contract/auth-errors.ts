import { defineErrors } from '@daybook/runtime';
import { defineRequestErrors } from './request-errors.ts';

export const authErrors = defineRequestErrors('AUTH', {
  MISSING: {
    status: 401,
    retry: 'never',
    text: () =>
      'Authentication required: send "Authorization: Bearer TOKEN" (daybook commands: --token, DAYBOOK_TOKEN or daybook login); see docs/security.md to create a token',
  },
  REFUSED: { status: 401, retry: 'never', text: (why: string) => `Failed to authenticate: ${why}` },
  ISSUER_UNREACHABLE: {
    status: 503,
    retry: 'later',
    text: (issuer: string) => `Failed to authenticate: the keys of ${issuer} cannot be fetched; the broker's log says why`,
  },
  TOO_MANY_FAILED: {
    status: 429,
    retry: 'later',
    text: () => 'Failed to authenticate: too many attempts from this address have failed; try again in a minute',
  },
  FORBIDDEN: {
    status: 403,
    retry: 'never',
    text: (role: string, whose: string) => `Not authorized: role "${role}" lacks permission; access is limited to ${whose}`,
  },
  OTHERS_SUBSCRIPTION: {
    status: 403,
    retry: 'never',
    text: (role: string, subscription: string) =>
      `Not authorized: the role "${role}" has neither created nor consumed the subscription ${subscription}. Ask an admin of the tenant, or grant the role that subscription`,
  },
  NOT_FOR_USERS: { status: 403, retry: 'never', text: (feature: string) => `Not authorized: a user token does not allow ${feature}` },
  KEY_FORBIDDEN: {
    status: 403,
    retry: 'never',
    text: (keys: string) => `Not authorized: the token allows publishing here only with the keys ${keys}`,
  },
  USER_REVOKED: {
    status: 403,
    retry: 'never',
    text: (user: string, tenant: string) => `User "${user}" has been revoked by an admin of the tenant ${tenant}`,
  },
  TOO_MANY_REVOKED_USERS: {
    status: 409,
    retry: 'never',
    text: (max: number) => `The names of a tenant's revoked users may have ${max} bytes: lift the revocations of users whose tokens have expired`,
  },
  USER_BUSY: {
    status: 429,
    retry: 'later',
    text: (user: string, max: number, limit: string) => `User "${user}" already has ${max} ${limit} on this broker (token limit ${limit})`,
  },
  USER_LIMIT: {
    status: 403,
    retry: 'never',
    text: (user: string, max: number, limit: string, pattern: string) =>
      `User "${user}" may not create this: the token allows ${max} ${limit} that match ${pattern} (token limit ${limit})`,
  },
  TOO_MANY_REVOKED: {
    status: 409,
    retry: 'never',
    text: (max: number) =>
      `The limit of ${max} revoked tokens is reached: rotate the signing key (docs/security.md), which invalidates all tokens of the old key`,
  },
});

export const authConfigErrors = defineErrors('AUTH_CONFIG', {
  NO_KEY: {
    retry: 'never',
    text: () => 'authenticationEnabled needs a key for tokens: set tokenSecretKey or tokenPublicKey ("daybook tokens init" creates a key)',
  },
  NO_SUPERUSER: { retry: 'never', text: () => 'adminToken needs superUserRoles: the token authenticates as the first of these roles' },
  NEEDS_SETTING: { retry: 'never', text: (setting: string, needed: string) => `${setting} has no effect unless ${needed} is true` },
  BAD_SIGN_IN: { retry: 'never', text: (detail: string) => `sign-in is misconfigured: ${detail}` },
  BAD_KEY: { retry: 'never', text: (setting: string, detail: string) => `${setting} cannot be used: ${detail}` },
});
