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
  const requireTenant = async (call: Call): Promise<void> => {
    if ((await directory.tenant(call.tenant())) === undefined) throw new Refused(404, 'Tenant does not exist');
  };
  const set = async (call: Call, isRevoked: boolean): Promise<Answer> => {
    const user = call.parameter('user');
    if (user.trim() === '' || user.length > nameLengthMax) throw new Refused(400, `A user's name has 1 to ${nameLengthMax} characters`);
    await requireTenant(call);
    await gate.revokedUsers.set(call.tenant(), user, isRevoked);
    await broker.revocationCopies.update(call.tenant());
    return noContent;
  };
  routes
    .add('GET', root, 'tenant admin', tells("Lists a tenant's revoked users", { type: 'array', items: text }), async (call) => {
      await requireTenant(call);
      return jsonAnswer(await gate.revokedUsers.list(call.tenant()));
    })
    .add('PUT', `${root}/:user`, 'tenant admin', does("Disconnects a user, and refuses all its tokens for the tenant's topics"), (call) =>
      set(call, true),
    )
    .add('DELETE', `${root}/:user`, 'tenant admin', does('Lifts the revocation of a user'), (call) => set(call, false));
}
