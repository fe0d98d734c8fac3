import { Ajv } from 'ajv';
import type { DescribedRoute } from '../api-document.ts';
import type { JsonSchema } from '../route.ts';
import { describedRoutes } from './described-routes.ts';

interface Answer {
  readonly status: number;
  readonly text: string;
  readonly json: unknown;
  readonly headers: Headers;
}

let routes: readonly DescribedRoute[] | undefined;
const ajv = new Ajv({ allowUnionTypes: true, strictTypes: false });

/** Throws when a route answers what the API's document does not say. */
export function checkAnswer(method: string, url: string, { status, text, json, headers }: Answer): void {
  routes ??= describedRoutes();
  const route = routeOf(method, url, routes);
  if (route === undefined) return;
  const fault = (what: string) => new Error(`${method} ${url.slice(0, 200)} → ${status} ${text.slice(0, 300)}: ${what}`);
  const type = headers.get('content-type') ?? '';
  if (status >= 400) {
    const isRefusal = typeof (json as { reason?: unknown } | undefined)?.reason === 'string' || type.startsWith('text/plain');
    if (!isRefusal) throw fault('a refusal is {"reason"}, or a text');
    return;
  }
  const schema = route.schema.response[status];
  if (schema === undefined) throw fault(`${route.path} does not say that it answers ${status}`);
  // Nothing is set, or the document says in words alone what comes.
  if (text === '' || schema.type === 'null' || Object.keys(schema).every((key) => key === 'description')) return;
  if (!type.startsWith(schema.contentMediaType ?? 'application/json')) throw fault(`${route.path} says that it answers another type, not ${type}`);
  if (schema.contentMediaType === undefined && !ajv.validate(schema as JsonSchema & object, json))
    throw fault(`its schema says otherwise: ${ajv.errorsText()}`);
}

/** The one with the most fixed parts from the left on, as the server chooses. */
function routeOf(method: string, url: string, all: readonly DescribedRoute[]): DescribedRoute | undefined {
  const path = (url.split('?')[0] ?? '')
    .replace(/\/{2,}/g, '/')
    .replace(/(.)\/$/, '$1')
    .replace('/admin/v2/non-persistent/', '/admin/v2/persistent/');
  const parts = path.split('/');
  const isName = (part: string | undefined) => part?.startsWith('{') === true;
  const fits = all.filter((route) => {
    const wanted = route.path.split('/');
    return route.method === method && wanted.length === parts.length && wanted.every((part, index) => isName(part) || part === parts[index]);
  });
  const order = (route: DescribedRoute) => Array.from(route.path.split('/'), (part) => (isName(part) ? '1' : '0')).join('');
  return fits.sort((a, b) => (order(a) < order(b) ? -1 : 1))[0];
}
