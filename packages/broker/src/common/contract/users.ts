import { javaStringHash, partitionedTopicOf, type TopicName } from '@daybook/proto';
import { authErrors } from './auth-errors.ts';

/** A name, or every name that starts with `text`. */
export interface NamePattern {
  readonly text: string;
  readonly isPrefix: boolean;
}

export interface Permission {
  /** Of full topic names. */
  readonly topic: NamePattern;
  /** The user's name is a part of the topic's name, so the issuer has not named that topic itself. */
  readonly hasRole?: true;
  readonly actions: readonly ('produce' | 'consume')[];
  readonly subscriptions: readonly NamePattern[];
  readonly filter?: string;
  /** If set, every published message needs one of these keys. */
  readonly publishKeys?: readonly NamePattern[];
}

export interface UserLimits {
  /** These four apply on each broker. */
  readonly connections: number;
  /** Producers, consumers and readers. */
  readonly sessions: number;
  readonly messagesPerSecond: number;
  readonly bytesPerSecond: number;
  /** The user creates a topic or subscription by a pattern only while fewer than this match it. */
  readonly topics: number;
  readonly subscriptions: number;
}

/** An application's user, whose token carries all its rights: docs/browser.md#user-tokens. Plain data, because brokers pass it on. */
export interface User {
  /** As its issuer calls it. */
  readonly name: string;
  /** Set if an issuer of this tenant has signed the token. */
  readonly tenant?: string;
  readonly permissions: readonly Permission[];
  readonly limits: UserLimits;
  /** The token's claim `iat`. Of two tokens of a user, the later one decides on a subscription's filter. */
  readonly issuedAtS?: number | undefined;
}

/** An identity or a caller. */
export interface Client {
  readonly role: string | undefined;
  readonly user?: User | undefined;
}

export function matchesName({ text, isPrefix }: NamePattern, name: string): boolean {
  return isPrefix ? name.startsWith(text) : name === text;
}

export function patternText({ text, isPrefix }: NamePattern): string {
  return isPrefix ? `${text}*` : text;
}

/** The first permission for this topic and action, or for any action. It alone applies. */
export function permissionOf({ permissions }: User, topic: TopicName, action?: 'produce' | 'consume'): Permission | undefined {
  const { full } = partitionedTopicOf(topic);
  const hasLetters = hasLetterSuffix(full);
  return permissions.find(
    (one) => matchesName(one.topic, full) && !(hasLetters && isPattern(one)) && (action === undefined || one.actions.includes(action)),
  );
}

/** A pattern never covers a topic with dead letters, which hold other users' messages and the workers' errors. */
export function isPattern({ topic, hasRole }: Permission): boolean {
  return topic.isPrefix || hasRole === true;
}

/** True for the default names of dead-letter and retry topics. */
export function hasLetterSuffix(name: string): boolean {
  return name.endsWith('-DLQ') || name.endsWith('-RETRY');
}

export function tenantOfPermission({ topic }: Permission): string {
  return topic.text.split('/', 3)[2] as string;
}

/** The tenants whose admins can revoke the user. */
export function tenantsOf({ tenant, permissions }: User): string[] {
  return tenant === undefined ? [...new Set(permissions.map(tenantOfPermission))] : [tenant];
}

/** Persisted. */
const shardsCount = 64;

/** Names the record with the topics that a tenant has revoked for this user, and for a share of its other users. */
export function revocationShardOf(tenant: string, user: string): string {
  return `${tenant}#${javaStringHash(user) % shardsCount}`;
}

/** Names all records with revocations of a tenant's users. */
export function revocationScopesOf(tenant: string): string[] {
  return [tenant, ...Array.from({ length: shardsCount }, (_, shard) => `${tenant}#${shard}`)];
}

/** The error for a user who asks for a feature that would reach beyond its token. */
export function userRefusal({ user }: Client, feature: string): Error | undefined {
  return user && authErrors.NOT_FOR_USERS(feature);
}

export function refuseUser(caller: Client, feature: string): void {
  const refusal = userRefusal(caller, feature);
  if (refusal !== undefined) throw refusal;
}

/** The user whose producer has this name, or '' for all other roles. */
export function producerNameOwner(name: string): string {
  return /^user\/[^/]*\//.exec(name)?.[0] ?? '';
}

/** Each user has producer names of its own, so that it cannot take another producer's name or sequence ids. */
export function ownProducerName<T extends string | undefined>({ role, user }: Client, name: T): T | string {
  if (user === undefined || name === undefined) return name;
  const prefix = `user/${String(role).replaceAll('%', '%25').replaceAll('/', '%2F')}/`;
  return name.startsWith(prefix) ? name : prefix + name;
}
