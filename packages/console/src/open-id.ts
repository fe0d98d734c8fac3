// The OpenID Connect client of both the console and `daybook login`. It runs in browsers and in Node.js.
import {
  AuthorizationResponseError,
  allowInsecureRequests,
  authorizationCodeGrant,
  buildAuthorizationUrl,
  ClientSecretPost,
  type Configuration,
  calculatePKCECodeChallenge,
  discovery,
  initiateDeviceAuthorization,
  None,
  pollDeviceAuthorizationGrant,
  ResponseBodyError,
  randomNonce,
  randomPKCECodeVerifier,
  randomState,
  refreshTokenGrant,
  type TokenEndpointResponse,
  tokenRevocation,
} from 'openid-client';

/** The response of a broker's `/admin/v2/tokens/sign-in`. */
export interface Provider {
  readonly issuer: string;
  readonly clientId: string;
  /** Not confidential: Google wants one even from public clients. */
  readonly clientSecret?: string | undefined;
  /** The client of `daybook login`, if it has its own. */
  readonly commandClientId?: string | undefined;
  readonly scopes: readonly string[];
  /** The operator has set `openIDScopes`. */
  readonly areScopesNamed?: boolean;
  readonly audiences: readonly string[];
  readonly roleClaim: string;
}

/** Persisted. The times are by this machine's clock. */
export interface Session {
  readonly provider: Provider;
  /** For the broker. */
  readonly token: string;
  readonly refreshToken?: string | undefined;
  readonly renewAtMs: number;
  readonly expiresAtMs: number;
}

/** A sign-in in a browser, from the redirect to the provider until the return. */
export interface Attempt {
  readonly provider: Provider;
  readonly url: string;
  readonly state: string;
  readonly nonce: string;
  readonly codeVerifier: string;
  readonly asksConsent: boolean;
}

export interface Renewal {
  /** To be stored even after a failure. Without a refresh token it ends when its token expires. */
  readonly session: Session;
  readonly failure?: string;
}

const requestSecondsMax = 10;
const renewedAtShare = 2 / 3;
const retryAfterMs = 5000;
const offlineScope = 'offline_access';
const googleIssuer = 'https://accounts.google.com';
/** Entra ID dates `iat` back by this much. */
const backdatedSecondsMax = 300;

/** Starts the authorization code flow with PKCE. */
export function beginSignIn(provider: Provider, redirectUri: string, { asksConsent = false } = {}): Promise<Attempt> {
  return atProvider(provider, async (configuration) => {
    const state = randomState();
    const nonce = randomNonce();
    const codeVerifier = randomPKCECodeVerifier();
    const { href: url } = buildAuthorizationUrl(configuration, {
      redirect_uri: redirectUri,
      state,
      nonce,
      ...scopeParameters(provider, configuration),
      ...(await challengeParameters(codeVerifier)),
      ...(asksConsent && { prompt: 'consent' }),
    });
    return { provider, url, state, nonce, codeVerifier, asksConsent };
  });
}

/**
 * Whether to sign in once more, with `asksConsent`. Google and providers that follow OpenID Connect Core, section 11, issue a refresh
 * token only then. The first attempt must not ask, because Entra ID would block users who may not consent.
 */
export function needsConsent({ provider, asksConsent }: Attempt, { refreshToken }: Session): boolean {
  return refreshToken === undefined && !asksConsent && provider.scopes.includes(offlineScope);
}

/**
 * Google refuses `offline_access`, which it does not list, and has a parameter instead. Azure AD B2C does not list it either, but
 * needs it. So an unlisted scope is sent only if the operator has named it, and never to Google.
 */
function scopeParameters({ issuer, scopes, areScopesNamed }: Provider, configuration: Configuration): Record<string, string> {
  const isUnlisted = scopes.includes(offlineScope) && configuration.serverMetadata().scopes_supported?.includes(offlineScope) === false;
  if (!isUnlisted || (areScopesNamed && issuer !== googleIssuer)) return { scope: scopes.join(' ') };
  return { scope: scopes.filter((scope) => scope !== offlineScope).join(' '), access_type: 'offline' };
}

async function challengeParameters(codeVerifier: string): Promise<Record<string, string>> {
  return { code_challenge: await calculatePKCECodeChallenge(codeVerifier), code_challenge_method: 'S256' };
}

/** `returnedTo` is the redirect URI with the provider's parameters. */
export function completeSignIn({ provider, state, nonce, codeVerifier }: Attempt, returnedTo: URL): Promise<Session> {
  const checks = { expectedState: state, expectedNonce: nonce, pkceCodeVerifier: codeVerifier };
  return atProvider(provider, async (configuration) => sessionOf(provider, await authorizationCodeGrant(configuration, returnedTo, checks)));
}

/** The device authorization flow. `show` tells the user where to enter the code. */
export function signInOnDevice(provider: Provider, show: (url: string, code: string) => void): Promise<Session> {
  return atProvider(provider, async (configuration) => {
    if (configuration.serverMetadata().device_authorization_endpoint === undefined) throw new Error('it does not offer the device flow');
    // A client of Keycloak that requires PKCE requires it here too.
    const codeVerifier = configuration.serverMetadata().supportsPKCE() ? randomPKCECodeVerifier() : undefined;
    const challenge = codeVerifier === undefined ? {} : await challengeParameters(codeVerifier);
    const started = await initiateDeviceAuthorization(configuration, { ...scopeParameters(provider, configuration), ...challenge });
    show(started.verification_uri_complete ?? started.verification_uri, started.user_code);
    return sessionOf(
      provider,
      await pollDeviceAuthorizationGrant(configuration, started, codeVerifier === undefined ? {} : { code_verifier: codeVerifier }),
    );
  });
}

/** Never rejects. A provider may accept each refresh token only once, so renewals of one session must not overlap. */
export async function renew(before: Session): Promise<Renewal> {
  const { provider } = before;
  let { refreshToken } = before;
  try {
    const session = await atProvider(provider, async (configuration) => {
      const response = await refreshTokenGrant(configuration, refreshToken ?? '');
      refreshToken = response.refresh_token ?? refreshToken;
      return { ...sessionOf(provider, response), refreshToken };
    });
    return { session };
  } catch (error) {
    const { cause, message: failure } = error as Error;
    const isRefused = cause instanceof ResponseBodyError && [400, 401, 403].includes(cause.status) && cause.error !== 'temporarily_unavailable';
    const renewAtMs = Math.min(before.expiresAtMs, Date.now() + retryAfterMs);
    return { session: { ...before, renewAtMs, refreshToken: isRefused || cause instanceof UnusableTokens ? undefined : refreshToken }, failure };
  }
}

/** Revokes the refresh token, if there is one and the provider offers that. */
export async function revoke({ provider, refreshToken }: Session): Promise<void> {
  if (refreshToken === undefined) return;
  await atProvider(provider, async (configuration) => {
    if (configuration.serverMetadata().revocation_endpoint === undefined) return;
    await tokenRevocation(configuration, refreshToken, { token_type_hint: 'refresh_token' });
  });
}

/** Rejects with an error that names the provider and the cause. */
async function atProvider<T>({ issuer, clientId, clientSecret }: Provider, act: (configuration: Configuration) => Promise<T>): Promise<T> {
  try {
    const url = new URL(issuer);
    const isLocal = url.protocol === 'http:' && ['127.0.0.1', 'localhost'].includes(url.hostname);
    const authentication = clientSecret === undefined ? None() : ClientSecretPost(clientSecret);
    return await act(
      await discovery(url, clientId, undefined, authentication, { timeout: requestSecondsMax, execute: isLocal ? [allowInsecureRequests] : [] }),
    );
  } catch (cause) {
    throw new Error(`the request to the OpenID provider ${issuer} failed: ${reasonOf(cause)}`, { cause });
  }
}

function reasonOf(error: unknown): string {
  if (error instanceof ResponseBodyError || error instanceof AuthorizationResponseError)
    return [error.error, error.error_description].filter(Boolean).join(': ');
  if (error instanceof Response) return `HTTP ${error.status}`;
  return error instanceof Error ? [error.message, reasonOf(error.cause)].filter(Boolean).join(': ') : '';
}

class UnusableTokens extends Error {}

/** Prefers the access token. Where that is opaque or meant for another service, the ID token identifies the user. */
function sessionOf(provider: Provider, response: TokenEndpointResponse): Session {
  const { issuer, clientId, audiences, roleClaim } = provider;
  const addressed = [response.access_token, response.id_token ?? '']
    .map((token) => ({ token, claims: claimsOf(token) }))
    .filter(({ claims }) => claims.iss === issuer && [claims.aud].flat().some((audience) => audiences.includes(String(audience))));
  if (addressed.length === 0)
    throw new UnusableTokens(`none of its tokens is a JWT for the broker's audience. To use ID tokens, add "${clientId}" to openIDAllowedAudiences`);
  const chosen = addressed.find(({ claims }) => claims[roleClaim] !== undefined);
  if (chosen === undefined)
    throw new UnusableTokens(`its tokens lack the claim "${roleClaim}": add its scope to openIDScopes, and make the provider put it in the token`);
  const nowMs = Date.now();
  const { exp = Number.MAX_SAFE_INTEGER, iat = nowMs / 1000 } = chosen.claims;
  // A duration does not depend on this machine's clock. The provider has rounded both times to a second.
  const statedSeconds = Number(exp) - Number(iat) - 1;
  // The clock reveals a backdated token. It may be wrong, so it shortens the life only within bounds.
  const leftSeconds = Math.max(Number(exp) - nowMs / 1000, statedSeconds - backdatedSecondsMax, statedSeconds / 2);
  const lifeMs = Math.min(statedSeconds, leftSeconds) * 1000;
  return {
    provider,
    token: chosen.token,
    refreshToken: response.refresh_token,
    renewAtMs: nowMs + lifeMs * renewedAtShare,
    expiresAtMs: nowMs + lifeMs,
  };
}

/** Empty for an opaque token. The broker verifies the signature. */
function claimsOf(token: string): Readonly<Record<string, unknown>> {
  try {
    const binary = atob((token.split('.')[1] ?? '').replaceAll('-', '+').replaceAll('_', '/'));
    return JSON.parse(new TextDecoder().decode(Uint8Array.from(binary, (character) => character.charCodeAt(0)))) ?? {};
  } catch {
    return {};
  }
}
