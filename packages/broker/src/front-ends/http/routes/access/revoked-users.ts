import { Refused } from '../../../shared/error-mapping.js';
import { type Answer, jsonAnswer, noContent } from '../../answer.js';
import type { Call } from '../../call.js';
import { does, type Routes, tells, text } from '../../route.js';
import type { RouteContext } from '../base/route-context.js';

const root = '/admin/v2/tenants/:tenant/revokedUsers';
const nameLengthMax = 256;

/** Locks users of a tenant's application out. */
export function addRevokedUserRoutes(routes: Routes, { broker }: RouteContext): void {
  const { directory, gate } = broker;
  const hasIssuers = async (call: Call): Promise<boolean> => {
    const tenant = await directory.tenant(call.tenant());
    if (tenant === undefined) throw new Refused(404, 'Tenant does not exist');
    return Object.keys(tenant.issuers ?? {}).length > 0;
  };
  const set = async (call: Call, isRevoked: boolean): Promise<Answer> => {
    const user = call.parameter('user');
    if (user.trim() === '' || user.length > nameLengthMax) throw new Refused(400, `A user's name has 1 to ${nameLengthMax} characters`);
    if (!(await hasIssuers(call)) && isRevoked)
      throw new Refused(412, "This tenant has no issuer, and only its issuers' users can be revoked: revoke the token instead");
    await gate.revokedUsers.set(call.tenant(), user, isRevoked);
    return noContent;
  };
  routes
    .add('GET', root, 'tenant admin', tells("Lists a tenant's revoked users", { type: 'array', items: text }), async (call) => {
      await hasIssuers(call);
      return jsonAnswer(await gate.revokedUsers.list(call.tenant()));
    })
    .add('PUT', `${root}/:user`, 'tenant admin', does("Disconnects a user of the tenant's issuers, and refuses all its tokens"), (call) =>
      set(call, true),
    )
    .add('DELETE', `${root}/:user`, 'tenant admin', does('Lifts the revocation of a user'), (call) => set(call, false));
}
