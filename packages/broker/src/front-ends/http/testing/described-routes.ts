import { type DescribedRoute, noting } from '../api-document.ts';
import type { RouteSink } from '../route.ts';
import { addRoutes } from '../routes/add-routes.ts';
import type { RouteContext } from '../routes/base/route-context.ts';

const anything: unknown = new Proxy({}, { get: () => anything });

/** All routes that the API's document shows, without a broker. */
export function describedRoutes(): readonly DescribedRoute[] {
  const shown: DescribedRoute[] = [];
  const nobody: RouteSink = { add: () => nobody };
  addRoutes(noting(nobody, shown), anything as RouteContext, undefined);
  return shown;
}
