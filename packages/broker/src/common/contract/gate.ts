import type { TopicName } from '@daybook/proto';
import type { User } from './users.ts';

/** What a client shows to say who it is. */
export interface Credentials {
  /** A JSON Web Token, or `Basic ` followed by `user:password` in base64. */
  readonly token?: string | undefined;
  /** A client certificate that somebody trusted has signed: whom it names, and until when. */
  readonly certificate?: { readonly role: string; readonly expiresAtMs: number } | undefined;
  /** Where it comes from. */
  readonly address?: string | undefined;
  /** The token of the broker that passes the client's call on. */
  readonly brokerToken?: string | undefined;
}

/** Who somebody has shown to be. */
export interface Identity {
  /** Undefined: nobody has to say it, or a broker asks for itself. */
  readonly role: string | undefined;
  /** All roles of a token that lists several, if each of them counts. */
  readonly roles?: readonly string[];
  /** Set if the token carries its own permissions. Nothing that is granted to the role counts then. */
  readonly user?: User;
  /** Set if an issuer of a tenant has signed the token. */
  readonly issuer?: { readonly tenant: string; readonly name: string; readonly publicKey: string };
  /** One of the cluster's own brokers. */
  readonly isBroker?: boolean;
  /** Shown by a certificate, which says nothing on the next connection. */
  readonly isByCertificate?: boolean;
  /** Shown by the setting `metricsToken`. */
  readonly readsOnlyMetrics?: boolean;
  readonly expiresAtMs?: number | undefined;
  /** By which the token can be revoked. */
  readonly tokenId?: string;
  /** Set if one of the cluster's own keys has signed the token. */
  readonly keyId?: string;
}

/** The cluster's own token keys, with the contents of any files in place of their names. */
export interface TokenKeySettings {
  readonly tokenSecretKey?: string | undefined;
  readonly tokenPublicKey?: string | undefined;
  readonly tokenPublicAlg?: string | undefined;
}

/** What the console and the command need to sign in at an OpenID provider, and to choose a token that brokers accept. */
export interface SignInSettings {
  readonly issuer: string;
  readonly clientId: string;
  readonly clientSecret?: string | undefined;
  readonly commandClientId?: string | undefined;
  readonly scopes: readonly string[];
  readonly areScopesNamed?: true;
  readonly audiences: readonly string[];
  readonly roleClaim: string;
}

/** What somebody wants to use. */
export interface Target {
  readonly tenant?: string | undefined;
  readonly namespaceName?: string | undefined;
  readonly topic?: TopicName | undefined;
  readonly subscription?: string | undefined;
  /** The request finds, publishes or receives messages as a client does, and shows nothing of other clients. */
  readonly isClientUse?: boolean | undefined;
  /** It reads alone, through a non-durable subscription that has a reader's name. */
  readonly isReader?: boolean | undefined;
}

/** Who may use a route or a socket, in words for whoever may not. Superusers may use everything. */
export const rules = {
  /** Not even asked who they are. */
  anybody: 'anybody',
  known: 'authenticated clients',
  superuser: 'superusers',
  'metrics reader': 'superusers and the role in the setting metricsRole',
  'tenant admin': 'admins of the tenant',
  /** The same people. Pulsar refuses what concerns one topic with another status. */
  'topic admin': 'admins of the tenant',
  'namespace user': 'roles that may produce or consume in the namespace',
  'namespace consumer': 'roles that may consume in the namespace',
  'topic user': 'roles that may produce or consume on the topic',
  producer: 'roles that may produce on the topic',
  consumer: 'roles that may consume on the topic and use the subscription',
} as const;

export type Rule = keyof typeof rules;

export function rolesOf({ role, roles }: Identity): readonly string[] {
  return roles ?? (role === undefined ? [] : [role]);
}
