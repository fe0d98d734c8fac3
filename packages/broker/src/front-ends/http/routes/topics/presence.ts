import type { Room } from '../../../presence/room.js';
import { Refused } from '../../../shared/error-mapping.js';
import { type JsonSchema, query, type Routes, tells, text } from '../../route.js';
import { patienceMs, type RouteContext } from '../base/route-context.js';

const listedMax = 1000;

const count: JsonSchema = { type: 'integer' };
const member: JsonSchema = {
  type: 'object',
  required: ['user', 'state', 'tabsCount'],
  properties: { user: text, state: { description: 'any JSON value' }, tabsCount: count },
};
const members: JsonSchema = { type: 'object', required: ['count', 'members'], properties: { count, members: { type: 'array', items: member } } };
const querystring = query({
  limit: { ...text, description: `from 0 to ${listedMax}; 100 by default` },
  after: { ...text, description: 'the last user of the page before' },
});

/** Who is on a topic. Any broker can answer. */
export function addPresenceRoute(routes: Routes, { presence }: RouteContext): void {
  const schema = tells("Counts the members of a topic's presence, and lists them by name", members, { querystring });
  routes.add('GET', '/admin/v2/persistent/:tenant/:namespace/:topic/presence', 'topic admin', schema, (call) => {
    const { limit = '100', after } = call.query;
    if (!/^\d{1,4}$/.test(limit) || Number(limit) > listedMax) throw new Refused(400, `limit must be a whole number from 0 to ${listedMax}`);
    const list = ({ audience: { roster } }: Room): object => ({ count: roster.count, members: roster.page(after, Number(limit)) });
    return presence.withRoom(call.topic(), list, patienceMs);
  });
}
