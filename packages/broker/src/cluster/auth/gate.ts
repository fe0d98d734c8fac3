import { createHash, timingSafeEqual } from 'node:crypto';
import type { Watch } from '@daybook/metadata';
import type { Clock, Counter, Metrics } from '@daybook/runtime';
import type { BrokerContext } from '../../common/broker-context.ts';
import { checkMetricsSettings, multiRolesProvider, protectsMetrics, signInSettings } from '../../common/config/auth-settings.ts';
import { refusalOfRole } from '../../common/contract/audit.ts';
import { authConfigErrors, authErrors } from '../../common/contract/auth-errors.ts';
import type { Credentials, Identity, Rule, SignInSettings, Target, TokenKeySettings } from '../../common/contract/gate.ts';
import { rolesOf, rules } from '../../common/contract/gate.ts';
import { hasLetterSuffix, patternText, permissionOf, type User } from '../../common/contract/users.ts';
import { allOf } from '../../common/contract/watches.ts';
import type { AuditLog } from '../audit/audit-log.ts';
import type { StoredDirectory } from '../policies/directory.ts';
import { Grants } from '../policies/grants.ts';
import { BrokerTokens } from './broker-tokens.ts';
import { FailedAttempts } from './failed-attempts.ts';
import { OpenIdIssuers } from './open-id.ts';
import { passes } from './passes.ts';
import { Passwords } from './passwords.ts';
import { PermissionWatches } from './permission-watches.ts';
import { RevokedTokens } from './revoked-tokens.ts';
import { RevokedUsers } from './revoked-users.ts';
import { type Facts, isAllowed, isAllowedToUser } from './rules.ts';
import { issuerKeyIn, TenantIssuers } from './tenant-issuers.ts';
import { needsTokenKey, type TokenKey, tokenKeys } from './token-keys.ts';
import { readToken, type TokenOptions } from './tokens.ts';
import { VerifiedTokens } from './verified-tokens.ts';

export interface GateParts extends BrokerContext {
  readonly directory: Pick<StoredDirectory, 'tenant' | 'namespace' | 'topicGrants'>;
  readonly audit: AuditLog;
  readonly metrics?: Metrics | undefined;
  /** By which the tokens of clients expire. Default: `clock`. */
  readonly tokenClock?: Clock | undefined;
}

interface Connected {
  readonly identity: Identity;
  readonly leave: (why: string) => void;
}

const nobody: Identity = { role: undefined };

/** Says who somebody is and what they may do, by the settings of the broker. Without `authenticationEnabled` everybody may do everything. */
export class BrokerGate {
  readonly revokedTokens: RevokedTokens;
  readonly revokedUsers: RevokedUsers;
  readonly audit: AuditLog;
  /** The setting `authenticateMetricsEndpoint`. */
  readonly protectsMetrics: boolean;
  /** The setting `authorizationAllowWildcardsMatching`. */
  readonly allowsWildcards: boolean;
  /** Undefined if sign-in is disabled. */
  readonly signIn: SignInSettings | undefined;
  readonly #parts: GateParts;
  readonly #tenantIssuers: TenantIssuers;
  readonly #brokerTokens: BrokerTokens;
  readonly #issuers: OpenIdIssuers;
  readonly #passwords: Passwords | undefined;
  readonly #permissions: PermissionWatches;
  readonly #failedAttempts: FailedAttempts;
  readonly #failuresCounter: Counter | undefined;
  /** Whose connections are open for as long as their tokens are good. */
  readonly #connected = new Set<Connected>();
  #tokens: (TokenOptions & { readonly keys: readonly TokenKey[] }) | undefined;

  constructor(parts: GateParts) {
    const { config, clock } = parts;
    checkMetricsSettings(config);
    this.protectsMetrics = protectsMetrics(config);
    this.signIn = signInSettings(config);
    this.audit = parts.audit;
    this.allowsWildcards = config.authorizationAllowWildcardsMatching;
    this.#parts = parts;
    this.#tenantIssuers = new TenantIssuers((tenant) => parts.directory.tenant(tenant));
    this.#brokerTokens = new BrokerTokens(parts);
    this.#permissions = new PermissionWatches(parts);
    this.#issuers = new OpenIdIssuers(config.openIDAllowedTokenIssuers, parts);
    this.#failedAttempts = new FailedAttempts(clock, config.maxFailedAuthenticationsPerIpPerMinute);
    this.#failuresCounter = parts.metrics
      ?.counter({ name: 'daybook_authentication_failures_total', help: 'Requests refused for an invalid token, or after too many failed attempts.' })
      .with({});
    this.revokedTokens = new RevokedTokens(parts, () => this.#dismissWithdrawn());
    this.revokedUsers = new RevokedUsers(parts);
    if (!config.authenticationEnabled) return;
    if (config.adminToken !== undefined && config.superUserRoles.length === 0) throw authConfigErrors.NO_SUPERUSER();
    this.#passwords = config.basicAuthConf === undefined ? undefined : new Passwords(config.basicAuthConf);
    this.#tokens = {
      clock: parts.tokenClock ?? clock,
      keys: tokenKeys(config, { isNeeded: needsTokenKey(config) }),
      verified: new VerifiedTokens(),
      roleClaim: config.tokenAuthClaim,
      audienceClaim: config.tokenAudienceClaim,
      audiences: config.tokenAudience === undefined ? undefined : [config.tokenAudience],
      clockSkewMs: config.tokenAllowedClockSkewSeconds * 1000,
      hasMultiRoles: config.authorizationProvider === multiRolesProvider,
    };
  }

  async start(): Promise<void> {
    // Making a token loads the key, which is needed to ask other brokers for help once the metadata store is unreachable.
    if (this.#tokens !== undefined) await Promise.all([this.revokedTokens.start(), this.brokerToken()]);
  }

  close(): void {
    this.revokedTokens.close();
  }

  /** The provider's origins that a browser calls to sign in. Never rejects. */
  async signInOrigins(): Promise<readonly string[]> {
    return this.signIn === undefined ? [] : await this.#issuers.originsOf(this.signIn.issuer);
  }

  /** Verifies tokens with these keys from now on, and ends the connections of keys that are gone. `AUTH_CONFIG_BAD_KEY` changes nothing. */
  replaceTokenKeys(settings: TokenKeySettings): void {
    if (this.#tokens === undefined) return;
    this.#tokens = { ...this.#tokens, keys: tokenKeys(settings, { isNeeded: needsTokenKey(this.#parts.config) }) };
    this.#dismissWithdrawn();
  }

  /** `AUTH_MISSING`, `AUTH_REFUSED`, `AUTH_TOO_MANY_FAILED`. */
  async identify({ token, certificate, address = 'unknown', brokerToken }: Credentials): Promise<Identity> {
    if (this.#tokens === undefined) return nobody;
    const { anonymousUserRole } = this.#parts.config;
    if (token === undefined) {
      if (certificate !== undefined) return { ...certificate, isByCertificate: true };
      if (anonymousUserRole === undefined) throw authErrors.MISSING();
      return { role: anonymousUserRole };
    }
    try {
      if (this.#failedAttempts.areTooMany(address) && !(await this.isBroker(brokerToken))) throw authErrors.TOO_MANY_FAILED();
      return await this.#identityOf(token, address, this.#tokens);
    } catch (error) {
      if (authErrors.REFUSED.is(error)) this.#failedAttempts.add(address);
      if (authErrors.REFUSED.is(error) || authErrors.TOO_MANY_FAILED.is(error)) this.#failuresCounter?.add();
      throw error;
    }
  }

  async #identityOf(token: string, address: string, options: TokenOptions): Promise<Identity> {
    const { adminToken, metricsToken, superUserRoles } = this.#parts.config;
    if (isSameToken(token, adminToken)) return { role: superUserRoles[0] };
    if (isSameToken(token, metricsToken)) return { role: 'metricsToken', readsOnlyMetrics: true };
    if (this.#passwords !== undefined && /^Basic /i.test(token))
      return this.#passwords.identify({ clock: this.#parts.clock, owner: `address ${address}` }, token.slice('Basic '.length));
    if (BrokerTokens.isOne(token)) return this.#brokerTokens.read(token);
    const identity = await readToken(token, await this.#optionsFor(token, options));
    if (this.#isRevoked(identity)) throw refusalOfRole(authErrors.REFUSED(revoked), identity.role);
    return this.revokedUsers.admitted(identity);
  }

  /** `AUTH_FORBIDDEN`. The target is asked for only where it matters. */
  async check(rule: Rule, identity: Identity, target: () => Target): Promise<void> {
    const { config, directory } = this.#parts;
    const { role, user, readsOnlyMetrics } = identity;
    if (user !== undefined && rule !== 'anybody') {
      const wanted = target();
      if (wanted.topic === undefined || !isAllowedToUser(rule, user, wanted)) throw authErrors.FORBIDDEN(user.name, usesOf(user, rule, wanted));
      const mayBeRevoked = this.revokedUsers.hasTopic(wanted.topic, user.name);
      if (mayBeRevoked && (await mayBeRevoked)) throw authErrors.FORBIDDEN(user.name, `other topics: an admin has revoked ${wanted.topic.full}`);
      return;
    }
    if (rule === 'metrics reader' && (readsOnlyMetrics || rolesOf(identity).includes(config.metricsRole as string))) return;
    if (readsOnlyMetrics) throw authErrors.FORBIDDEN(String(role), rules[rule]);
    if (this.#isUnrestricted(identity)) return;
    if (role === undefined) throw authErrors.MISSING();
    if (rule === 'anybody' || rule === 'known') return;
    const wanted = target();
    const { tenant, namespaceName, topic } = wanted;
    const tenantAdmins = tenant === undefined ? [] : ((await directory.tenant(tenant))?.adminRoles ?? []);
    let policies = namespaceName === undefined ? undefined : await directory.namespace(namespaceName);
    if (policies !== undefined && topic !== undefined) policies = await directory.topicGrants.merged(topic.namespaceName, policies, topic.full);
    if (this.#isAllowed(rule, identity, { ...wanted, tenantAdmins, policies })) return;
    const isPrivate = policies?.subscription_auth_mode === 'Private';
    throw authErrors.FORBIDDEN(role, isPrivate ? `${rules[rule]}, as far as the subscriptionAuthMode Private allows` : rules[rule]);
  }

  #isUnrestricted(identity: Identity): boolean {
    const { authenticationEnabled, authorizationEnabled, superUserRoles } = this.#parts.config;
    return !authenticationEnabled || !authorizationEnabled || identity.isBroker || rolesOf(identity).some((role) => superUserRoles.includes(role));
  }

  #isAllowed(rule: Rule, identity: Identity, facts: Facts): boolean {
    return rolesOf(identity).some((role) => isAllowed(rule, role, { ...facts, allowsWildcards: this.allowsWildcards }));
  }

  /** Whether a role may consume any topic of a namespace. */
  async consumesIn(namespaceName: string, role: string): Promise<boolean> {
    if (await passes(this, 'namespace consumer', { role }, { tenant: namespaceName.split('/')[0], namespaceName, isClientUse: true })) return true;
    const { directory } = this.#parts;
    const policies = await directory.topicGrants.merged(namespaceName, (await directory.namespace(namespaceName)) ?? {});
    return new Grants(policies, this.allowsWildcards).hasOnSomeTopic(role, 'consume');
  }

  /** Calls `ended` once when what showed the identity is good no longer: it expired, or was revoked. */
  watch(identity: Identity, ended: (why: string) => void): Watch {
    const { tokenClock: clock = this.#parts.clock } = this.#parts;
    const { issuer, user, expiresAtMs } = identity;
    const stop = (): void => {
      timer?.cancel();
      userWatch?.stop();
      issuerWatch?.stop();
      this.#connected.delete(client);
    };
    const leave = (why: string, advice = ': reconnect with a new token'): void => {
      stop();
      ended(why + advice);
    };
    const leaveOnce = (why: string, advice?: string): unknown => this.#connected.has(client) && leave(why, advice);
    const timer = expiresAtMs === undefined ? undefined : clock.after(expiresAtMs - clock.wallMs(), () => leave('the token has expired'));
    const issuerWatch = issuer && this.#permissions.watchIssuer(issuer, () => void this.#isRemoved(issuer).then((is) => is && leaveOnce(removed)));
    const userWatch = user && this.revokedUsers.watch(user, () => queueMicrotask(() => leaveOnce('the user has been revoked', '')));
    const client: Connected = { identity, leave };
    if (identity.tokenId !== undefined) this.#connected.add(client);
    // It may have happened between the handshake's first and last step.
    this.#dismissIfWithdrawn(client);
    return { stop };
  }

  /** False also if that cannot be read. The tenant's watch then reports again. */
  #isRemoved({ tenant, name, publicKey }: NonNullable<Identity['issuer']>): Promise<boolean> {
    return this.#parts.directory.tenant(tenant).then(
      (record) => issuerKeyIn(record, name) !== publicKey,
      () => false,
    );
  }

  /** Calls `lost` when an identity no longer passes a rule that it has passed, for example after a grant is revoked. */
  watchPermission(rule: Rule, identity: Identity, target: Target, lost: (why: string) => void): Watch {
    const { role, user } = identity;
    const checkAgain = (): unknown => this.check(rule, identity, () => target).catch((error: Error) => lost(error.message));
    if (user !== undefined) return target.topic === undefined ? allOf([]) : this.revokedUsers.watchTopic(target.topic, user.name, checkAgain);
    if (role === undefined || this.#isUnrestricted(identity)) return allOf([]);
    return this.#permissions.watch(target, (facts) => this.#isAllowed(rule, identity, { ...target, ...facts }) || checkAgain());
  }

  /** A token for a call to another broker, for this broker itself or a client that it knows; undefined where nobody asks for one. */
  async brokerToken(client?: Identity): Promise<string | undefined> {
    return this.#tokens === undefined ? undefined : this.#brokerTokens.make(client);
  }

  /** Whether another broker made this token. Where nobody asks for one, whoever says to be a broker is believed. */
  async isBroker(brokerToken: string | undefined): Promise<boolean> {
    if (this.#tokens === undefined) return true;
    if (brokerToken === undefined) return false;
    return this.#brokerTokens.read(brokerToken).then(
      () => true,
      () => false,
    );
  }

  /** Tokens of outside providers are checked with their keys, and have audiences of their own. */
  async #optionsFor(token: string, own: TokenOptions): Promise<TokenOptions> {
    const ofTenant = await this.#tenantIssuers.find(token);
    if (ofTenant !== undefined) return { ...own, keys: [ofTenant.key], issuer: ofTenant.issuer, roleClaim: 'sub' };
    const issuer = await this.#issuers.issuerOf(token);
    if (issuer === undefined) return own;
    const { openIDRoleClaim: roleClaim, openIDAllowedAudiences: audiences } = this.#parts.config;
    return { ...own, keys: this.#issuers.keysOf(issuer), roleClaim, audienceClaim: 'aud', audiences };
  }

  #isRevoked({ tokenId, expiresAtMs = Number.POSITIVE_INFINITY }: Identity): boolean {
    return tokenId !== undefined && this.revokedTokens.has(tokenId, expiresAtMs / 1000 - this.#parts.config.tokenAllowedClockSkewSeconds);
  }

  #dismissWithdrawn(): void {
    for (const client of [...this.#connected]) this.#dismissIfWithdrawn(client);
  }

  #dismissIfWithdrawn({ identity, leave }: Connected): void {
    if (this.#isRevoked(identity)) leave(revoked);
    else if (identity.keyId !== undefined && !this.#tokens?.keys.some(({ id }) => id === identity.keyId)) leave("the token's key has been removed");
  }
}

/** Compares digests, which have one length, so that the time taken reveals nothing. */
function isSameToken(token: string, expected: string | undefined): boolean {
  const digest = (text: string): Buffer => createHash('sha256').update(text).digest();
  return expected !== undefined && timingSafeEqual(digest(token), digest(expected));
}

const revoked = 'the token has been revoked';
const removed = "the token's issuer has been removed";

/** Completes the refusal of a user. */
function usesOf(user: User, rule: Rule, { topic, isClientUse }: Target): string {
  if (!isClientUse || topic === undefined) return 'producing, consuming and reading on the topics that its token names';
  const action = rule === 'producer' ? 'produce' : rule === 'consumer' ? 'consume' : undefined;
  const permission = permissionOf(user, topic, action);
  if (permission === undefined && hasLetterSuffix(topic.local)) return `what its token names, in which no pattern matches ${topic.full}`;
  if (permission === undefined) return `what its token names, which has no permission to ${action ?? 'produce or consume'} on ${topic.full}`;
  return `the subscriptions that its token names for ${topic.full}: ${permission.subscriptions.map(patternText).join(', ') || 'none, so use a reader'}`;
}
