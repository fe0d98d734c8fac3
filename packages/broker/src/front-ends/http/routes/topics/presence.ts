import type { Room } from '../../../presence/room.ts';
import { topicPath } from '../../call.ts';
import { integer, type JsonSchema, listOf, objectWith, query, type Routes, tells, text } from '../../route.ts';
import { patienceMs, type RouteContext } from '../base/route-context.ts';

const listedMax = 1000;

const member: JsonSchema = objectWith({ user: text, state: { description: 'any JSON value' }, tabsCount: integer });
const members: JsonSchema = objectWith({ count: integer, members: listOf(member) });
const querystring = query({
  limit: { ...text, description: `from 0 to ${listedMax}; 100 by default` },
  after: { ...text, description: 'the last user of the page before' },
});

/** Who is on a topic. Any broker can answer. */
export function addPresenceRoute(routes: Routes, { presence }: RouteContext): void {
  const schema = tells("Counts the members of a topic's presence, and lists them by name", members, { querystring });
  routes.add('GET', `${topicPath}/presence`, 'topic admin', schema, (call) => {
    const limit = call.wholeNumber('limit', listedMax) ?? 100;
    const list = ({ audience: { roster } }: Room): object => ({ count: roster.count, members: roster.page(call.query.after, limit) });
    return presence.withRoom(call.topic(), list, patienceMs);
  });
}
