import { revocationShardOf } from '../../../../common/contract/users.ts';
import { Refused } from '../../../shared/error-mapping.ts';
import type { Call } from '../../call.ts';
import { does, names, type Routes, tells } from '../../route.ts';
import type { RouteContext } from '../base/route-context.ts';
import { requireNamespace, requireTenant } from '../base/route-context.ts';

const nameLengthMax = 256;

/** Locks users of a tenant's application out, of all its topics or of one. */
export function addRevokedUserRoutes(routes: Routes, { broker }: RouteContext): void {
  const { gate } = broker;

  const userOf = async (call: Call): Promise<string> => {
    const user = call.parameter('user');
    if (user.trim() === '' || user.length > nameLengthMax || user.includes('\0'))
      throw new Refused(400, `A user's name has 1 to ${nameLengthMax} characters, and no NUL`);
    await requireTenant(broker, call);
    return user;
  };
  const set = async (call: Call): Promise<void> => {
    await gate.revokedUsers.set(call.tenant(), await userOf(call), call.method === 'PUT');
    await broker.revocationCopies.update(call.tenant());
  };
  const setTopic = async (call: Call): Promise<void> => {
    const user = await userOf(call);
    const topic = call.topic();
    if (topic.local.includes('*')) throw new Refused(400, 'Name one topic, and not a pattern');
    if (call.method === 'PUT') await requireNamespace(broker, topic.namespaceName);
    await gate.revokedUsers.setTopic(topic, user, call.method === 'PUT');
    await broker.revocationCopies.update(revocationShardOf(topic.tenant, user));
  };

  routes
    .at('/admin/v2/tenants/:tenant/revokedUsers', 'tenant admin')
    .get('', tells("Lists a tenant's revoked users", names), async (call) => {
      await requireTenant(broker, call);
      return gate.revokedUsers.list(call.tenant());
    })
    .put('/:user', does("Disconnects a user, and refuses all its tokens for the tenant's topics"), set)
    .delete('/:user', does('Lifts the revocation of a user'), set)
    .get('/:user/topics', tells('Lists the topics that are revoked for a user', names), async (call) =>
      gate.revokedUsers.listTopics(call.tenant(), await userOf(call)),
    )
    .put('/:user/topics/:namespace/:topic', does("Ends a user's sessions on one topic, and refuses all its tokens for that topic"), setTopic)
    .delete('/:user/topics/:namespace/:topic', does('Lifts the revocation of a topic for a user'), setTopic);
}
