import { revocationShardOf } from '../../../../common/contract/users.js';
import { Refused } from '../../../shared/error-mapping.js';
import type { Call } from '../../call.js';
import { does, type Routes, tells, text } from '../../route.js';
import type { RouteContext } from '../base/route-context.js';

const root = '/admin/v2/tenants/:tenant/revokedUsers';
const nameLengthMax = 256;

/** Locks users of a tenant's application out, of all its topics or of one. */
export function addRevokedUserRoutes(routes: Routes, { broker }: RouteContext): void {
  const { directory, gate } = broker;
  const requireTenant = async (call: Call): Promise<void> => {
    if ((await directory.tenant(call.tenant())) === undefined) throw new Refused(404, 'Tenant does not exist');
  };
  const userOf = async (call: Call): Promise<string> => {
    const user = call.parameter('user');
    if (user.trim() === '' || user.length > nameLengthMax || user.includes('\0'))
      throw new Refused(400, `A user's name has 1 to ${nameLengthMax} characters, and no NUL`);
    await requireTenant(call);
    return user;
  };
  const set = async (call: Call): Promise<void> => {
    await gate.revokedUsers.set(call.tenant(), await userOf(call), call.method === 'PUT');
    await broker.revocationCopies.update(call.tenant());
  };
  const setTopic = async (call: Call): Promise<void> => {
    const [user, topic] = [await userOf(call), call.topic()];
    const refusal = broker.features.refusal('revokedTopics');
    if (refusal !== undefined) throw refusal;
    if (topic.local.includes('*')) throw new Refused(400, 'Name one topic, and not a pattern');
    if (call.method === 'PUT' && (await directory.namespace(topic.namespaceName)) === undefined) throw new Refused(404, 'Namespace does not exist');
    await gate.revokedUsers.setTopic(topic, user, call.method === 'PUT');
    await broker.revocationCopies.update(revocationShardOf(topic.tenant, user));
  };
  const [names, oneTopic] = [{ type: 'array', items: text } as const, `${root}/:user/topics/:namespace/:topic`];
  routes
    .add('GET', root, 'tenant admin', tells("Lists a tenant's revoked users", names), async (call) => {
      await requireTenant(call);
      return gate.revokedUsers.list(call.tenant());
    })
    .add('PUT', `${root}/:user`, 'tenant admin', does("Disconnects a user, and refuses all its tokens for the tenant's topics"), set)
    .add('DELETE', `${root}/:user`, 'tenant admin', does('Lifts the revocation of a user'), set)
    .add('GET', `${root}/:user/topics`, 'tenant admin', tells('Lists the topics that are revoked for a user', names), async (call) =>
      gate.revokedUsers.listTopics(call.tenant(), await userOf(call)),
    )
    .add('PUT', oneTopic, 'tenant admin', does("Ends a user's sessions on one topic, and refuses all its tokens for that topic"), setTopic)
    .add('DELETE', oneTopic, 'tenant admin', does('Lifts the revocation of a topic for a user'), setTopic);
}
