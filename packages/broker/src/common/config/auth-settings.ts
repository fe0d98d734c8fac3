import type { DeepReadonly } from '@daybook/runtime';
import { z } from 'zod';
import { authConfigErrors } from '../contract/auth-errors.ts';
import type { SignInSettings } from '../contract/gate.ts';

const roles = () => z.array(z.string().min(1));
const staticToken = () =>
  z
    .string()
    .refine((text) => text.startsWith('file:') || text.length >= 24, 'expected 24 characters or more, or file:PATH')
    .meta({ secret: true })
    .optional();

export const multiRolesProvider = 'org.apache.pulsar.broker.authorization.MultiRolesTokenAuthorizationProvider';
const singleRoleProvider = 'org.apache.pulsar.broker.authorization.PulsarAuthorizationProvider';

/** Who may use a broker, and how they show who they are: docs/security.md. Names and meaning are Pulsar's. */
export const authSettings = {
  authenticationEnabled: z.boolean().default(false).describe('Require clients to authenticate with a token.'),
  authorizationEnabled: z
    .boolean()
    .default(true)
    .describe("With `authenticationEnabled`, enforce each role's permissions. If `false`, every authenticated client has full access."),
  authorizationAllowWildcardsMatching: z
    .boolean()
    .default(false)
    .describe('Let a grant to `prefix*` or `*suffix` apply to every role that matches. Otherwise `*` is an ordinary character.'),
  authorizationProvider: z
    .enum([singleRoleProvider, multiRolesProvider])
    .default(singleRoleProvider)
    .describe('If a token lists several roles, the first one counts. With the multi-roles provider, every one does.'),
  allowAnonymous: z
    .boolean()
    .default(false)
    .describe(
      'Allow listening on a non-loopback address without `authenticationEnabled`, or in a cluster without `metadataCredentials`. Otherwise the broker refuses to start.',
    ),
  superUserRoles: roles().default([]).describe('Roles with full access.'),
  adminToken: staticToken().describe(
    'Static token of at least 24 characters, or `file:PATH`, that authenticates as the first role of `superUserRoles`. ' +
      'For installations that cannot sign a token, such as the Helm chart.',
  ),
  authenticateMetricsEndpoint: z
    .boolean()
    .optional()
    .describe('Restrict `/metrics` to superusers, `metricsRole` and `metricsToken`. Default: the value of `authenticationEnabled`.'),
  metricsRole: z.string().min(1).optional().describe('Role that may read `/metrics`. Needs `authenticationEnabled`.'),
  metricsToken: staticToken().describe(
    'Static token of at least 24 characters, or `file:PATH`, that may only read `/metrics`. On a broker, it needs `authenticationEnabled`.',
  ),
  maxFailedAuthenticationsPerIpPerMinute: z
    .int()
    .min(0)
    .default(0)
    .describe(
      'Failed authentications per minute after which all requests from an address are refused (429) for the rest of that ' +
        'minute; 0: no limit. Do not use behind a proxy, where all clients share one address.',
    ),
  anonymousUserRole: z.string().min(1).optional().describe('Role of unauthenticated clients. If unset, they are refused.'),
  brokerServicePort: z
    .int()
    .min(-1)
    .max(65_535)
    .optional()
    .describe("Port of Pulsar's binary protocol. Default: 6650, or a free port if that is in use. 0 takes a free port; -1 disables the listener."),
  brokerServicePortTls: z.int().min(0).max(65_535).optional().describe('Port of the binary protocol with TLS; 0 takes a free port.'),
  advertisedListeners: z
    .array(z.string().refine((text) => /^[\w-]+:pulsar(\+ssl)?:\/\/\S+:\d+$/.test(text), 'expected NAME:pulsar://HOST:PORT'))
    .default([])
    .describe(
      'Addresses at which binary-protocol clients reach this broker directly, as `NAME:pulsar://HOST:PORT`. Without any, clients stay on their service URL and brokers relay.',
    ),
  basicAuthConf: z
    .string()
    .min(1)
    .meta({ secret: true })
    .optional()
    .describe('Enables basic authentication: an htpasswd file with MD5 (`$apr1$`) or crypt hashes. The user name is the role.'),
  webServicePortTls: z
    .int()
    .min(0)
    .max(65_535)
    .optional()
    .describe('TLS port for WebSocket and REST, in addition to the plaintext port; 0 picks a free port.'),
  tlsCertificateFilePath: z
    .string()
    .min(1)
    .optional()
    .describe("The broker's TLS certificate (PEM, with intermediate certificates). Reloaded when it changes."),
  tlsKeyFilePath: z.string().min(1).optional().describe("Private key of the broker's TLS certificate."),
  tlsTrustCertsFilePath: z
    .string()
    .min(1)
    .optional()
    .describe('CA certificates (PEM) for client certificate authentication. The common name of a client certificate is its role.'),
  tlsRequireTrustedClientCertOnConnect: z
    .boolean()
    .default(false)
    .describe('Require a trusted client certificate on TLS connections, including those from other brokers.'),
  brokerClientTlsEnabled: z
    .boolean()
    .default(false)
    .describe('Use TLS between brokers: they connect to `webServicePortTls` and present the certificate of `tlsCertificateFilePath`.'),
  brokerClientTrustCertsFilePath: z
    .string()
    .min(1)
    .optional()
    .describe('CA certificates (PEM) for verifying other brokers. Default: `tlsTrustCertsFilePath`, or else the standard root CAs.'),
  tokenSecretKey: z
    .string()
    .min(1)
    .meta({ secret: true })
    .optional()
    .describe(
      'Key of tokens signed with HS256, HS384 or HS512: `file:///PATH`, `data:;base64,...` or the base64 alone; 32 bytes or more. ' +
        'For [several keys](security.md#rotate-the-signing-key), put `*` in the file name, or separate `data:` URLs with commas.',
    ),
  tokenPublicKey: z
    .string()
    .min(1)
    .optional()
    .describe('Public key for tokens signed with RS, PS, ES or EdDSA: DER or PEM, in the same notation as `tokenSecretKey`.'),
  tokenPublicAlg: z.string().min(1).optional().describe('The only algorithm accepted with `tokenPublicKey`. Default: all that match the key.'),
  openIDAllowedTokenIssuers: z
    .array(z.string().regex(/^(?:https:\/\/|http:\/\/(?:127\.0\.0\.1|localhost)[:/])/, 'expected https://...'))
    .default([])
    .describe('Trusted OpenID Connect issuers, exactly as in the `iss` claim. The broker fetches their keys.'),
  openIDAllowedAudiences: z.array(z.string().min(1)).default([]).describe('Accepted audiences of OpenID Connect tokens.'),
  openIDRoleClaim: z.string().min(1).default('sub').describe('The claim that contains the role in OpenID Connect tokens.'),
  openIDClientId: z
    .string()
    .min(1)
    .optional()
    .describe(
      'Enables [sign-in](security.md#sign-in) for the console and `daybook login`: the ID of a public client at the first of `openIDAllowedTokenIssuers`.',
    ),
  openIDPublicClientSecret: z
    .string()
    .min(1)
    .max(1024)
    .optional()
    .describe(
      'The secret of `openIDClientId`, for Google, which requires one. Brokers give it to anybody, so the client must have no rights of its own.',
    ),
  openIDCommandClientId: z
    .string()
    .min(1)
    .max(1024)
    .optional()
    .describe('The ID of another public client for `daybook login`, if the console and the command cannot share one.'),
  openIDScopes: z
    .array(z.string().regex(/^[ !#-[\]-~]+$/, 'expected scope names, such as openid,email'))
    .optional()
    .describe('Scopes that a sign-in requests, which must include `openid`. Default: `openid` and `offline_access`.'),
  tokenAuthClaim: z.string().min(1).default('sub').describe('The claim of a token that names the role.'),
  tokenAudienceClaim: z.string().min(1).default('aud').describe('The claim of a token that names its audience.'),
  tokenAudience: z.string().min(1).optional().describe('Accept only tokens for this audience. If unset, tokens that name an audience are refused.'),
  tokenAllowedClockSkewSeconds: z.int().min(0).max(3600).default(0).describe('Allowed clock skew between token issuers and the broker.'),
};

type MetricsSettings = Pick<
  z.output<z.ZodObject<typeof authSettings>>,
  'authenticationEnabled' | 'authenticateMetricsEndpoint' | 'metricsRole' | 'metricsToken'
>;

export function protectsMetrics(config: MetricsSettings): boolean {
  return config.authenticateMetricsEndpoint ?? config.authenticationEnabled;
}

/** Refuses settings that would leave `/metrics` open while they appear to protect it. */
export function checkMetricsSettings(config: MetricsSettings): void {
  if (config.authenticateMetricsEndpoint && !config.authenticationEnabled)
    throw authConfigErrors.NEEDS_SETTING('authenticateMetricsEndpoint', 'authenticationEnabled');
  const idle = (['metricsRole', 'metricsToken'] as const).find((name) => config[name] !== undefined);
  if (idle !== undefined && !protectsMetrics(config))
    throw authConfigErrors.NEEDS_SETTING(idle, config.authenticationEnabled ? 'authenticateMetricsEndpoint' : 'authenticationEnabled');
}

/** Undefined if sign-in is disabled. Refuses settings with which nobody could sign in. */
export function signInSettings(config: DeepReadonly<z.output<z.ZodObject<typeof authSettings>>>): SignInSettings | undefined {
  const { openIDClientId: clientId, openIDAllowedAudiences: audiences, openIDRoleClaim: roleClaim, openIDScopes } = config;
  const [issuer] = config.openIDAllowedTokenIssuers;
  if (clientId === undefined) {
    const idle = (['openIDScopes', 'openIDPublicClientSecret', 'openIDCommandClientId'] as const).find((name) => config[name] !== undefined);
    if (idle !== undefined) throw authConfigErrors.BAD_SIGN_IN(`${idle} has no effect without openIDClientId`);
    return undefined;
  }
  if (!config.authenticationEnabled) throw authConfigErrors.BAD_SIGN_IN('openIDClientId needs authenticationEnabled');
  if (issuer === undefined) throw authConfigErrors.BAD_SIGN_IN("openIDClientId needs the provider's URL in openIDAllowedTokenIssuers");
  if (audiences.length === 0)
    throw authConfigErrors.BAD_SIGN_IN("openIDClientId needs openIDAllowedAudiences: the audience of the provider's access tokens, or the client ID");
  const scopes = openIDScopes?.flatMap((item) => item.trim().split(/ +/)) ?? ['openid', 'offline_access'];
  if (!scopes.includes('openid')) throw authConfigErrors.BAD_SIGN_IN('openIDScopes must include openid');
  const { openIDPublicClientSecret: clientSecret, openIDCommandClientId: commandClientId } = config;
  return { issuer, clientId, clientSecret, commandClientId, scopes, ...(openIDScopes && { areScopesNamed: true }), audiences, roleClaim };
}
