import { Refused } from '../shared/error-mapping.ts';
import type { Call } from './call.ts';
import type { RouteSink } from './route.ts';
import { flag, type RouteSchema, type Routes, wrapping } from './route.ts';

/** Pulsar's admin clients add these to their calls. A topic's schema is always deleted with it. */
const harmlessParameters = ['authoritative', 'deleteSchema'];
/** They also send one of these where a route takes no body. */
const emptyBodies = ['', '""', '{}', 'null'];

/** Makes the routes that destroy data refuse what they would ignore, because that may be a misspelt condition. */
export function withStrictRequests(routes: RouteSink): Routes {
  return wrapping(routes, (handler, schema) => (call) => {
    if (schema.isDestructive) checkCall(call, schema);
    return handler(call);
  });
}

function checkCall(call: Call, { querystring, body }: RouteSchema): void {
  // The router ignores an empty name, as from an unset shell variable, so the request would reach the parent.
  if (/\/v2\/[^?]*\/(\/|\?|$)/.test(call.url)) throw refusal('the path has an empty part');
  const known = querystring?.properties ?? {};
  const names = Object.keys(known);
  for (const [name, value = ''] of Object.entries(call.query)) {
    if (harmlessParameters.includes(name)) continue;
    if (!names.includes(name)) throw refusal(`the parameter "${name.slice(0, 60)}" is unknown. This route takes ${names.join(', ') || 'none'}`);
    if (known[name] === flag && !/^(true|false)$/i.test(value)) throw refusal(`${name} must be true or false`);
    if (new Set(call.values(name)).size > 1) throw refusal(`${name} is given more than once`);
  }
  if (body === undefined && !emptyBodies.includes(call.body.toString('utf8', 0, 100).trim())) throw refusal('this route takes no body');
}

function refusal(cause: string): Refused {
  return new Refused(400, `Nothing was changed: ${cause}`);
}
