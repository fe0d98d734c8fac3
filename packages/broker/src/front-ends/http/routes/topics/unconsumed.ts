import { type JsonSchema, type Routes, tells } from '../../route.js';
import { askPartitions, type RouteContext } from '../base/route-context.js';

const countSchema: JsonSchema = { type: 'object', properties: { topic: { type: 'string' }, count: { type: 'integer' } }, required: ['count'] };

/** Lets a tool show what a deletion would discard. */
export function addUnconsumedRoute(routes: Routes, context: RouteContext): void {
  const schema = tells("Counts a topic's unconsumed messages: the largest backlog, or the pending dead letters", countSchema);
  routes.add('GET', '/admin/v2/persistent/:tenant/:namespace/:topic/unconsumed', 'topic user', schema, async (call) => {
    const counts = await askPartitions(context, call, 'unconsumedCount', {});
    return { topic: call.topic().full, count: counts.reduce((sum, { result }) => sum + result, 0) };
  });
}
