import type { FastifyRequest } from 'fastify';
import type { AuditLog } from '../../cluster/audit/audit-log.js';
import { refusalOfRole, refusedRoleOf } from '../../common/contract/audit.js';
import { withoutQuery } from '../shared/credentials.js';
import { Refused } from '../shared/error-mapping.js';
import type { Answer } from './answer.js';
import { callerOfRequest } from './call.js';
import type { JsonSchema } from './route.js';
import { readMethods } from './route.js';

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
