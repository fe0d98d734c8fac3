import type { Rule } from '../../common/contract/gate.ts';
import { rules } from '../../common/contract/gate.ts';
import type { JsonSchema, RouteSchema, RouteSink, Routes } from './route.ts';
import { wrapping } from './route.ts';

/** A route as whoever reads about it sees it. */
export interface DescribedRoute {
  readonly method: string;
  /** `/admin/v2/tenants/{tenant}` */
  readonly path: string;
  readonly rule: Rule;
  readonly schema: RouteSchema;
}

/** Hands routes on, and notes those that are to be shown. */
export function noting(routes: RouteSink, shown: DescribedRoute[]): Routes {
  return wrapping(routes, (handler, schema, { method, path, rule }) => {
    if (schema.hide !== true) shown.push({ method, path: path.replace(/:(\w+)/g, '{$1}'), rule, schema });
    return handler;
  });
}

/** What a route is about: the first part of its path that says it. */
export function areaOf(path: string): string {
  const [first = '', second, third = ''] = path.split('/').slice(1);
  if (first === 'topics') return 'publishing';
  if (second === 'namespaces') return second;
  if (second === 'v3') return third;
  if (second !== 'v2') return 'process';
  return first === 'lookup' ? first : third === 'persistent' ? 'topics' : third;
}

const about =
  "Any broker accepts any request, and forwards it to the topic's owner if needed. Paths below `/admin/v2/persistent` " +
  'also exist below `/admin/v2/non-persistent`.\nErrors are `{"reason": "...", "code": "TOPIC_NOT_FOUND"}`, with a ' +
  'readable message and a code for programs. A malformed body gets a plain-text error.';

/** OpenAPI 3.1, made when somebody asks for it. */
export function apiDocument(routes: readonly DescribedRoute[], version: string): Record<string, unknown> {
  const paths: Record<string, Record<string, unknown>> = {};
  for (const route of routes) {
    paths[route.path] ??= {};
    (paths[route.path] as Record<string, unknown>)[route.method.toLowerCase()] = operation(route);
  }
  return {
    openapi: '3.1.0',
    info: { title: 'Daybook', version, description: about, license: { name: 'Apache-2.0', identifier: 'Apache-2.0' } },
    servers: [{ url: '/' }],
    paths,
    components: {
      schemas: { Refusal: { type: 'object', required: ['reason', 'code'], properties: { reason: { type: 'string' }, code: { type: 'string' } } } },
      securitySchemes: { token: { type: 'http', scheme: 'bearer', bearerFormat: 'JWT' } },
    },
  };
}

const refusal = {
  description: 'refused',
  content: { 'application/json': { schema: { $ref: '#/components/schemas/Refusal' } }, 'text/plain': { schema: { type: 'string' } } },
};

function operation({ method, path, rule, schema }: DescribedRoute): Record<string, unknown> {
  const inPath = Array.from(path.matchAll(/\{(\w+)\}/g), ([, name = '']) => name);
  return {
    operationId: `${method.toLowerCase()} ${path}`.replace(/\W+/g, '_').replace(/_$/, ''),
    summary: schema.summary,
    description: `Access: ${rules[rule]}.`,
    tags: [areaOf(path)],
    security: rule === 'anybody' ? [] : [{ token: [] }, {}],
    parameters: [
      ...inPath.map((name) => parameter('path', name, schema.params?.properties?.[name])),
      ...Object.entries(schema.querystring?.properties ?? {}).map(([name, value]) => parameter('query', name, value)),
      ...(schema.isConditional ? [parameter('header', 'If-Match')] : []),
    ],
    ...(schema.body && { requestBody: { content: { 'application/json': { schema: schema.body } } } }),
    responses: {
      ...Object.fromEntries(Object.entries(schema.response).map(([status, what]) => [status, response(what)])),
      default: refusal,
    },
  };
}

function parameter(place: 'path' | 'query' | 'header', name: string, schema: JsonSchema = { type: 'string' }): Record<string, unknown> {
  return { name, in: place, required: place === 'path', schema };
}

/** What may be nothing at all has no schema: a document has no words for that. */
function response(schema: JsonSchema): Record<string, unknown> {
  const { description = 'done', contentMediaType = 'application/json' } = schema;
  const isOptional = Object.keys(schema).every((key) => key === 'description');
  return schema.type === 'null' || isOptional ? { description } : { description, content: { [contentMediaType]: { schema } } };
}
