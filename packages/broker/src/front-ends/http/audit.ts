import type { FastifyRequest } from 'fastify';
import type { AuditLog } from '../../cluster/audit/audit-log.ts';
import { refusalOfRole, refusedRoleOf } from '../../common/contract/audit.ts';
import { withoutQuery } from '../shared/credentials.ts';
import { Refused } from '../shared/error-mapping.ts';
import type { Answer } from './answer.ts';
import { callerOfRequest } from './call.ts';
import type { JsonSchema } from './route.ts';
import { readMethods } from './route.ts';

/** Records the outcome of a request, whether or not its client still waits. Reading and publishing are no changes. */
export function auditRequest(audit: AuditLog, request: FastifyRequest, { status, code, error, audited }: Answer): void {
  const { rule, isRead, isClientUse } = request.routeOptions.config;
  const isChange = rule !== undefined && !(rule === 'producer' && isClientUse) && !isRead && !readMethods.includes(request.method);
  if (status < 400 && !isChange) return;
  const attempt = { caller: callerOfRequest(request), action: request.method, target: { ...targetOf(request, status), ...audited } };
  if (status < 400) audit.changed(attempt);
  else audit[isChange ? 'failed' : 'refused'](attempt, refusalOfRole(new Refused(status, error?.message ?? '', code), refusedRoleOf(error)));
}

/** Only the query parameters that the route reads are logged: any other could be a secret. */
function targetOf({ originalUrl, query, params, routeOptions }: FastifyRequest, status: number): Record<string, string | number | undefined> {
  const declared = Object.keys((routeOptions.schema?.querystring as JsonSchema | undefined)?.properties ?? {});
  const asked = Object.fromEntries(declared.map((name) => [name, (query as Record<string, string | undefined>)[name]]));
  const path = withoutQuery(originalUrl);
  // A refused setting may be one whose value is secret.
  const hidesValue = status >= 400 && Object.hasOwn(params ?? {}, 'value');
  const own = { path: hidesValue ? path?.replace(/[^/]+\/*$/, '***') : path, status };
  return { ...own, ...asked, ...own };
}
