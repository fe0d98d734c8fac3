import type { IncomingHttpHeaders } from 'node:http';
import type { Socket } from 'node:net';
import { type TopicName, topicNameOf } from '@daybook/proto';
import type { FastifyRequest } from 'fastify';
import { checkEntityName, checkSubscriptionName } from '../../cluster/policies/names.ts';
import type { Identity } from '../../common/contract/gate.ts';
import type { Caller } from '../../common/contract/topic.ts';
import { callerOf } from '../shared/access.ts';
import { Refused } from '../shared/error-mapping.ts';
import type { JsonValue } from './json-body.ts';

declare module 'fastify' {
  interface FastifyRequest {
    /** The body as it came; `body` is what it says, for routes that read one. */
    bytes: Buffer | null;
    /** Null: nobody asked who it is. */
    identity: Identity | null;
    /** Null for a request that was refused before routing. */
    client: Caller | null;
  }
}

export function callerOfRequest({ client, identity, socket }: FastifyRequest): Caller {
  return { ...(client ?? callerOf(socket, undefined)), role: identity?.role, ...(identity?.user && { user: identity.user }), protocol: 'rest' };
}

/** {@link Call} reads the parameters of these paths. */
export const namespacePath = '/admin/v2/namespaces/:tenant/:namespace';
export const topicPath = '/admin/v2/persistent/:tenant/:namespace/:topic';

/** Clients put the domain of `topic://` names into the paths of persistent topics. */
const scalable = /^\/+admin\/+v2\/+topic(?=\/)/;
const nonPersistent = /^\/+admin\/+v2\/+non-persistent(?=\/)/;

/** Paths of the API's first version that mean the same as in the second. */
const firstVersion = /^\/+admin\/+(?=(?:clusters|brokers|broker-stats)(?:[/?]|$)|namespaces\/[^/]+\/antiAffinity\/)/;

/** Where the routes of a path are: those of topics are the same for both domains. */
export function routedUrl(url: string): string {
  return url.replace(nonPersistent, '/admin/v2/persistent').replace(scalable, '/admin/v2/persistent').replace(firstVersion, '/admin/v2/');
}

/** Of the topics that an address is about, unless it names their domain elsewhere. */
export function domainOf(url: string): TopicName['domain'] {
  return nonPersistent.test(url) ? 'non-persistent' : 'persistent';
}

/** One REST call on its way through a route. What the client got wrong is thrown as {@link Refused}. */
export class Call {
  readonly caller: Caller;
  /** Without a role on a route for anybody. */
  readonly identity: Identity;
  readonly socket: Socket;
  readonly method: string;
  /** Path and query as they came. */
  readonly url: string;
  /** The first value of each query parameter. */
  readonly query: Readonly<Record<string, string | undefined>>;
  readonly headers: IncomingHttpHeaders;
  /** As it came, to be passed on. */
  readonly body: Buffer;
  readonly #json: unknown;
  readonly #parameters: Readonly<Record<string, string>>;

  constructor(request: FastifyRequest) {
    this.identity = request.identity ?? { role: undefined };
    this.caller = callerOfRequest(request);
    this.socket = request.socket;
    this.method = request.method;
    this.url = request.originalUrl;
    this.query = request.query as Record<string, string | undefined>;
    this.headers = request.headers;
    this.body = request.bytes ?? Buffer.alloc(0);
    this.#json = request.body;
    this.#parameters = request.params as Record<string, string>;
  }

  /** The body as JSON (64-bit integers as bigint), as the route's schema has checked it; undefined when there is none, or the schema has none. */
  json<T = JsonValue>(): T | null | undefined {
    return this.#json as T | null | undefined;
  }

  /** A named part of the path, decoded; `*` is the rest of it. */
  parameter(name: string): string {
    return this.#parameters[name] ?? '';
  }

  flag(name: string): boolean {
    return this.query[name]?.toLowerCase() === 'true';
  }

  /** A query parameter from 0 to `max`. */
  wholeNumber(name: string, max: number): number | undefined {
    const given = this.query[name];
    if (given === undefined) return undefined;
    if (!/^\d+$/.test(given) || Number(given) > max) throw new Refused(400, `${name} must be a whole number from 0 to ${max}`);
    return Number(given);
  }

  /** All values of a repeated query parameter. */
  values(name: string): string[] {
    return new URLSearchParams(this.url.split('?').slice(1).join('?')).getAll(name);
  }

  cluster(): string {
    return this.#entity('Cluster');
  }

  tenant(): string {
    return this.#entity('Tenant');
  }

  /** `tenant/namespace`. */
  namespaceName(): string {
    return `${this.tenant()}/${this.#entity('Namespace')}`;
  }

  /** Of the topics that the path is about: those that are not persistent have the same routes. */
  get domain(): TopicName['domain'] {
    return domainOf(this.url);
  }

  topic(domain: string = scalable.test(this.url) ? 'topic' : this.domain): TopicName {
    return topicNameOf(domain, this.parameter('tenant'), this.parameter('namespace'), this.parameter('topic'));
  }

  subscription(): string {
    const name = this.parameter('subscription');
    checkSubscriptionName(name);
    return name;
  }

  #entity(kind: 'Cluster' | 'Tenant' | 'Namespace'): string {
    const name = this.parameter(kind.toLowerCase());
    checkEntityName(kind, name);
    return name;
  }
}
