import type { TopicName } from '@daybook/proto';
import type { FastifyInstance, FastifyReply } from 'fastify';
import type { Rule } from '../../common/contract/gate.ts';
import { Refused } from '../shared/error-mapping.ts';
import { type Answer, emptyAnswer, isAnswer, jsonAnswer, noContent, textAnswer, Unreadable } from './answer.ts';
import { Call } from './call.ts';

declare module 'fastify' {
  interface FastifyContextConfig extends Partial<RouteSchema> {
    rule?: Rule;
  }
}

/** What we use of JSON Schema. A `description` says in words what a value must be: clients are answered with it. */
export interface JsonSchema {
  readonly title?: string;
  readonly description?: string;
  readonly type?: string | readonly string[];
  readonly properties?: Readonly<Record<string, JsonSchema>>;
  readonly additionalProperties?: JsonSchema | boolean;
  readonly items?: JsonSchema;
  readonly maxItems?: number;
  readonly maxLength?: number;
  readonly maxProperties?: number;
  readonly minimum?: number;
  readonly maximum?: number;
  readonly required?: readonly string[];
  readonly anyOf?: readonly JsonSchema[];
  readonly not?: JsonSchema;
  readonly enum?: readonly unknown[];
  readonly pattern?: string;
  /** Of an answer that is no JSON. Of a body that some clients call JSON though it is a bare text: it is taken as it comes. */
  readonly contentMediaType?: string;
}

/**
 * A route as the API's document shows it. What it says of parameters, query and body is also checked before the handler runs; who may be called what is checked
 * by {@link Call}, with the rules that WebSockets have. A route without `body` ignores one.
 */
export interface RouteSchema {
  readonly summary: string;
  /** Not shown: no route of the API. */
  readonly hide?: boolean;
  /** Pulsar's clients use it to find a topic, so access is that of a lookup over the binary protocol. */
  readonly isLookup?: boolean;
  /** See `Target.isClientUse`, which lookups have anyway. */
  readonly isClientUse?: boolean;
  /** See `Target.isReader`. */
  readonly isReader?: boolean;
  /** A POST that changes nothing, so only its refusals are audited. */
  readonly isRead?: boolean;
  /** It can discard messages, so unknown parameters and bodies are refused. */
  readonly isDestructive?: boolean;
  /** The handler checks `If-Match` in the write that makes its change. Every other route that changes something refuses the header. */
  readonly isConditional?: boolean;
  /** The request is forwarded unchanged to the owner of this topic, which runs the handler. */
  readonly ownerOf?: (call: Call) => TopicName;
  readonly params?: JsonSchema;
  /** The parameters that the route reads. Those of Pulsar that it does not are in ignored-parameters.ts. */
  readonly querystring?: JsonSchema;
  readonly body?: JsonSchema;
  /** Replaces the server's limit for this route. The caller is authorized before such a body is read. */
  readonly bodyBytesMax?: number;
  /** What it answers when all went well. Refusals are the same everywhere: `{"reason": "...", "code": "..."}`. */
  readonly response: Readonly<Record<number, JsonSchema>>;
}

/** Returns or resolves with what the route tells, which is sent as its `response` describes it, or with a whole {@link Answer}. */
export type Handler = (call: Call) => unknown;

export interface RouteSink {
  /** `method` may be `*` for any. GET answers HEAD, too. The rule says who may call it (cluster/auth/rules.ts). */
  add(method: string, path: string, rule: Rule, schema: RouteSchema, handler: Handler): this;
}

export interface Routes extends RouteSink {
  /** For the routes at and below one path that have one rule. */
  at(path: string, rule: Rule): RouteGroup;
}

/** Each `path` follows that of the group. */
export interface RouteGroup extends Record<'get' | 'put' | 'post' | 'delete', (path: string, schema: RouteSchema, handler: Handler) => RouteGroup> {}

export const readMethods: readonly string[] = ['GET', 'HEAD', 'OPTIONS'];
const everyMethod = [...readMethods, 'PUT', 'POST', 'DELETE', 'PATCH'];

/** For a change that cannot check `If-Match`, and so must not be made as if it had. */
export function refuseCondition({ headers }: Pick<Call, 'headers'>): void {
  if (headers['if-match'] === undefined) return;
  throw new Refused(400, 'Nothing was changed: this route cannot check If-Match. See "Conditional changes" in docs/reference/rest-api.md');
}

/** Adds routes to a Fastify server; `send` writes their answers. */
export function routesOf(app: FastifyInstance, send: (reply: FastifyReply, answer: Answer) => unknown): RouteSink {
  return {
    add(method, path, rule, schema, handler) {
      app.route({
        method: method === '*' ? everyMethod : method === 'GET' ? ['GET', 'HEAD'] : method,
        url: path,
        schema,
        config: { ...schema, rule },
        preValidation(request, _reply, next) {
          if (!schema.isConditional && !schema.isRead && !readMethods.includes(request.method)) refuseCondition(request);
          next();
        },
        handler: async (request, reply) => send(reply, answerTo(await handler(new Call(request)), schema)),
      });
      return this;
    },
  };
}

function answerTo(result: unknown, { response }: RouteSchema): Answer {
  if (isAnswer(result)) return result;
  const told = response[200] ?? done;
  if (told === done || result === undefined) return 204 in response ? noContent : emptyAnswer;
  return told === plainText ? textAnswer(200, String(result)) : jsonAnswer(result);
}

/** Returns routes that pass each handler through `wrap` before they add it. */
export function wrapping(
  routes: RouteSink,
  wrap: (handler: Handler, schema: RouteSchema, route: { method: string; path: string; rule: Rule }) => Handler,
): Routes {
  return {
    add(method, path, rule, schema, handler) {
      routes.add(method, path, rule, schema, wrap(handler, schema, { method, path, rule }));
      return this;
    },
    at(base, rule) {
      const adding =
        (method: string): RouteGroup['get'] =>
        (path, schema, handler) => {
          this.add(method, base + path, rule, schema, handler);
          return group;
        };
      const group = { get: adding('GET'), put: adding('PUT'), post: adding('POST'), delete: adding('DELETE') };
      return group;
    },
  };
}

/** Marks a route that runs at the owner of the topic in its path. */
export const atOwner: Pick<RouteSchema, 'ownerOf'> = { ownerOf: (call) => call.topic() };

export const names: JsonSchema = { type: 'array', items: { type: 'string' } };
export const done: JsonSchema = { type: 'null', description: 'done' };
export const flag: JsonSchema = { type: 'string', description: 'true or false' };
export const text: JsonSchema = { type: 'string' };
export const integer: JsonSchema = { type: 'integer' };
export const number: JsonSchema = { type: 'number' };
/** An answer for people, or for Prometheus. */
export const plainText: JsonSchema = { type: 'string', contentMediaType: 'text/plain' };
export const force: JsonSchema = { type: 'object', properties: { force: flag } };
/** For what comes later below a path. */
export const notYet: RouteSchema = { summary: 'Not supported yet', hide: true, response: { 405: { type: 'object' } } };

/** For a route that tells something. */
export function tells(summary: string, what: JsonSchema, asked: Omit<RouteSchema, 'summary' | 'response'> = {}): RouteSchema {
  return { summary, ...asked, response: { 200: what } };
}

/** For one that does something and has nothing to say then. */
export function does(summary: string, asked: Omit<RouteSchema, 'summary' | 'response'> = {}): RouteSchema {
  return { summary, ...asked, response: { 204: done } };
}

/** For one that checks `If-Match`. */
export function doesIfMatch(summary: string, asked: Omit<RouteSchema, 'summary' | 'response'> = {}): RouteSchema {
  return does(summary, { ...asked, isConditional: true });
}

/** For one that can discard messages. */
export function discards(summary: string, asked: Omit<RouteSchema, 'summary' | 'response'> = {}): RouteSchema {
  return does(summary, { ...asked, isDestructive: true });
}

export function query(properties: Readonly<Record<string, JsonSchema>>): JsonSchema {
  return { type: 'object', properties };
}

/** An object that has all of these, but for those that may be missing. */
export function objectWith(
  properties: Readonly<Record<string, JsonSchema>>,
  { missing = [] }: { readonly missing?: readonly string[] } = {},
): JsonSchema {
  return { type: 'object', properties, required: Object.keys(properties).filter((name) => !missing.includes(name)) };
}

export function listOf(items: JsonSchema): JsonSchema {
  return { type: 'array', items };
}

export function object(description: string): JsonSchema {
  return { type: 'object', description };
}

/** One of few words. */
export function oneOf(name: string, ...words: readonly string[]): JsonSchema {
  return { enum: words, description: `${name} must be ${words.slice(0, -1).join(', ')} or ${words.at(-1)}` };
}

/**
 * Checks a part of a request. The library that knows JSON Schema is loaded, and a schema compiled, at the first call that needs it: no start waits for that.
 */
export function validatorOf({ schema, httpPart }: { schema: unknown; httpPart?: string | undefined }): (value: unknown) => Promise<void> {
  let compiled: ReturnType<typeof compile> | undefined;
  return async (value) => {
    compiled ??= compile(schema as JsonSchema);
    const validate = await compiled;
    if (validate(value)) return;
    const wrong = nearestWords(schema as JsonSchema, value, validate.errors?.at(-1)?.instancePath ?? '');
    throw httpPart === 'body' ? new Unreadable(wrong) : new Refused(404, `Not Found: ${wrong}`);
  };
}

async function compile(schema: JsonSchema) {
  const { Ajv } = (await import('ajv')).default;
  // The schemas are those of our own routes: checking them as well takes 30 ms of a start.
  return new Ajv({ allowUnionTypes: true, validateSchema: false }).compile(schema);
}

/** What the schema says of the wrong value, or of the nearest one around it that has a description or, among a path's parts, a title. */
function nearestWords(schema: JsonSchema, value: unknown, path: string): string {
  let words = schema.description ?? 'the value has the wrong type';
  let node: JsonSchema | undefined = schema;
  let part = value;
  for (const name of path.split('/').slice(1)) {
    node = node.properties?.[name] ?? node.items;
    if (node === undefined) break;
    part = (part as Record<string, unknown>)[name];
    words = node.title === undefined ? (node.description ?? words) : `${String(part).slice(0, 60)} is not a valid ${node.title}`;
  }
  return words;
}
